/**
 * `openDatabase` in a real Chromium: storage slots, the life of workers, and the database rules
 * through the public entry.
 */
import { expect, test } from '@playwright/test'
import { call, type Here, serveTabs, tab } from '../open-tabs.ts'

serveTabs()

const durable = { name: 'shop', storage: 'auto' }
const fleeting = { name: 'shop', storage: 'memory' }
/** Never opens the second file. */
const stuckFiles = `{
  const { createSyncAccessHandle } = FileSystemFileHandle.prototype
  let opened = 0
  FileSystemFileHandle.prototype.createSyncAccessHandle = async function (...given) {
    if (++opened > 1) await new Promise(() => {})
    return createSyncAccessHandle.apply(this, given)
  }
}`
/** Longer than a tab waits for a slot that another one has. */
const slowFiles = `{
  const { createSyncAccessHandle } = FileSystemFileHandle.prototype
  FileSystemFileHandle.prototype.createSyncAccessHandle = async function (...given) {
    await new Promise(resolve => setTimeout(resolve, 400))
    return createSyncAccessHandle.apply(this, given)
  }
}`

test.describe('storage slots', () => {
  test('a reloaded tab is the same peer, with its data', async ({ context }) => {
    const page = await tab(context)
    const self = await call(page, 'start', durable)
    await call(page, 'put', 'lamp', 3)
    for (let i = 0; i < 2; i++) {
      await page.reload()
      expect(await call(page, 'start', durable)).toBe(self)
      expect(await call(page, 'get', 'lamp')).toBe(3)
      expect(await call(page, 'slots', 'shop')).toEqual([0])
    }
  })

  test('a second tab is another peer, and new tabs reuse the slots of closed ones', async ({ context }) => {
    const first = await tab(context)
    const self = await call(first, 'start', durable)
    await call(first, 'put', 'lamp', 3)
    const second = await tab(context)
    const other = await call(second, 'start', durable)
    expect(other).not.toBe(self)
    expect(await call(second, 'get', 'lamp')).toBeUndefined()
    await call(second, 'put', 'chair', 1)
    await first.close()
    await second.close()
    const again = await tab(context)
    expect(await call(again, 'start', durable)).toBe(self)
    const third = await tab(context)
    expect(await call(third, 'start', durable)).toBe(other)
    expect(await call(third, 'get', 'chair')).toBe(1)
  })

  test('pitfall 25: a duplicated tab gets a slot of its own', async ({ context }) => {
    const page = await tab(context)
    const self = await call(page, 'start', durable)
    const opening = context.waitForEvent('page')
    await page.evaluate(() => void open(location.href))
    const copy = await opening
    await copy.waitForLoadState()
    expect(await call(copy, 'slots', 'shop')).toEqual([0])
    expect(await call(copy, 'start', durable)).not.toBe(self)
    expect(await call(copy, 'slots', 'shop')).toEqual([1, 0])
    await copy.reload()
    expect(await call(copy, 'start', durable)).not.toBe(self)
  })

  test('two databases of one name in one page are two peers, also after a reload', async ({ context }) => {
    const page = await tab(context)
    const peers = [await call(page, 'start', durable), await call(page, 'start', durable)]
    expect(peers[0]).not.toBe(peers[1])
    await page.reload()
    const after = [await call(page, 'start', durable), await call(page, 'start', durable)]
    expect(after).toEqual(peers)
  })

  test('a page and its frames keep their own slots through reloads', async ({ context }) => {
    const page = await tab(context)
    const startBoth = async (): Promise<unknown[]> => {
      const outer = await call(page, 'start', durable)
      await page.evaluate(async () => {
        const frame = document.createElement('iframe')
        frame.src = location.href
        await new Promise(resolve => {
          frame.onload = resolve
          document.body.append(frame)
        })
      })
      return [outer, await call(page.frames()[1]!, 'start', durable)]
    }
    const peers = await startBoth()
    expect(peers[0]).not.toBe(peers[1])
    for (let i = 0; i < 2; i++) {
      await page.reload()
      expect(await startBoth()).toEqual(peers)
    }
  })

  test('a database that is opened again before it has closed is the same peer', async ({ context }) => {
    const page = await tab(context)
    const self = await call(page, 'start', durable)
    expect(await call(page, 'closeAndStart', durable)).toBe(self)
    await call(page, 'close', -1)
    expect(await call(page, 'startTwice', durable, slowFiles)).toBe(self)
    expect(await call(page, 'slots', 'shop')).toEqual([0])
  })

  test('a closed database reopens at once, as the same peer', async ({ context }) => {
    const page = await tab(context)
    const self = await call(page, 'start', durable)
    await call(page, 'put', 'lamp', 3)
    for (let i = 0; i < 2; i++) {
      await call(page, 'close', -1)
      expect(await call(page, 'start', durable)).toBe(self)
    }
    expect(await call(page, 'get', 'lamp', -1)).toBe(3)
    await call(page, 'close', -1)
    await expect.poll(() => call(page, 'locksHeld')).toEqual([])
  })
})

