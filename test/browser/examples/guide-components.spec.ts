/** The React components of the manual, exactly as they stand there, used as a visitor would. */
import { expect, type Page, test } from '@playwright/test'
import { build } from 'esbuild'
import { defineRules, generateSecret, startSignalingServer } from '../../../platform/node/entry.ts'
import { createHost } from '../../../platform/node/hosting/entry.ts'
import { expireRoomIn } from '../../manual/expire-rooms.ts'
import { type Example, readExamples, root } from '../../manual/markdown.ts'
import { issuer, newSigner } from '../../node/guests/login-kit.ts'
import { type ProgramSite, serveProgram } from '../program-site.ts'

const guides = readExamples('tsx', 'tsx page')
const nameOf = ({ name, place }: Example): string => name ?? /([\w-]+)\.md/.exec(place)![1]!

type Host = Awaited<ReturnType<typeof createHost>>

/**
 * Runs the samples of the guide, and then renders this JSX in their scope. It may call `open`,
 * which is `openDatabase`. A host is served at `/db`, and `via` replaces the samples' own server.
 */
type Show = (elements: string, host?: Host, via?: string) => Promise<void>

const signer = newSigner('one')

/** Ada has a role in the room "shop", and a token for it. */
async function withShop(visit: (host: Host, token: string) => Promise<void>): Promise<void> {
  const rules = defineRules({
    version: 1,
    strict: true,
    logins: { app: { issuer, audience: 'shop', jwks: { keys: [signer.jwk] } } },
    access: async (who, read) => ((await read.get(['role', who.id])) ? 'member' : false),
  })
  const host = await createHost({ dir: test.info().outputPath('rooms'), key: generateSecret(), rules })
  try {
    await host.rooms.create('shop')
    await host.use('shop', db => db.put(['role', 'app:ada'], 'editor'))
    await visit(host, signer.token())
  } finally {
    await host.close()
  }
}

