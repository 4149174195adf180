/** The apps of docs/hosts/frameworks.md and of the guide to testing, with the real libraries. */
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { type BrowserContext, test as base, expect, type Page } from '@playwright/test'
import { installPackages } from '../../scripts/install-packages.mjs'
import { examplesIn, pathOf, root } from '../manual/markdown.ts'
import { type Line, packInto, qualityOf } from './app.ts'
import { packages, Recipe } from './recipes/recipe.ts'
import { startSupabase } from './recipes/supabase-mock.ts'
import { textOf } from './tutorial.ts'

interface Device {
  readonly page: Page
  readonly line: Line
}

interface ForTest {
  readonly recipe: Recipe
  /** Opens the app in a new profile. An uncaught error there fails the test. */
  readonly newDevice: () => Promise<Device>
  readonly supabase: Awaited<ReturnType<typeof startSupabase>>
}

const test = base.extend<ForTest, { readonly tarball: string }>({
  tarball: [
    // biome-ignore lint/correctness/noEmptyPattern: Playwright demands a pattern
    ({}, use, { project }) => {
      installPackages(packages)
      return use(packInto(join(project.outputDir, 'package')))
    },
    { scope: 'worker', timeout: 0 },
  ],
  recipe: async ({ tarball }, use, info) => {
    const recipe = new Recipe(info.outputPath('app'), tarball)
    await use(recipe)
    if (info.status !== 'passed') console.log(await recipe.output())
    await recipe.dispose()
  },
  newDevice: async ({ browser, recipe }, use) => {
    const opened: [BrowserContext, Line][] = []
    const uncaught: Error[] = []
    await use(async () => {
      const [context, line] = [await browser.newContext(), await qualityOf(recipe)]
      opened.push([context, line])
      context.setDefaultTimeout(90_000)
      context.on('weberror', event => uncaught.push(event.error()))
      const page = await context.newPage()
      await page.goto(line.url)
      return { page, line }
    })
    for (const [context, line] of opened) await context.close().finally(line.stop)
    // React reports a mismatch in hydration this way, too.
    expect(uncaught).toEqual([])
  },
  // biome-ignore lint/correctness/noEmptyPattern: Playwright demands a pattern
  supabase: async ({}, use) => {
    const mock = await startSupabase()
    await use(mock)
    mock.stop()
  },
})

const button = (page: Page, name: string) => page.getByRole('button', { name, exact: true })
const shows = (page: Page, ...rows: string[]) => expect(page.locator('li')).toHaveText(rows)
const isOpen = (page: Page) => expect(button(page, 'Add')).toBeEnabled()
const isStored = (page: Page) => page.waitForFunction(() => navigator.serviceWorker.controller !== null)

async function add(page: Page, text: string): Promise<void> {
  await isOpen(page)
  await page.fill('[name=text]', text)
  await button(page, 'Add').click()
}

/** Waits until the draft is on the disk, which is where a new tab finds it. */
async function addOffline(page: Page, text: string): Promise<void> {
  await add(page, text)
  const tab = await page.context().newPage()
  await tab.goto(page.url())
  await expect(tab.getByText(`${text} (waiting)`)).toBeVisible()
  await tab.close()
}

async function signIn(page: Page, fields: Readonly<Record<string, string>>): Promise<void> {
  for (const [name, value] of Object.entries(fields)) await page.fill(`[name=${name}]`, value)
  await button(page, 'Sign in').click()
  await isOpen(page)
}

async function reconnect({ page, line }: Device): Promise<void> {
  line.mend()
  await page.evaluate(() => dispatchEvent(new Event('online')))
}

async function startNext(recipe: Recipe, more: object = {}): Promise<void> {
  // By default, a build asks the public registry for advisories.
  const config = { turbopack: { root }, experimental: { agentUpgrade: false }, ...more }
  recipe.write('next.config.js', `export default ${JSON.stringify(config)}`)
  await recipe.start({ NEXT_TELEMETRY_DISABLED: '1', NEXT_IGNORE_INCORRECT_LOCKFILE: '1' })
}

