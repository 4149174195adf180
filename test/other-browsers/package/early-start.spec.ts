/** What a page of Vite loads before its first rows, and what its service worker stores. */
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { workerName } from '../../browser/vite-site.ts'
import type { Tab } from '../driver/tab.ts'
import { expect, test } from '../fixtures.ts'
import { serveApp, stopServers } from '../vite-app.ts'

/** Opens the database, and returns how often that was done. */
declare const visits: () => Promise<number>
declare const loadedToOpen: string[]
declare const workers: { started: number; ended: number }

test.afterEach(stopServers)

const appWith = (options: string): string => `import { collection, openDatabase } from 'harmonydb'
  const schema = { '~standard': { version: 1, vendor: 'app', validate: value => ({ value }) } }
  const usual = { name: 'app', collections: { visits: collection({ schema, key: 'id' }) }, offline: true }
  globalThis.visits = async () => {
    const db = await openDatabase(${options})
    globalThis.loadedToOpen = performance.getEntriesByType('resource').map(({ name }) => new URL(name).pathname)
    await db.draft.visits.insert({ id: crypto.randomUUID() }).committed
    return (await db.collections.visits.live().ready).length
  }`
const literal = (more = ''): string =>
  appWith(`{ name: 'app', collections: usual.collections, offline: true, ${more} }`)

function prepend(assets: string, html: string): void {
  const page = join(assets, '../index.html')
  writeFileSync(page, html + readFileSync(page))
}

const countWorkers = `<script>
  const workers = { started: 0, ended: 0 }
  Worker = class extends Worker {
    constructor(...given) { super(...given); workers.started++ }
    terminate() { super.terminate(); workers.ended++ }
  }
</script>`

const scriptsIn = (paths: Iterable<string>): string[] => [...paths].filter(path => path.endsWith('.js'))

/** It controls a page only after its installation. WebKit's `state` may lag behind. */
const untilControlled = (tab: Tab) =>
  expect.poll(() => tab.run(() => navigator.serviceWorker.controller !== null)).toBe(true)

async function goOffline(tab: Tab): Promise<void> {
  await untilControlled(tab)
  await stopServers()
  await tab.reload()
}

test('the page loads all for its call and starts the worker, before that call @everywhere', async ({ newTab }) => {
  const { url, assets, requested } = await serveApp({
    main: literal(),
    headers: { 'cache-control': 'max-age=60' },
  })
  prepend(assets, countWorkers)
  const tab = await newTab(url)
  await expect.poll(() => requested.size).toBeGreaterThan(0)
  expect(await tab.run(() => workers)).toEqual({ started: 1, ended: 0 })
  expect(await tab.run(() => visits())).toBe(1)
  expect(await tab.run(() => workers)).toEqual({ started: 1, ended: 0 })
  const html = readFileSync(join(assets, '../index.html'), 'utf8')
  const named = scriptsIn(html.split('"'))
  expect(named.filter(name => !workerName.test(name)).length).toBeLessThanOrEqual(13)
  expect(named).toEqual(expect.arrayContaining(scriptsIn(await tab.run(() => loadedToOpen))))

  const second = await newTab(url)
  await expect.poll(() => second.run(() => workers)).toEqual({ started: 1, ended: 1 })
  expect(await second.run(() => visits())).toBe(2)
  await tab.close()
  expect(await second.run(() => visits())).toBe(3)
})

test('a page that lists its policies of Trusted Types can start more workers @chromium', async ({ newTab }) => {
  const policy = "require-trusted-types-for 'script'; trusted-types harmonydb"
  const main = `${literal()}; globalThis.other = () => openDatabase('other').then(db => db.put('a', 1)).then(() => true)`
  const tab = await newTab((await serveApp({ main, headers: { 'content-security-policy': policy } })).url)
  expect(await tab.run(() => visits())).toBe(1)
  expect(await tab.run(() => (globalThis as unknown as { other(): boolean }).other())).toBe(true)
})

test('the page of a guest starts no worker @chromium', async () => {
  const { assets } = await serveApp({ main: literal("cluster: { host: '/db', room: 'home' }") })
  const html = readFileSync(join(assets, '../index.html'), 'utf8')
  expect([/guest-drafts/.test(html), /early-start/.test(html)]).toEqual([true, false])
})