const visits: Record<string, (page: Page, show: Show) => Promise<void>> = {
  async 'sort-and-page'(page, show) {
    await show('<Tasks />')
    await expect(page.locator('li')).toHaveText(['wash', 'cook'])
    await page.getByText('Load more').click()
    await expect(page.locator('li')).toHaveText(['wash', 'cook', 'shop'])
    await expect(page.getByText('Load more')).toHaveCount(0)
  },

  async search(page, show) {
    await show('<Search />')
    await expect(page.locator('li')).toHaveText(['Café', 'bakery'])
    await page.getByRole('searchbox').pressSequentially('bre')
    await expect(page.locator('li')).toHaveText(['bakery'])
  },

  async 'text-fields'(page, show) {
    const inVue = `async div => { if (div) (await import('vue')).createApp(VueName, { id: 'b' }).mount(div) }`
    await show(`<Item id="b" /><Notes id="b" /><div ref={div => void (${inVue})(div)} /><Tags id="b" />`)
    const inputs = [page.locator('input').first(), page.locator('input').nth(1)] as const
    for (const [input, other] of [inputs, [inputs[1], inputs[0]]] as const) {
      await expect(input).toHaveValue('Tea')
      await input.fill('')
      await expect(page.getByText('Enter a name')).toBeVisible()
      await input.pressSequentially('Milk')
      await expect(page.getByText('That name is taken')).toBeVisible()
      await input.pressSequentially(' and oat bar ')
      await expect(other).toHaveValue('Milk and oat bar')
      await expect(input).toHaveValue('Milk and oat bar ')
      await page.waitForFunction(`db.drafts.current.length === 0`)
      await page.evaluate(`db.collections.items.update('b', { name: 'Oat bar' })`)
      await expect(input).toHaveValue('Oat bar')
      await input.pressSequentially('s ')
      await expect(input).toHaveValue('Oat bars ')
      await input.blur()
      await expect(input).toHaveValue('Oat bars')
      await page.evaluate(`db.draft.items.update('b', { name: 'Tea' }).committed`)
    }
    await page.getByLabel('Notes').pressSequentially('Green')
    await expect.poll(() => page.evaluate(`db.collections.items.get('b')`)).toMatchObject({ notes: 'Green' })
    for (const tag of ['hot', 'C#', 'hot']) {
      await page.getByLabel('New tag').fill(tag)
      await page.keyboard.press('Enter')
      await expect(page.getByLabel('New tag')).toHaveValue('')
    }
    await expect(page.getByRole('button')).toHaveText(['hot ×', 'C# ×'])
    await page.getByText('hot ×').click()
    await expect.poll(() => page.evaluate(`db.collections.items.get('b')`)).toMatchObject({ tags: ['C#'] })
  },

  async photos(page, show) {
    await show('<AddPhoto note="trip" /><Gallery note="trip" />')
    await page.setViewportSize({ width: 1600, height: 400 })
    const buffer = await page.screenshot()
    await page.locator('input').setInputFiles({ name: 'wide.png', mimeType: 'image/png', buffer })
    const sizes = (images: HTMLImageElement[]) => images.map(one => `${one.naturalWidth}x${one.naturalHeight}`).sort()
    await expect.poll(() => page.locator('img').evaluateAll(sizes)).toEqual(['1024x256', '8x8'])
  },

  async 'live-queries'(page, show) {
    await show('<Account user="ada" />')
    await page.getByText('Log out').waitFor()
    // What is stored at the moment at which the page says that the user is logged out.
    await page.evaluate(`void new MutationObserver(() => {
      if (document.querySelector('a')) globalThis.leftOver ??= indexedDB.databases()
    }).observe(document.body, { childList: true, subtree: true })`)
    await page.getByText('Log out').click()
    await expect(page.getByRole('link')).toHaveText('Log in')
    expect(JSON.stringify(await page.evaluate('leftOver'))).not.toContain('ada')

    // A busy tab hears of the deletion only when another tab has created the database anew.
    const other = await page.context().newPage()
    await Promise.all([page.reload(), other.goto(page.url())])
    for (const tab of [page, other]) await tab.getByText('Log out').waitFor()
    await page.evaluate(`void setTimeout(() => { for (const end = Date.now() + 3000; Date.now() < end; ); })`)
    await other.evaluate(`import('harmonydb').then(async ({ deleteDatabase, openDatabase }) => {
      await deleteDatabase('ada')
      await openDatabase('ada')
    })`)
    await expect(page.getByRole('link')).toHaveText('Log in')
    await other.close()
  },

  async 'browser-cluster'(ada, show) {
    const witness = { dir: test.info().outputPath('witness') }
    let server = await startSignalingServer({ port: 0, witness })
    const port = Number(new URL(server.url).port)
    const bob = await ada.context().browser()!.newPage()
    const stored = () => ada.evaluate(`import('harmonydb').then(({ listDatabases }) => listDatabases())`)
    const says = (page: Page, text: string) => expect(page.locator('p')).toHaveText([text])
    try {
      await show('<StrictMode><App /></StrictMode>', undefined, `${server.url}/signal`)
      expect(await stored()).toEqual([])
      await bob.goto(ada.url())
      await ada.getByText('New shop').click()
      await expect(ada.getByText('Buy seat 12')).toBeVisible()
      expect(await stored()).toHaveLength(1)
      // Only the fragment changes, as when Bob pastes the invitation.
      await bob.goto(ada.url())
      await expect(bob.getByText('Buy seat 12')).toBeVisible()

      await server.close()
      for (const page of [ada, bob]) {
        await page.getByText('Buy seat 12').click()
        await says(page, 'The server is down. Keep this page open, and your purchase will wait.')
      }
      server = await startSignalingServer({ port, witness })
      const told = async () => (await Promise.all([ada, bob].map(page => page.locator('main').textContent()))).sort()
      await expect.poll(told).toEqual(['The seat is taken.', 'The seat is yours.'])

      for (const page of [ada, bob]) await page.goBack()
      for (const page of [ada, bob]) await expect(page.getByText('New shop')).toBeVisible()
      await server.close()
      await expireRoomIn(witness.dir)
      server = await startSignalingServer({ port, witness })
      await ada.goForward()
      await says(ada, 'This shop has expired.')
    } finally {
      await bob.close()
      await server.close()
    }
  },

  async 'who-is-online'(page, show) {
    await show(`<Online db={await openForTest('board')} name={location.hash.slice(1) || 'Ada'} />`)
    const second = await page.context().newPage()
    await second.goto(`${page.url()}#Bob`)
    await expect.poll(async () => (await page.locator('span').allTextContents()).sort()).toEqual(['Ada', 'Bob'])
    await second.close()
    await expect(page.locator('span')).toHaveText(['Ada'])
  },

  async devtools(page, show) {
    await show('')
    await page.getByRole('button', { name: 'Open HarmonyDB devtools' }).click()
    await expect(page.getByRole('tab', { name: 'Keys' })).toBeVisible()
  },

  logins: (page, show) =>
    withShop(async (host, token) => {
      await host.use('shop', db => db.put('greeting', 'Welcome'))
      // The page asks again at half of a token's life.
      let session = (): unknown => signer.token({ exp: Date.now() / 1000 + 8 })
      await page.exposeFunction('getToken', () => session())
      const ada = '<Shop userId="ada" getToken={window.getToken} />'
      await show(`${ada}<Shop userId="bob" getToken={async () => 'wrong'} />`, host)
      await expect(page.locator('p').first()).toHaveText('Welcome')
      await expect(page.getByRole('alert')).toHaveText('Please sign in again.')
      session = () => null
      await expect(page.getByText('Try again')).toBeVisible()
      session = () => token
      await expect(async () => {
        await page.evaluate(`document.querySelector('button')?.click()`)
        await expect(page.locator('p').first()).toHaveText('Welcome', { timeout: 500 })
      }).toPass()

      await show(
        `<App getToken={async () => '${token}'} />
        <button onClick={() => setUser('ada')}>Enter</button>
        <button onClick={() => signOut('ada', 1)}>Leave</button>`,
        host,
      )
      const second = await page.context().newPage()
      await second.goto(page.url())
      await page.getByText('Enter').click()
      for (const tab of [page, second]) await expect(tab.locator('p')).toHaveText('Welcome')
      page.once('dialog', dialog => dialog.accept())
      await page.getByText('Leave').click()
      for (const tab of [page, second]) await expect(tab.getByRole('link')).toHaveText('Sign in')
      const stored = () => page.evaluate(`import('harmonydb').then(({ listDatabases }) => listDatabases())`)
      await expect.poll(stored).toEqual([])
      await second.close()
    }),

  permissions: (page, show) =>
    withShop(async (host, token) => {
      const options = JSON.stringify({ name: 'shop', cluster: { host: '/db', room: 'shop', token } })
      await show(`<Removed db={await openForTest(${options})} name="shop" />`, host)
      await expect(page.getByRole('alert')).toHaveCount(0)
      await host.use('shop', db => db.delete(['role', 'app:ada']))
      const stored = () => page.evaluate(`import('harmonydb').then(({ listDatabases }) => listDatabases())`)
      expect(await stored()).toHaveLength(1)
      await page.getByText('Delete it from this device').click()
      await expect.poll(stored).toEqual([])
    }),

  async 'import-a-file'(page, show) {
    const witness = { dir: test.info().outputPath('witness') }
    let server = await startSignalingServer({ port: 0, witness })
    try {
      await show('<Import />')
      await page.evaluate(`db.cluster.share({ via: '${server.url}/signal', witness: true })`)
      await page.waitForFunction(`db.cluster.status().witness === 'ok'`)
      await server.close()
      await page.waitForFunction(`db.cluster.status().health === 'no-quorum'`)
      const buffer = Buffer.from('id,text,cents\r\nb1,Rent,90000\r\nb7,Tea,\r\nb8,Soap,250\r\nb9,Tea, green,300\r\n')
      await page.locator('input').setInputFiles({ name: 'june.csv', mimeType: 'text/csv', buffer })
      const invalid = ['Line 3 is not valid', 'Line 5 is not valid']
      await expect(page.getByRole('alert')).toHaveText(invalid)
      await expect(page.getByRole('status')).toHaveText('3 expenses, 2 pending')

      server = await startSignalingServer({ port: Number(new URL(server.url).port), witness })
      await expect(page.getByRole('alert')).toHaveText([...invalid, 'b1 was imported before OK'])
      await expect(page.getByRole('status')).toHaveText('3 expenses, 0 pending')
      await page.getByText('OK').click()
      await expect(page.getByRole('alert')).toHaveText(invalid)
    } finally {
      await server.close()
    }
  },

  async 'sync-state'(page, show) {
    const witness = { dir: test.info().outputPath('witness') }
    let server = await startSignalingServer({ port: 0, witness })
    const add = async (name: string): Promise<void> => {
      await page.getByLabel('New item').fill(name)
      await page.keyboard.press('Enter')
      await expect(page.getByLabel('New item')).toHaveValue('')
    }
    try {
      await show(`<SyncBadge /><Items /><Refused /><Warnings /><AddNow name="Rice" />
        <button onClick={() => db.cluster.share({ via: '${server.url}/signal', witness: true })}>Share</button>`)
      await expect(page.getByRole('status')).toHaveText('Only on this device')
      await add('Milk')
      await expect(page.getByRole('alert')).toHaveText(['That is already on the list. Milk OK'])
      await page.getByText('OK').click()
      await expect(page.getByRole('alert')).toHaveCount(0)

      await page.evaluate(`for (const [id, name] of [['a', 'B'], ['b', 'Rye'], ['a', 'Bu'], ['a', 'Bun']])
        db.draft.items.update(id, { name })`)
      await expect(page.getByRole('alert').locator('q')).toHaveText(['Bun', 'Rye'])
      await page.getByText('OK').first().click()
      await expect(page.getByRole('alert').locator('q')).toHaveText(['Rye'])
      await page.getByText('OK').click()
      await expect(page.getByRole('alert')).toHaveCount(0)

      await page.getByText('Share').click()
      await page.waitForFunction(`db.cluster.status().witness === 'ok'`)
      await expect(page.getByRole('status')).toHaveText('Saved')
      await server.close()
      await expect(page.getByRole('status')).toHaveText('Offline, 0 pending')
      await add('Tea')
      await expect(page.locator('li')).toHaveText(['Milk', 'Tea (pending)'])
      await add('Milk')
      await expect(page.getByRole('alert')).toHaveText(['That is already on the list. Cancel'])
      await page.getByText('Cancel').click()
      await expect(page.getByRole('status')).toHaveText('Offline, 1 pending')
      await page.getByText('Add Rice now').click()
      await expect(page.getByRole('alert')).toHaveText(['There was no answer, and nothing was changed.'])

      server = await startSignalingServer({ port: Number(new URL(server.url).port), witness })
      await expect(page.getByRole('status')).toHaveText('Saved')
      await expect(page.getByRole('alert')).toHaveCount(0)
      await expect(page.locator('li')).toHaveText(['Milk', 'Tea'])
    } finally {
      await server.close()
    }
  },
}