const databasesIn = ({ folder }: Recipe): string[] => readdirSync(folder).filter(name => name.endsWith('.harmony'))

test("Vitest tests the tutorial's components, and stores nothing @once", ({ recipe }) => {
  test.slow()
  for (const file of examplesIn('first-app', textOf('first-app')))
    if (/^(tsx?|jsonc) tutorial$/.test(file.kind)) recipe.write(pathOf(file), file.text)
  recipe.link('react', 'react-dom', 'zod', 'happy-dom')
  recipe.follow('docs/operate/testing.md')
  recipe.write(
    'src/files.test.ts',
    `import { openDatabase } from 'harmonydb'
    import { expect, test } from 'vitest'
    test('a File of this DOM is stored', async () => {
      const db = await openDatabase({ name: 'files' })
      await db.put('k', new File(['hi'], 'a.txt'))
      const file = await db.get('k')
      expect([file instanceof File, file.name, await file.text()]).toEqual([true, 'a.txt', 'hi'])
    })`,
  )
  for (const dom of ['jsdom', 'happy-dom']) {
    recipe.copy('docs/operate/testing.md', 'vitest.config.ts', text => text.replace('jsdom', dom))
    expect(recipe.finish({ NO_COLOR: '1', VITEST_MAX_WORKERS: '1' })).toMatch(/Tests +4 passed/)
  }
  expect(databasesIn(recipe)).toEqual([])
})

test('a local-first page of Next.js opens its database only in the browser @once', async ({ recipe, newDevice }) => {
  test.slow()
  recipe.follow('A local-first page in Next.js')
  recipe.write('app/about/page.jsx', 'export default () => <h1>About</h1>')
  await startNext(recipe, { cacheComponents: true })
  const { page, line } = await newDevice()
  await add(page, 'bread')
  await shows(page, 'bread')
  await page.getByLabel('New item').fill('half an ite')
  await page.evaluate("next.router.push('/about')")
  await expect(page.getByRole('heading', { name: 'About' })).toBeVisible()
  await page.goBack()
  await expect(page.getByRole('textbox', { name: 'New item' })).toHaveValue('half an ite')
  const tab = await page.context().newPage()
  await tab.goto(page.url())
  await shows(tab, 'bread')
  expect(await page.evaluate(async () => (await fetch('/')).text())).toContain('Loading')
  await page.reload()
  await shows(page, 'bread')
  line.cut()
  await add(page, 'apples')
  await shows(page, 'apples', 'bread')
  await shows(tab, 'apples', 'bread')
  expect(databasesIn(recipe)).toEqual([])
})

test('Next.js renders the notes of the session, and keeps them live @once', async ({ recipe, newDevice }) => {
  test.slow()
  recipe.follow('Next.js')
  await startNext(recipe)
  const [{ page: ada }, { page: other, line }] = [await newDevice(), await newDevice()]
  const htmlOf = (page: Page) => page.evaluate(async () => (await fetch('/')).text())
  const askForAda = (page: Page) =>
    page.evaluate(async () => (await fetch('/token', { method: 'POST', body: 'token:ada' })).status)

  await signIn(ada, { user: 'ada' })
  expect(await ada.context().cookies()).toMatchObject([{ name: 'session', httpOnly: true }])
  await add(ada, 'buy apples')
  await expect.poll(() => htmlOf(ada)).toContain('<li>buy apples</li>')

  await test.step('a visitor and another user see nothing of it', async () => {
    expect(await htmlOf(other)).not.toContain('apples')
    expect(await askForAda(other)).toBe(401)
    await signIn(other, { user: 'bob' })
    await add(other, 'call home')
    await expect.poll(() => htmlOf(other)).toContain('<li>call home</li>')
    await shows(other, 'call home')
    expect(await htmlOf(other)).not.toContain('apples')
    expect([await askForAda(ada), await askForAda(other)]).toEqual([200, 401])
    await button(other, 'Sign out').click()
    await signIn(other, { user: 'ada' })
  })

  await test.step("the server's row stays through hydration, and live rows join it", async () => {
    let runScripts = (): void => {}
    const released = new Promise<void>(resolve => (runScripts = resolve))
    await ada.route('**/*.js', route => released.then(() => route.continue()))
    await ada.reload({ waitUntil: 'commit' })
    await shows(ada, 'buy apples')
    const row = await ada.locator('li').elementHandle()
    await add(other, 'buy bread')
    runScripts()
    await shows(ada, 'buy apples', 'buy bread')
    await add(other, 'buy cheese')
    await shows(ada, 'buy apples', 'buy bread', 'buy cheese')
    expect(await row!.evaluate(element => element.isConnected)).toBe(true)
  })

  await test.step('without the cookie, the next connection ends the page', async () => {
    await other.context().clearCookies()
    line.cut()
    line.mend()
    await expect(button(other, 'Sign in')).toBeVisible()
    await shows(other)
  })
})