test('the service worker downloads the core once, also if the page may not fetch it @everywhere', async ({
  newTab,
}) => {
  const { url, assets, all } = await serveApp({ main: literal(), serviceWorker: true })
  const tab = await newTab(url)
  await untilControlled(tab)
  const large = scriptsIn(all).filter(path => readFileSync(join(assets, '..', path.slice(5))).length > 400_000)
  expect(large).toEqual([expect.stringMatching(workerName), expect.stringMatching(workerName)])
  await goOffline(tab)
  expect(await tab.run(() => visits())).toBe(1)

  // Without `import()` in the worker and without `fetch`, only the string is left.
  const main = `const { fetch: usualFetch, Blob: UsualBlob } = globalThis
    globalThis.fetch = () => Promise.reject(new TypeError('refused'))
    globalThis.Blob = class extends UsualBlob {
      constructor(parts, ...rest) { super(/^Promise.all\\(.import/.test(parts?.[0]) ? ['postMessage(false)'] : parts, ...rest) }
    }
    ${literal('cluster: usual.cluster')}`
  const strict = await newTab((await serveApp({ main, serviceWorker: true })).url)
  await goOffline(strict)
  expect(await strict.run(() => visits())).toBe(1)
})

for (const [how, main] of Object.entries({
  'in the call': literal('worker: false'),
  'in options that the build cannot read': appWith('{ ...usual, ...JSON.parse(\'{ "worker": false }\') }'),
}))
  test(`worker: false starts without a network, ${how} @everywhere`, async ({ newTab }) => {
    const { url, assets } = await serveApp({ main, serviceWorker: true })
    expect(readFileSync(join(assets, '../index.html'), 'utf8')).not.toMatch(/early-start/)
    const tab = await newTab(url)
    await goOffline(tab)
    expect(await tab.run(() => visits())).toBe(1)
  })

const fromLocal = (main: string): string => main.replace("'harmonydb'", "'harmonydb/local'")

test('an app of harmonydb/local has no file of rooms, and starts its store early @everywhere', async ({ newTab }) => {
  const { url, assets } = await serveApp({ main: fromLocal(literal()), headers: { 'cache-control': 'max-age=60' } })
  expect(readdirSync(assets).filter(name => /rooms|guest-drafts|link-|open-core|nostr/.test(name))).toEqual([])
  prepend(assets, countWorkers)
  const tab = await newTab(url)
  await expect.poll(() => tab.run(() => workers)).toEqual({ started: 1, ended: 0 })
  expect(await tab.run(() => visits())).toBe(1)
  expect(await tab.run(() => workers)).toEqual({ started: 1, ended: 0 })
  const named = scriptsIn(readFileSync(join(assets, '../index.html'), 'utf8').split('"'))
  expect(named).toEqual(expect.arrayContaining(scriptsIn(await tab.run(() => loadedToOpen))))
})

test('a module of schemas that imports the main entry brings no rooms along @everywhere', async () => {
  const main = `${fromLocal(literal())}
    import { anyOf } from 'harmonydb'
    globalThis.anyOf = anyOf`
  const { assets } = await serveApp({ main })
  expect(readdirSync(assets).filter(name => /rooms/.test(name))).toEqual([])
})

test('an app of harmonydb/local stores only its store, and opens offline @everywhere', async ({ newTab }) => {
  const { url, assets, all } = await serveApp({ main: fromLocal(literal()), serviceWorker: true })
  const tab = await newTab(url)
  await untilControlled(tab)
  const large = scriptsIn(all).filter(path => readFileSync(join(assets, '..', path.slice(5))).length > 400_000)
  expect(large).toEqual([expect.stringMatching(/\/store-/)])
  await goOffline(tab)
  expect(await tab.run(() => visits())).toBe(1)
})

test('an app that imports both entries opens each offline @everywhere', async ({ newTab }) => {
  const main = `${fromLocal(literal())}
    import { collection as same, openDatabase as openPeer } from 'harmonydb'
    const { visits: ofStore } = globalThis
    globalThis.visits = async () => {
      const db = await openPeer('peer')
      await db.cluster.join({ room: 'room', secret: 'a secret for this test' })
      return same === collection && ofStore()
    }`
  const { url, assets, all } = await serveApp({ main, serviceWorker: true })
  const tab = await newTab(url)
  await untilControlled(tab)
  const large = scriptsIn(all).filter(path => readFileSync(join(assets, '..', path.slice(5))).length > 400_000)
  expect(large).toEqual([expect.stringMatching(workerName), expect.stringMatching(workerName)])
  await goOffline(tab)
  expect(await tab.run(() => visits())).toBe(1)
})