test("in the package's worker, in the application's and on the page, a database opens, stores and closes", async ({
  context,
}) => {
  const page = await tab(context)
  for (const choice of ['auto', 'own', 'page'] as const) {
    await call(page, 'start', { name: choice, storage: 'auto' }, choice)
    await call(page, 'put', 'lamp', { n: 3 }, -1)
    expect(await call(page, 'get', 'lamp', -1)).toEqual({ n: 3 })
    await call(page, 'close', -1)
    await expect.poll(() => call(page, 'locksHeld')).toEqual([])
  }
})

test.describe('failures', () => {
  test('after a worker is killed, pending and later calls fail with CLOSED', async ({ context }) => {
    const page = await tab(context)
    await call(page, 'start', fleeting, 'own')
    const { pending, later } = (await call(page, 'killWorker')) as Record<string, string[]>
    expect(pending?.[0]).toMatch(/^(CLOSED maybe|done)$/)
    expect(pending?.[1]).toMatch(/^(CLOSED|done)$/)
    expect(later).toEqual(['CLOSED', 'CLOSED'])
    await call(page, 'close')
  })

  test('a worker that cannot be loaded gives a clear error', async ({ context }) => {
    const page = await tab(context)
    expect(await call(page, 'startFailing', fleeting, 'missing')).toMatch(
      /^TIMEOUT: the worker could not be started: the download of its script has failed/,
    )
    expect(await call(page, 'startFailing', fleeting, 'nothing')).toMatch(/^VALIDATION: .*must return a Worker/)
    expect(await call(page, 'startFailing', { name: 'x', storage: { dir: '/tmp' } })).toMatch(/^VALIDATION: .*Node/)
    expect(await call(page, 'startFailing', { name: '' })).toMatch(/^VALIDATION: name/)
    expect(await call(page, 'startFailing', { name: 'x', cluster: { room: 'r', secret: 's' } })).toMatch(
      /^VALIDATION: secret/,
    )
    expect(await call(page, 'locksHeld')).toEqual([])
  })

  test('a page that allows no policy for Trusted Types is told what to do', async ({ context }) => {
    await context.route('**/*.html', async route => {
      const response = await route.fetch()
      const policy = "require-trusted-types-for 'script'; trusted-types 'none'"
      const headers = { ...response.headers(), 'content-security-policy': policy }
      await route.fulfill({ response, headers })
    })
    const page = await tab(context)
    expect(await call(page, 'startFailing', fleeting)).toMatch(/^VALIDATION: the worker could not be started.*Trusted/)
    expect(await call(page, 'startFailing', fleeting, 'page')).toBe('opened')
    await call(page, 'close')
  })

  test('open does not wait forever for a foreign worker', async ({ context }) => {
    const page = await tab(context)
    await page.clock.install()
    const started = page.waitForEvent('worker')
    const opening = call(page, 'startFailing', fleeting, 'silent')
    // Until then, the scripts load in real time, and have a time limit of their own.
    await started
    await page.clock.runFor(31_000)
    expect(await opening).toMatch(/^VALIDATION: .*does not answer; the download .* has failed .*harmonydb\/worker/)
  })

  test('leaving the page closes the database', async ({ context }) => {
    const page = await tab(context)
    await call(page, 'start', durable)
    // As in the back/forward cache of Safari, the worker does not run any more. It stops in a task
    // of its own, because Chromium does not end a worker while a debugger's call runs in it.
    const frozen = page.waitForEvent('console', message => message.text() === 'frozen')
    const freezing = page.workers()[0]!.evaluate(() => {
      const { buffer } = new WebAssembly.Memory({ initial: 1, maximum: 1, shared: true })
      setTimeout(() => {
        console.log('frozen')
        Atomics.wait(new Int32Array(buffer), 0, 0)
      })
    })
    freezing.catch(() => {})
    await frozen
    expect(await call(page, 'leavePage')).toEqual(['CLOSED'])
    await expect.poll(() => call(page, 'locksHeld')).toEqual([])
  })
})

test('a page without a worker that returns from the back/forward cache has its data again', async ({ context }) => {
  const page = await tab(context)
  const self = await call(page, 'start', durable, 'page')
  // Its database closes more slowly than a tab waits for a slot that another one has.
  await page.evaluate(async () => {
    const opening = indexedDB.open('harmonydb/shop/0')
    await new Promise(resolve => {
      opening.onsuccess = resolve
    })
    const { result: db } = opening
    const [name = '', ...others] = db.objectStoreNames
    const store = db.transaction([name, ...others], 'readwrite').objectStore(name)
    const untilMs = performance.now() + 1500
    const goOn = () => {
      if (performance.now() < untilMs) store.count().onsuccess = goOn
      else db.close()
    }
    goOn()
  })
  expect(await call(page, 'leavePage')).toEqual(['CLOSED'])
  expect(await call(page, 'start', durable, 'page')).toBe(self)
})

test('leaving the page ends the opening of a database', async ({ context }) => {
  const page = await tab(context)
  expect(await call(page, 'leaveWhileOpening', durable, stuckFiles)).toBe('CLOSED')
  await expect.poll(() => call(page, 'locksHeld')).toEqual([])
  await call(page, 'start', durable)
})

