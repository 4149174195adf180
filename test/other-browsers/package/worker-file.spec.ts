/** The built package under Vite: a worker that has an address, and reloads right after writes. */
import { cpSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type * as api from '../../../platform/browser/page/entry.ts'
import { workerName } from '../../browser/vite-site.ts'
import type { Tab } from '../driver/tab.ts'
import { expect, test } from '../fixtures.ts'
import { serveApp, stopServers } from '../vite-app.ts'

declare const harmony: typeof api
declare const db: api.Database

test.afterEach(stopServers)

/** Opens the database, and returns how often that was done, or the error. */
const visits = (tab: Tab, options: api.OpenOptions = { name: 'app' }, worker = '') =>
  tab.run(
    async (options, worker) => {
      try {
        const opened = await harmony.openDatabase({ ...options, worker: worker ? new URL(worker) : 'auto' })
        Object.assign(globalThis, { db: opened })
        await db.put('visits', Number((await db.get('visits')) ?? 0) + 1)
        return await db.get('visits')
      } catch (error) {
        return `${(error as api.HarmonyError).code} ${error}`
      }
    },
    options,
    worker,
  )

/** `rooms.js`, and then `store.js`. */
const workersIn = (folder: string): string[] =>
  readdirSync(folder)
    .filter(name => workerName.test(name))
    .sort()

function removeWorkers(folder: string): void {
  for (const name of readdirSync(folder))
    if (workerName.test(name) || name.startsWith('inlined-')) rmSync(join(folder, name))
}

const loadedBy = (tab: Tab) => tab.run(() => performance.getEntriesByType('resource').map(({ name }) => name))

const hasCopy = (tab: Tab) =>
  expect.poll(async () => (await loadedBy(tab)).filter(name => workerName.test(name))).toHaveLength(2)

test('tabs load the worker as files, and keep them over a deploy that removes them @everywhere', async ({ newTab }) => {
  const { url, assets, requested } = await serveApp()
  const [holder, client, late] = [await newTab(url), await newTab(url), await newTab(url)]
  expect([await visits(holder), await visits(client)]).toEqual([1, 2])
  const workers = workersIn(assets)
  expect(workers).toEqual([expect.stringMatching(/^rooms-/), expect.stringMatching(/^store-/)])
  expect([...requested].sort()).toEqual(workers.map(name => `/app/assets/${name}`))
  for (const tab of [holder, client]) await hasCopy(tab)
  removeWorkers(assets)
  expect(await visits(holder, { name: 'other' })).toBe(1)
  await holder.close()
  expect(await client.run(() => db.get('visits'))).toBe(2)
  expect(await visits(late, { name: 'third' })).toMatch(/^TIMEOUT .*(store|rooms)-.*reload the page/)
})

test('the service worker has the worker for a reload without a network @everywhere', async ({ newTab }) => {
  const tab = await newTab((await serveApp({ base: './', serviceWorker: true })).url)
  await expect.poll(() => tab.run(() => navigator.serviceWorker.controller?.state)).toBe('activated')
  await stopServers()
  await tab.reload()
  expect(await visits(tab)).toBe(1)
})

test('a worker that arrives empty is loaded again, and so is its copy @everywhere', async ({ newTab }) => {
  expect(await visits(await newTab((await serveApp({ emptyAnswers: 2 })).url))).toBe(1)
})

test('two files of different builds are refused @everywhere', async ({ newTab }) => {
  const { url, assets } = await serveApp()
  const store = join(assets, workersIn(assets)[1]!)
  writeFileSync(store, readFileSync(store, 'utf8').replace('harmonydbStore=[`', '$&other'))
  expect(await visits(await newTab(url))).toMatch(/^VALIDATION .*different builds/)
})

test('a copy of the worker lacks the hint to compile all of it @chromium', async ({ newTab }) => {
  const tab = await newTab((await serveApp({ emptyAnswers: 1 })).url)
  const texts = await tab.run(async () => {
    const [blobs, { createObjectURL }] = [[] as Blob[], URL]
    URL.createObjectURL = blob => {
      blobs.push(blob as Blob)
      return createObjectURL(blob)
    }
    await harmony.openDatabase('app')
    const texts = await Promise.all(blobs.map(blob => blob.text()))
    return texts.map(text => [text.length > 1e6, text.includes('allFunctionsCalledOnLoad')])
  })
  expect(texts).toEqual([
    [false, false],
    [true, false],
  ])
})

test('live queries need no script once a database with drafts is open @everywhere', async ({ newTab }) => {
  const tab = await newTab((await serveApp()).url)
  await visits(tab, { name: 'app', mutators: {} })
  await stopServers()
  expect(await tab.run(() => db.live(['visits'], read => read.get('visits')).ready)).toBe(1)
})

test('the files may be on another origin @everywhere', async ({ newTab }) => {
  const cdn = await serveApp({ base: './' })
  const { url, assets, requested } = await serveApp({ base: './' })
  const page = join(assets, '../index.html')
  const html = readFileSync(join(cdn.assets, '../index.html'), 'utf8')
  writeFileSync(page, html.replaceAll('"./assets/', `"${cdn.url}assets/`))
  expect(await visits(await newTab(url))).toBe(1)
  expect([[...cdn.requested].sort(), [...requested]]).toEqual([
    workersIn(cdn.assets).map(name => `/assets/${name}`),
    [],
  ])
})

test('a policy that allows only the chunks of the page is enough @everywhere', async ({ newTab }) => {
  const { url, assets } = await serveApp()
  const chunks = readdirSync(assets).filter(name => !workerName.test(name))
  const sources = chunks.map(name => `${url}assets/${name}`).join(' ')
  const policy = `default-src 'none'; script-src ${sources}; worker-src blob:`
  const page = join(assets, '../index.html')
  writeFileSync(page, `<meta http-equiv="content-security-policy" content="${policy}">${readFileSync(page)}`)
  expect(await visits(await newTab(url))).toBe(1)
})

test('the option takes an address, also one that the worker may not import @everywhere', async ({ newTab }) => {
  const headers = { 'content-security-policy': 'script-src 127.0.0.1:*/app/assets/; worker-src blob:' }
  const { url, assets, requested } = await serveApp({ headers })
  const tab = await newTab(url)
  const address = `${url}worker-own.js`
  expect(await visits(tab, { name: 'app' }, address)).toMatch(/^TIMEOUT .*worker-own/)
  cpSync('dist/browser/worker.js', join(assets, '../worker-own.js'))
  expect(await visits(tab, { name: 'app' }, address)).toBe(1)
  expect([...requested]).toEqual(['/app/worker-own.js'])
})

test('a reload right after writes finds them all; Chromium replays none @everywhere', async ({ newTab, engine }) => {
  const tab = await newTab((await serveApp()).url)
  for (const tabs of ['shared', 'separate'] as const) {
    await visits(tab, { name: tabs, tabs })
    await tab.run(async () => {
      await db.transaction(tx => {
        for (let n = 0; n < 2000; n++) void tx.put(['note', n], 'x'.repeat(400))
      })
      // Longer than a look at the files is trusted, and shorter than the wait for a checkpoint.
      await new Promise(resolve => setTimeout(resolve, 120))
    })
    await tab.reload()
    expect(await visits(tab, { name: tabs, tabs })).toBe(2)
    const { storage, cache } = await tab.run(async () => db.status())
    expect(storage.keys).toBe(2001)
    // A replay would touch the hundred pages of the notes.
    if (engine === 'chromium') expect(cache.hits + cache.misses).toBeLessThan(100)
  }
})

test('writes around unloads that are cancelled are all stored @everywhere', async ({ newTab }) => {
  const tab = await newTab((await serveApp()).url)
  await visits(tab)
  await tab.run(async () => {
    for (let n = 0; n < 20; n++) {
      const before = db.put(['before', n], 'x'.repeat(30_000))
      dispatchEvent(new Event('beforeunload'))
      await Promise.all([before, db.put(['after', n], n)])
    }
  })
  await tab.reload()
  expect(await visits(tab)).toBe(2)
  expect(await tab.run(async () => (await db.status()).storage.keys)).toBe(41)
})

test('a reload amid reads and writes of the disk leaves the storage usable @webkit', async ({ newTab }) => {
  const tab = await newTab((await serveApp()).url)
  const options = { name: 'app', cacheBytes: 2 ** 20 }
  await visits(tab, options)
  await tab.run(async () => {
    await Promise.all(Array.from({ length: 2000 }, (_, n) => db.put(['note', n], 'x'.repeat(2000))))
  })
  for (let visit = 2; visit <= 20; visit++) {
    await tab.run(async () => {
      const repeat = (call: (n: number) => Promise<unknown>, n: number): Promise<void> =>
        call(n).then(() => void repeat(call, (n + 37) % 2000).catch(() => {}))
      const readers = [0, 500, 1000, 1500].map(first => repeat(n => db.get(['note', n]), first))
      await Promise.all([...readers, repeat(n => db.put('last', n), 0)])
    })
    await tab.reload()
    expect(await visits(tab, options)).toBe(visit)
  }
})

test('a separate tab gets its slot back although its last checkpoint is slow @chromium', async ({ newTab }) => {
  const { url, assets } = await serveApp()
  const slowDisk = `${workersIn(assets)
    .map(name => `import './${name}'`)
    .join(';')}
    const { prototype } = FileSystemSyncAccessHandle, { flush } = prototype
    const channel = new BroadcastChannel('slow')
    channel.onmessage = () => {
      prototype.flush = function () {
        for (const until = Date.now() + 600; Date.now() < until; );
        flush.call(this)
      }
      channel.postMessage(0)
    }`
  writeFileSync(join(assets, 'slow.js'), slowDisk)
  const tab = await newTab(url)
  const options = { name: 'app', tabs: 'separate' } as const
  await visits(tab, options, `${url}assets/slow.js`)
  await tab.run(async () => {
    await db.put('large', 'x'.repeat(100_000))
    const channel = new BroadcastChannel('slow')
    channel.postMessage(0)
    await new Promise(resolve => (channel.onmessage = resolve))
  })
  await tab.reload()
  expect(await visits(tab, options)).toBe(2)
})
