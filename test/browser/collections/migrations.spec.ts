/**
 * A phone edits offline in release 1, skips release 2, and opens release 3. Vite has built its
 * pages for ES2017, and minified them.
 */
import { existsSync, readFileSync } from 'node:fs'
import http from 'node:http'
import type { Socket } from 'node:net'
import { join, resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { expect, type Page, test } from '@playwright/test'
import { build } from 'vite'
import type * as Harmony from '../../../platform/node/entry.ts'
import type * as Hosting from '../../../platform/node/hosting/entry.ts'
import { listen } from '../../../platform/node/listener.ts'
import type { Rules } from '../../../src/hosting/sync/rules/rules.ts'
import { putFiles } from '../../released/fixture.ts'
import { withAnyArgs } from '../../support/open-rules.ts'
import { secret } from '../../support/room-secret.ts'
import { install } from '../vite-site.ts'
import { releaseOf } from './migrations-app.ts'

const built = <T>(file: string): Promise<T> => import(pathToFileURL(resolve('dist/node', file)).href)

/** Returns the folder of its pages. */
async function buildRelease(number: 1 | 3): Promise<string> {
  const root = join(test.info().project.outputDir, `migrations-${test.info().workerIndex}-${number}`)
  const main = `import * as harmony from 'harmonydb'
    import { releaseOf } from ${JSON.stringify(resolve('test/browser/collections/migrations-app.ts'))}
    Object.assign(globalThis, harmony, { errors: [] })
    globalThis.opening = harmony.openDatabase({
      ...releaseOf(harmony, ${number}),
      name: 'trips',
      offline: true,
      cluster: { host: '/db', room: 'trips', token: location.search.slice(1) },
      onEvent: event => event.type === 'error' && errors.push(event.error.message),
    })`
  putFiles(root, {
    'package.json': Buffer.from('{}'),
    'index.html': Buffer.from('<link rel="icon" href="data:,"><script type="module" src="/main.js"></script>'),
    'main.js': Buffer.from(main),
  })
  const { harmonydb } = await install(join(root, 'node_modules/harmonydb'))
  await build({
    ...{ root, configFile: false, logLevel: 'error', plugins: [harmonydb()] },
    build: { target: 'es2017', minify: true, reportCompressedSize: false },
  })
  return join(root, 'dist')
}

let builds: Record<1 | 3, string>

test.beforeAll(async () => {
  builds = { 1: await buildRelease(1), 3: await buildRelease(3) }
})

/** One server has the pages and the host. */
async function startSite(access: 'member' | 'guest') {
  const harmony = await built<typeof Harmony>('index.js')
  const { createHost } = await built<typeof Hosting>('host.js')
  const sockets = new Set<Socket>()
  let pages = builds[1]
  const server = http.createServer(({ url = '' }, response) => {
    const file = join(pages, url.startsWith('/assets/') ? url : 'index.html')
    if (!existsSync(file)) return void response.writeHead(404).end()
    const type = file.endsWith('.js') ? 'text/javascript' : 'text/html'
    response.writeHead(200, { 'content-type': type, 'cache-control': 'no-store' }).end(readFileSync(file))
  })
  server.on('connection', socket => sockets.add(socket))
  const { local, close } = await listen(server, '127.0.0.1', 0, 'port')
  const url = `http://${local}`

  let stopHost = async (): Promise<void> => {}
  async function deploy(number: 1 | 2 | 3): Promise<void> {
    await stopHost()
    const { collections, mutators } = releaseOf(harmony, number)
    const anyone = (collection: string) => ({ collection, allow: () => true })
    const rules = {
      ...{ version: number, strict: true, collections, calls: withAnyArgs(mutators) },
      authenticate: async (sub: string) => ({ sub, expiresMs: Date.now() + 3_600_000 }),
      create: () => true,
      access: () => access,
      read: () => [{ trips: true, settings: true }],
      write: { trips: anyone('trips'), settings: anyone('settings') },
    } as Rules
    const host = await createHost({ dir: test.info().outputPath('host'), key: secret, rules })
    if (number === 1) await host.rooms.create('trips')
    const detach = host.attach(server, { path: '/db' })
    stopHost = () => host.close().then(detach)
    if (number !== 2) pages = builds[number]
  }

  async function asBob(number: 1 | 2, work: (collections: Record<string, Writes>) => Promise<unknown>): Promise<void> {
    const db = await harmony.openDatabase({
      name: 'trips',
      storage: { dir: test.info().outputPath('bob') },
      collections: releaseOf(harmony, number).collections,
      cluster: { host: `${url}/db`, room: 'trips', token: 'bob' },
    })
    await work(db.collections as never).finally(() => db.close())
  }

  function cut(): void {
    for (const socket of sockets) socket.destroy()
  }
  const stop = () => stopHost().then(close).then(cut)
  return { harmony, url, deploy, asBob, cut, stop }
}

interface Writes {
  put(document: object): Promise<unknown>
  update(id: string, change: object): Promise<unknown>
}

const inPage = (page: Page, run: string): Promise<unknown> => page.evaluate(`opening.then(async db => ${run})`)

const offlineEdits = [
  `db.draft.trips.update('t', { title: 'Lisbon' })`,
  `db.draft.trips.update('t', { price: 12.5 })`,
  `db.draft.trips.update('t', { stops: arrayUnion({ label: 'Belém' }) })`,
  `db.draft.trips.update('t', { packing: patch({ hat: patch({ label: 'Sun hat' }) }) })`,
  `db.draft.trips.update('t', { likes: increment(1) })`,
  `db.draft.settings.upsert('ours', { colour: 'red' })`,
  `db.draft.trips.insert({ id: 'u', title: 'Porto', price: 3, stops: [{ label: 'Foz' }], packing: {} })`,
  `db.mutate.tick({ item: 'map' })`,
  // No step can carry these two.
  `db.draft.trips.update('t', { note: 'With the ferry', price: increment(5) })`,
  `db.mutate.retitle({ title: 'Lisbon in May' })`,
]

for (const access of ['member', 'guest'] as const)
  test(`the offline edits of a ${access} skip a release, and arrive in its new names and units`, async ({
    browser,
    context,
    page,
  }) => {
    const site = await startSite(access)
    const { arrayUnion, increment, patch } = site.harmony
    const uncaught: Error[] = []
    context.on('weberror', error => uncaught.push(error.error()))
    try {
      await site.deploy(1)
      const packing = { hat: { label: 'Hat' }, map: { label: 'Map' } }
      await site.asBob(1, ({ trips }) =>
        trips!.put({ id: 't', title: 'Trip', price: 10, stops: [{ label: 'Alfama' }], packing }),
      )
      await page.goto(`${site.url}/?ada`)
      await inPage(page, `{ const trips = db.collections.trips.live(); trips.subscribe(() => {}); await trips.ready }`)

      // Chromium's switch leaves open sockets alone.
      await context.setOffline(true)
      site.cut()
      await expect.poll(() => inPage(page, 'db.cluster.status().health')).toBe('no-quorum')
      for (const edit of offlineEdits) await inPage(page, `{ await ${edit}.kept }`)
      expect(await inPage(page, 'db.drafts.current.length')).toBe(offlineEdits.length)
      await page.close()

      await site.deploy(2)
      await site.asBob(2, async ({ trips, settings }) => {
        await trips!.update('t', {
          stars: increment(2),
          stops: arrayUnion({ text: 'Sintra' }),
          packing: patch({ hat: patch({ done: true }), pen: { text: 'Pen' } }),
        })
        await settings!.put({ id: 'ours', zoom: 2 })
      })
      await site.deploy(3)

      await context.setOffline(false)
      const phone = await context.newPage()
      await phone.goto(`${site.url}/?ada`)
      const drafts = '(await db.drafts.ready).map(({ state, code, args }) => [state, code, JSON.stringify(args)])'
      await expect
        .poll(() => inPage(phone, drafts))
        .toEqual([
          ['refused', 'VALIDATION', expect.stringContaining('With the ferry')],
          ['refused', 'VALIDATION', '{"title":"Lisbon in May"}'],
        ])

      const laptop = await browser.newPage()
      await laptop.goto(`${site.url}/?cy`)
      for (const device of [laptop, phone]) {
        const all = (name: string) => inPage(device, `db.collections.${name}.find({}, { consistency: 'linearizable' })`)
        expect(await all('trips')).toEqual([
          {
            ...{ id: 't', name: 'Lisbon', cents: 1250, stars: 3, note: '' },
            stops: [{ text: 'Alfama' }, { text: 'Sintra' }, { text: 'Belém' }],
            packing: {
              hat: { text: 'Sun hat', done: true },
              map: { text: 'Map', done: true },
              pen: { text: 'Pen', done: false },
            },
          },
          { id: 'u', name: 'Porto', cents: 300, stars: 0, note: '', stops: [{ text: 'Foz' }], packing: {} },
        ])
        expect(await all('settings')).toEqual([{ id: 'ours', color: 'red', zoom: 2 }])
      }
      expect(await laptop.evaluate('errors')).toEqual([])
      await laptop.close()

      expect(uncaught).toEqual([])
    } finally {
      await site.stop()
    }
  })
