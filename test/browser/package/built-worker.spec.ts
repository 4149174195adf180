/** The built package's own worker, and the scripts that `openDatabase` loads. */
import { expect, type Page, test } from '@playwright/test'
import { serveProgram } from '../program-site.ts'

async function runs(page: Page, program: string) {
  const site = await serveProgram(program)
  try {
    await page.goto(site.url)
    await expect(page).toHaveTitle(/done|failed/, { timeout: 50_000 })
    expect(await page.title()).toBe('done')
  } finally {
    site.stop()
  }
}

const opening = `
  import { openDatabase } from 'harmonydb'
  const equal = (found, wanted) => {
    if (JSON.stringify(found) !== JSON.stringify(wanted)) throw new Error(JSON.stringify(found))
  }
`

test('an open database needs no further script for transactions, spaces, past versions or a room', async ({ page }) => {
  const requested: string[] = []
  await page.exposeFunction('disconnect', async () => {
    await page.route(/\.js$/, route => {
      requested.push(route.request().url())
      return route.abort()
    })
  })
  await runs(
    page,
    `${opening}
    const db = await openDatabase({ tabs: 'separate', name: 'app', history: {} })
    // Opening fetches the script for deletions in the background. This waits for it.
    await (await import('harmonydb')).listDatabases()
    await disconnect()
    const { version } = await db.put('a', 1)
    await db.transaction(async tx => tx.put('a', (await tx.get('a')) + 1))
    await db.space('room').put('b', 3)
    await db.cluster.join({ room: 'later', secret: 'a secret for this test' })
    equal([await (await db.at(version)).get('a'), await db.get('a'), await db.space('room').get('b')], [1, 2, 3])
    await db.close()`,
  )
  expect(requested).toEqual([])
})

test('past versions stay without the option, also in another storage, until it is false', async ({ page }) => {
  await runs(
    page,
    `${opening}
    const db = await openDatabase({ tabs: 'separate', name: 'app', storage: 'opfs', history: {} })
    const { version } = await db.put('a', 1)
    await db.put('a', 2)
    await db.close()
    const pastWith = async options => {
      const db = await openDatabase({ tabs: 'separate', name: 'app', ...options })
      const past = await db.at(version).then(state => state.get('a')).catch(error => error.code)
      await db.close()
      return past
    }
    const found = []
    for (const options of [{}, { storage: 'indexeddb' }, { history: false }, {}]) found.push(await pastWith(options))
    equal(found, [1, 1, 'VALIDATION', 'VALIDATION'])`,
  )
})

test('a stolen lock stops the database', async ({ page }) => {
  await runs(
    page,
    `${opening}
    const db = await openDatabase({ tabs: 'separate', name: 'app' })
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

test('the worker runs under a policy that lets it load no scripts, and requires Trusted Types', async ({ page }) => {
  await page.route(/\/$/, async route => {
    const response = await route.fetch()
    const policy = `script-src 'self' 'unsafe-inline'; worker-src blob:; require-trusted-types-for 'script'`
    await route.fulfill({ response, headers: { ...response.headers(), 'content-security-policy': policy } })
  })
  await runs(
    page,
    `${opening}
    const db = await openDatabase({ tabs: 'separate', name: 'app' })
    await db.put('a', 1)
    await db.cluster.join({ room: 'strict', secret: 'a secret for this test' })
    equal([await db.get('a'), db.status().storage.kind], [1, 'opfs'])
    await db.close()`,
  )
})

test('the worker starts before the rest of the page has arrived', async ({ page }) => {
  const started = page.waitForEvent('worker')
  await page.route(/\/open-\w+\.js$/, route => started.then(() => route.continue()))
  let workers = 0
  page.on('worker', () => workers++)
  await runs(page, `${opening} await (await openDatabase({ tabs: 'separate', name: 'app' })).put('a', 1)`)
  expect(workers).toBe(1)
})

test('a worker that was started for wrong options is ended', async ({ page }) => {
  const ended = page.waitForEvent('worker').then(worker => worker.waitForEvent('close'))
  const started = page.waitForEvent('worker')
  await page.route(/\/open-\w+\.js$/, route => started.then(() => route.continue()))
  await runs(
    page,
    `${opening} equal(await openDatabase({ tabs: 'separate', name: 'app', cacheBytes: -1 }).catch(error => error.code), 'VALIDATION')`,
  )
  await ended
})

for (const tabs of ['shared', 'separate']) {
  test(`a prerendered page starts no worker, and waits without a limit: ${tabs}`, async ({ page }) => {
    let workers = 0
    page.on('worker', () => workers++)
    await page.clock.install()
    const waits = page.waitForEvent('console', { predicate: message => message.text() === 'waits', timeout: 20_000 })
    const running = runs(
      page,
      `${opening}
      Object.defineProperty(document, 'prerendering', { value: true, configurable: true })
      const shown = new Promise(resolve => document.addEventListener('prerenderingchange', resolve))
      // Such a page gets no answer about locks.
      const { query } = LockManager.prototype
      LockManager.prototype.query = () => shown.then(() => query.call(navigator.locks))
      document.addEventListener = (type, ...rest) => {
        if (type === 'prerenderingchange') console.log('waits')
        EventTarget.prototype.addEventListener.call(document, type, ...rest)
      }
      await (await openDatabase({ name: 'app', tabs: '${tabs}' })).put('a', 1)`,
    )
    await waits
    await page.waitForLoadState('networkidle')
    await page.clock.runFor(61_000)
    expect(workers).toBe(0)
    await page.evaluate(() => {
      Object.defineProperty(document, 'prerendering', { value: false })
      document.dispatchEvent(new Event('prerenderingchange'))
    })
    await running
  })
}

test('the copy of the script is freed if no worker can be created', async ({ page }) => {
  await runs(
    page,
    `${opening}
    const [made, freed] = [[], []]
    URL.revokeObjectURL = url => freed.push(url)
    globalThis.Worker = function (url) {
      made.push(url)
      throw new Error('refused')
    }
    equal(await openDatabase({ tabs: 'separate', name: 'app' }).catch(error => error.code), 'VALIDATION')
    equal([made.length > 0, freed], [true, made])`,
  )
})

// Scripts are requested long before they are needed, and each step until then starts the time anew.
// So the clock advances only after the last of those steps.
for (const [script, lastStep] of Object.entries({
  open: undefined,
  'inlined-store': 'slots',
  'inlined-rooms': 'slots',
  drafts: 'persist',
})) {
  test(`open gives up on a script that never arrives: ${script}`, async ({ page }) => {
    await page.clock.install()
    const requested = new Promise(resolve => void page.route(new RegExp(`/${script}-\\w+\\.js$`), resolve))
    const needed = lastStep && page.waitForEvent('console', message => message.text() === lastStep)
    const running = runs(
      page,
      `${opening}
      const { getItem } = Storage.prototype
      Storage.prototype.getItem = function (key) {
        if (key === 'harmonydb/app/slots') console.log('slots')
        return getItem.call(this, key)
      }
      navigator.storage.persist = async () => console.log('persist')
      const error = await openDatabase({ tabs: 'separate', name: 'app', mutators: {} }).catch(error => error)
      equal([error.code, error.message.split(';')[0]], ['TIMEOUT', 'a script of HarmonyDB has not arrived'])`,
    )
    await Promise.all([requested, needed])
    await page.clock.runFor(61_000)
    await running
  })
}