test('Svelte shows live queries, and waiting and refused drafts @once', async ({ recipe, newDevice }) => {
  recipe.follow('Svelte')
  await recipe.start()
  const [phone, { page: desk }] = [await newDevice(), await newDevice()]
  const { page } = phone
  await add(page, 'apples')
  await shows(desk, 'apples')
  await shows(page, 'apples')

  await isStored(page)
  phone.line.cut()
  await addOffline(page, 'bread')
  await page.reload()
  await add(page, '')
  await shows(page, '(waiting)', 'apples', 'bread (waiting)')
  await reconnect(phone)
  await shows(page, 'apples', 'bread')
  await expect(page.getByRole('alert')).toHaveText('write a text OK')
  await button(page, 'OK').click()
  await expect(page.getByRole('alert')).toHaveCount(0)

  await button(desk, 'bread').click()
  await shows(page, 'apples')
  await page.getByLabel('Done').check()
  await shows(page, 'bread')
})

test('Supabase keeps a user with an expired token, until a sign-out @once', async ({ recipe, newDevice, supabase }) => {
  test.slow()
  recipe.follow('Svelte')
  recipe.follow('Supabase')
  await recipe.start({ VITE_SUPABASE_URL: supabase.url, VITE_SUPABASE_KEY: 'sb_publishable_test' })
  const phone = await newDevice()
  const { page, line } = phone
  const ada = { email: 'ada@mail.example', password: 'any' }
  const expire = async () =>
    page.evaluate(
      session => localStorage.setItem('sb-127-auth-token', JSON.stringify(session)),
      await supabase.sessionOfYesterday('ada'),
    )
  // supabase-js retries for 30 seconds, and then pauses for 60. It measures both with `Date.now`.
  const skip = (ms: number) =>
    page.evaluate(ms => {
      const { now } = Date
      Date.now = () => now() + ms
    }, ms)
  await signIn(page, ada)
  await add(page, 'apples')
  await shows(page, 'apples')
  await isStored(page)

  await test.step('offline, the copy opens and stays open when the refresh has failed', async () => {
    line.cut()
    supabase.state = 'unreachable'
    await addOffline(page, 'bread')
    await expire()
    const hasFailed = page.waitForEvent('console', message => message.text().includes('AuthRetryableFetchError'))
    await page.reload()
    await shows(page, 'apples', 'bread (waiting)')
    await skip(30_000)
    await hasFailed
    await add(page, 'cheese')
    await shows(page, 'apples', 'bread (waiting)', 'cheese (waiting)')
  })

  await test.step('drafts wait while only the host is back, and commit after a refresh', async () => {
    const isGivenUp = new Promise(resolve =>
      page.on('websocket', socket => socket.once('framereceived', () => socket.once('close', resolve))),
    )
    await reconnect(phone)
    await isGivenUp
    await shows(page, 'apples', 'bread (waiting)', 'cheese (waiting)')
    supabase.state = 'up'
    await skip(60_000)
    await reconnect(phone)
    await shows(page, 'apples', 'bread', 'cheese')
  })

  await test.step('a session that Supabase ends hides the copy, and keeps the drafts', async () => {
    line.cut()
    await addOffline(page, 'dates')
    supabase.state = 'unreachable'
    await expire()
    supabase.endSessions()
    supabase.state = 'up'
    await page.reload()
    await expect(button(page, 'Sign in')).toBeVisible()
    await shows(page)
    line.mend()
    await signIn(page, ada)
    await shows(page, 'apples', 'bread', 'cheese', 'dates')
  })

  const rows = ['apples', 'bread', 'cheese', 'dates']
  for (const state of ['up', 'unreachable', 'silent'] as const)
    await test.step(`a sign-out deletes the copy with its drafts while Supabase is ${state}`, async () => {
      line.cut()
      await addOffline(page, 'eggs')
      supabase.state = state
      await button(page, 'Sign out').click()
      await expect(page.getByRole('status')).toHaveText('Signed out')
      await page.reload()
      await expect(button(page, 'Sign in')).toBeVisible()
      supabase.state = 'up'
      line.mend()
      await signIn(page, ada)
      rows.push(`figs ${rows.length}`)
      await add(page, rows.at(-1)!)
      await shows(page, ...rows)
    })
})