test('a worker that dies while it opens a database does not keep the page from opening it again', async ({
  context,
}) => {
  const page = await tab(context)
  const self = await call(page, 'start', durable)
  await call(page, 'close', -1)
  await page.clock.install()
  await call(page, 'openAndKill', durable, stuckFiles)
  const again = call(page, 'start', durable)
  await page.clock.runFor(11_000)
  await page.clock.resume()
  expect(await again).toBe(self)
})

test('a database that opens slowly is waited for, and the next one is the same peer', async ({ context }) => {
  const page = await tab(context)
  const self = await call(page, 'start', durable)
  await call(page, 'close', -1)
  await expect.poll(() => call(page, 'locksHeld')).toEqual([])
  await page.clock.install()
  const again = call(page, 'startTwice', durable, slowFiles.replace('400', '2000'))
  await expect.poll(() => call(page, 'locksHeld')).toContain('harmonydb/shop/0')
  await page.clock.runFor(15_000)
  await page.clock.resume()
  expect(await again).toBe(self)
})

test('a prerendered page opens its database when it is shown', async ({ context }) => {
  const page = await tab(context)
  await call(page, 'start', durable)
  await call(page, 'close')
  await page.evaluate(() => Object.defineProperty(document, 'prerendering', { value: true, configurable: true }))
  let isOpen = false
  const starting = call(page, 'start', durable).then(() => {
    isOpen = true
  })
  await page.waitForTimeout(1500)
  expect([isOpen, page.workers().length]).toEqual([false, 0])
  await page.evaluate(() => document.dispatchEvent(new Event('prerenderingchange')))
  await starting
})

test("an application's own worker opens a database", async ({ context }) => {
  const page = await tab(context)
  const found = await page.evaluate(
    name =>
      new Promise(resolve => {
        const worker = new Worker('./api/open-worker.ts', { type: 'module' })
        worker.onmessage = ({ data }) => resolve(data)
        worker.onerror = ({ message }) => resolve(message)
        worker.postMessage(name)
      }),
    'shop',
  )
  expect(found).toBe(1)
})

test('a page that was frozen while its worker started waits for it', async ({ context }) => {
  const page = await tab(context)
  await page.clock.install()
  const starting = call(page, 'startFailing', fleeting, { patch: 'await new Promise(done => setTimeout(done, 3000))' })
  await page.waitForEvent('worker')
  await page.clock.fastForward(60_000)
  expect(await starting).toBe('opened')
})

for (const choice of ['auto', 'page'] as const) {
  test(`worker ${choice}: the page's own connection links two databases without signalling`, async ({ context }) => {
    const page = await tab(context)
    await call(page, 'start', fleeting, choice)
    await call(page, 'start', fleeting, choice)
    expect(await call(page, 'adoptNothing')).toBe('VALIDATION')
    expect(await call(page, 'joinByOwnConnection', 'room')).toBe(2)
    await call(page, 'put', 'lamp', 3, 0)
    expect(await call(page, 'get', 'lamp', 1)).toBe(3)
    expect(await call(page, 'adoptNothing')).toBe('VALIDATION')
  })
}

for (const [what, storage, where, rulesMin] of [
  ['the database', 'opfs', 'worker', 60],
  ['the database', 'indexeddb', 'page', 60],
  ['transactions', 'memory', 'worker', 40],
  ['locks', 'memory', 'worker', 12],
  ['prepared transactions', 'indexeddb', 'worker', 14],
  ['past versions', 'indexeddb', 'worker', 3],
  ['watches', 'opfs', 'worker', 7],
] as const) {
  test(`rules are kept by ${what}: ${storage}, in the ${where}`, async ({ context }) => {
    const page = await tab(context)
    const outcomes = (await call(page, 'suite', what, storage, where)) as Awaited<ReturnType<Here['suite']>>
    expect(outcomes.flatMap(({ name, error }) => (error === undefined ? [] : [`${name}\n${error}`]))).toEqual([])
    expect(outcomes.length).toBeGreaterThan(rulesMin)
  })
}

for (const [browser, userAgent, unasked, asking] of [
  ['Chromium, unless persist is false', undefined, { persist: false }, {}],
  ['Firefox, which asks its user, only if persist is true', 'Mozilla/5.0 Gecko Firefox/140.0', {}, { persist: true }],
] as const) {
  test(`open asks once for persistent storage in ${browser}`, async ({ browser: real }) => {
    const context = await real.newContext(userAgent === undefined ? {} : { userAgent })
    await context.addInitScript(() => {
      const counted = globalThis as unknown as { asked: number }
      counted.asked = 0
      StorageManager.prototype.persist = async () => {
        counted.asked++
        return true
      }
    })
    const page = await tab(context)
    for (const [options, asked] of [
      [unasked, 0],
      [asking, 1],
      [asking, 1],
    ] as const) {
      await call(page, 'start', { name: 'kept', ...options })
      expect(await page.evaluate('asked')).toBe(asked)
    }
    await context.close()
  })
}
