/** The built package's own worker, which loads the second part of its code after opening. */
import { expect, type Page, test } from '@playwright/test'
import { serveProgram } from './program-site.ts'

const secondScript = /\/rest-of-worker[^/]*\.js$/

/** @param visits What happens before each visit of the page. */
async function runs(page: Page, program: string, visits: readonly (() => Promise<unknown>)[] = [async () => {}]) {
  const site = await serveProgram(program)
  try {
    for (const begin of visits) {
      await begin()
      await page.goto(site.url)
      await expect(page).toHaveTitle(/done|failed/, { timeout: 50_000 })
      expect(await page.title()).toBe('done')
    }
  } finally {
    site.stop()
  }
}

const opening = `
  import { isHarmonyError, open } from 'harmonydb'
  const equal = (found, wanted) => {
    if (JSON.stringify(found) !== JSON.stringify(wanted)) throw new Error(JSON.stringify(found))
  }
`

test('keys, values and transactions work without the second script, and a room waits for it', async ({ page }) => {
  let requests = 0
  await page.route(secondScript, route => {
    requests++
    return route.abort()
  })
  await page.exposeFunction('reconnect', () => page.unroute(secondScript))
  await runs(
    page,
    `${opening}
    for (const round of [1, 2]) {
      const db = await open('app')
      await Promise.all(Array.from({ length: 2000 }, (_, i) => db.put(['key', i], round)))
      await db.delete(['key', 0])
      const sum = await db.transaction(async tx => {
        const sum = (await tx.scan({ prefix: 'key' }).toArray()).reduce((sum, { value }) => sum + value, 0)
        tx.put('sum', sum)
        return sum
      })
      equal([sum, await db.get('sum'), db.cluster.status().health], [1999 * round, 1999 * round, 'solo'])
      const room = { room: 'later', secret: 'a secret for this test' }
      const error = await db.cluster.join(room).catch(error => error)
      equal([isHarmonyError(error, 'TIMEOUT'), error.retryable], [true, true])
      if (round === 2) {
        await reconnect()
        await db.cluster.join(room)
      }
      await db.close()
    }`,
  )
  expect(requests).toBeGreaterThan(1)
})

test('a stolen lock stops the database, also without the second script', async ({ page }) => {
  await page.route(secondScript, route => route.abort())
  await runs(
    page,
    `${opening}
    const db = await open('app')
    await db.put('a', 1)
    await new Promise(resolve => {
      const hold = () => new Promise(() => resolve())
      navigator.locks.request('harmonydb/app/0', { steal: true }, hold)
    })
    // The worker hears of it a moment later.
    const codeOf = call => call.then(() => 'done', error => error.code)
    for (let i = 0; i < 500 && (await codeOf(db.put('a', i))) === 'done'; i++);
    equal([await codeOf(db.put('a', 2)), await codeOf(db.get('a'))], ['STORAGE_LOST', 'STORAGE_LOST'])`,
  )
})

test('a policy that lets workers load no scripts from blob: gets the whole worker at once', async ({ page }) => {
  await page.route(/\/$/, async route => {
    const response = await route.fetch()
    const policy = `script-src 'self' 'unsafe-inline'; worker-src blob:; require-trusted-types-for 'script'`
    await route.fulfill({ response, headers: { ...response.headers(), 'content-security-policy': policy } })
  })
  await runs(
    page,
    `${opening}
    const db = await open('app')
    await db.put('a', 1)
    await db.cluster.join({ room: 'strict', secret: 'a secret for this test' })
    equal([await db.get('a'), db.status().storage.kind], [1, 'opfs'])
    await db.close()`,
  )
})

test('a store with past versions or spaces opens once the second script is there', async ({ page }) => {
  await page.exposeFunction('reconnect', () => page.unroute(secondScript))
  await runs(
    page,
    `${opening}
    const version = localStorage.getItem('version')
    for (const options of [{ name: 'spaces' }, { name: 'past', history: {} }]) {
      if (version !== null) {
        const error = await open(options).catch(error => error)
        equal([isHarmonyError(error, 'TIMEOUT'), error.retryable], [true, true])
        if (options.history === undefined) continue
        await reconnect()
      }
      const db = await open(options)
      if (version === null) {
        localStorage.setItem('version', (await db.put('a', 1)).version)
        await db.put('a', 2)
        await db.space('room').put('b', 3)
      } else equal([await db.get('a'), await (await db.at(version)).get('a'), await db.space('room').get('b')], [2, 1, 3])
      await db.close()
    }`,
    [async () => {}, () => page.route(secondScript, route => route.abort())],
  )
})

test('transactions wait for their script, and keys and values do not', async ({ page }) => {
  const script = /\/later-parts[^/]*\.js$/
  await page.route(script, route => route.abort())
  await page.exposeFunction('reconnect', () => page.unroute(script))
  await runs(
    page,
    `${opening}
    const db = await open('app')
    await db.put('a', 1)
    const add = () => db.transaction(async tx => tx.put('a', (await tx.get('a')) + 1))
    const error = await add().catch(error => error)
    equal([isHarmonyError(error, 'TIMEOUT'), error.retryable, await db.get('a')], [true, true, 1])
    await reconnect()
    await add()
    equal([await db.get('a'), db.status().transactions.committed], [2, 1])
    await db.close()`,
  )
})

for (const script of ['open', 'inlined-worker', 'drafts']) {
  test(`open gives up on a script that never arrives: ${script}`, async ({ page }) => {
    await page.clock.install()
    const requested = new Promise(resolve => void page.route(new RegExp(`/${script}-\\w+\\.js$`), resolve))
    const running = runs(
      page,
      `${opening}
      const error = await open({ name: 'app', mutators: {} }).catch(error => error)
      equal([error.code, error.message.split(';')[0]], ['TIMEOUT', 'a script of HarmonyDB has not arrived'])`,
    )
    await requested
    await page.clock.runFor(61_000)
    await running
  })
}