test("a list of one's rooms follows the roles, also over a crash @once", async ({ recipe }) => {
  recipe.follow("A list of one's rooms")
  recipe.copy('Svelte', 'login.js')
  await recipe.start()
  const load = (path: string) => import(pathToFileURL(join(recipe.folder, path)).href)
  const { openDatabase } = await load('node_modules/harmonydb/dist/node/index.js')
  const { myRooms } = await load('my-rooms.js')
  const line = await qualityOf(recipe)
  const host = `${line.url}db`
  const opened: { close(): Promise<void> }[] = []
  const enter = async (token: string, room: string) => {
    const storage = { dir: join(recipe.folder, `${token}-${room}`) }
    const db = await openDatabase({ name: room, storage, cluster: { host, room, token, create: true } })
    opened.push(db)
    return db
  }
  const listOf = async (token: string) => {
    const list = await myRooms(host, token)
    opened.push(list)
    list.rooms.subscribe(() => {})
    return (roles: Readonly<Record<string, string>>) =>
      expect.poll(() => list.rooms.current).toEqual(Object.entries(roles).map(([room, role]) => ({ room, role })))
  }
  try {
    const [adaHas, bobHas] = [await listOf('ada'), await listOf('bob')]
    const plans = await enter('ada', 'plans')
    await enter('bob', 'chores')
    await plans.call.share({ user: 'token:bob', role: 'editor' })
    await bobHas({ chores: 'owner', plans: 'editor' })
    await adaHas({ plans: 'owner' })

    const lists = await enter('bob', 'lists')
    await expect(lists.get(['rooms', 'token:ada', 'plans'])).rejects.toMatchObject({ code: 'FORBIDDEN' })
    await expect(lists.put(['rooms', 'token:bob', 'plans'], 'owner')).rejects.toMatchObject({ code: 'FORBIDDEN' })
    await expect(lists.call.share({ user: 'token:bob', role: 'owner' })).rejects.toMatchObject({
      reason: 'ask an owner',
    })

    for (const role of [null, 'owner', null]) await plans.call.share({ user: 'token:bob', role })
    await plans.call.share({ user: 'token:eve', role: 'editor' })
    await recipe.crash()
    await (await listOf('eve'))({ plans: 'editor' })
    await bobHas({ chores: 'owner' })
  } finally {
    await Promise.all(opened.map(one => one.close()))
    line.stop()
  }
})