async function serveRendered(text: string, elements: string, host: Host | undefined): Promise<ProgramSite> {
  const contents = `${text}
    import { StrictMode } from 'react'
    import { createRoot } from 'react-dom/client'
    import { openDatabase as openForTest } from 'harmonydb'
    if (typeof db !== 'undefined') globalThis.db = db
    createRoot(document.body.appendChild(document.createElement('main'))).render(<>${elements}</>)`
  const { outputFiles } = await build({
    stdin: { contents, loader: 'tsx', resolveDir: root },
    alias: {
      'harmonydb/react': `${root}dist/bindings/react.js`,
      'harmonydb/vue': `${root}dist/bindings/vue.js`,
      'harmonydb/devtools': `${root}dist/devtools/index.js`,
    },
    external: ['harmonydb'],
    jsx: 'automatic',
    bundle: true,
    format: 'esm',
    write: false,
  })
  const site = await serveProgram(outputFiles[0]!.text)
  host?.attach(site.server, { path: '/db' })
  return site
}

test('each guide with components is visited', () => {
  expect(guides.map(nameOf).sort()).toEqual(Object.keys(visits).sort())
})

for (const guide of guides) {
  test(`the components of ${nameOf(guide)} work`, async ({ page }) => {
    const errors: Error[] = []
    page.on('pageerror', error => errors.push(error))
    let site: ProgramSite | undefined
    try {
      await visits[nameOf(guide)]!(page, async (elements, host, via = '') => {
        await site?.stop()
        site = await serveRendered(guide.text.replace('ws://127.0.0.1:8787/signal', via), elements, host)
        await page.goto(site.url)
        await expect(page).toHaveTitle('done')
      })
      expect(errors).toEqual([])
    } finally {
      await page.close()
      await site?.stop()
    }
  })
}
