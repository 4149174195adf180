/** A list like that of the tutorial for each engine, built by Vite. Every page loads zod. */
import { cpSync, existsSync, mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import type * as plugin from '../../../integrations/vite/entry.ts'
import type { Files } from '../app/bundles.ts'
import type { SuiteOptions } from '../suite-options.ts'

export const shownRows = 50

/** A host's `member` has the service worker, too. Other engines than HarmonyDB are only `plain`. */
export type SetUp = 'plain' | 'local' | 'service-worker' | 'member'

export const hasServiceWorker = (setUp: SetUp): boolean => setUp === 'service-worker' || setUp === 'member'

export const membership = { host: '/db', room: 'list', token: 'ann' }

/** What the script of each page defines. */
export interface StartPage {
  readonly shown: Promise<{ readonly rows: number; readonly ms: number }>
  /** Stores 1,000 more items. */
  fill(from: number): Promise<unknown>
}

const page = `<!doctype html><title>List</title><link rel="icon" href="data:,">
  <script>window.shown = new Promise(resolve => { window.show = rows => resolve({ rows, ms: performance.now() }) })</script>
  <script type="module" src="/main.js"></script>`

const common = `import { z } from 'zod'
  const schema = z.object({ id: z.number(), name: z.string() })
  const itemsFrom = from => Array.from({ length: 1000 }, (_, n) => schema.parse({ id: from + n, name: 'no. ' + n }))
`

const inWorker = `const worker = new Worker(new URL('./worker.js', import.meta.url), { type: 'module' })
  const ask = items => new Promise(resolve => {
    worker.onmessage = ({ data }) => resolve(data)
    worker.postMessage(items)
  })
  window.fill = from => ask(itemsFrom(from))
  show((await ask([])).length)`

const floorWorker = `navigator.locks.request('rows', async () => {
  const handle = await (await navigator.storage.getDirectory()).getFileHandle('rows', { create: true })
  const [file, rows] = [await handle.createSyncAccessHandle(), new Uint8Array(${shownRows})]
  const count = file.read(rows)
  if (count === 0) file.write(rows)
  file.close()
  postMessage(count)
})`

const sources: Readonly<Record<string, { readonly needs?: string; readonly main: string; readonly worker?: string }>> =
  {
    harmonydb: {
      main: `import { collection, openDatabase } from 'harmonydb'
      const items = collection({ schema, key: 'id', indexes: { byName: ['name'] } })
      const db = await openDatabase({ name: 'list', collections: { items }, offline: true, ...MORE_OPTIONS })
      window.fill = async from => void (await db.collections.items.insertMany(itemsFrom(from)))
      show((await db.collections.items.live({ orderBy: 'name', limit: ${shownRows} }).ready).length)`,
    },
    floor: {
      main: `window.fill = async from => void itemsFrom(from)
      new Worker(URL.createObjectURL(new Blob([${JSON.stringify(floorWorker)}]))).onmessage = ({ data }) => show(data)`,
    },
    'sqlite-wasm': {
      needs: '@sqlite.org/sqlite-wasm',
      main: inWorker,
      // After a reload, the previous page's worker may still have the files. The lock ends with it.
      worker: `import load from '@sqlite.org/sqlite-wasm'
      const locked = new Promise(resolve => navigator.locks.request('list', () => new Promise(() => resolve())))
      const opening = Promise.all([load(), locked]).then(async ([sqlite]) => {
        const db = new (await sqlite.installOpfsSAHPoolVfs({})).OpfsSAHPoolDb('/list')
        return db.exec(\`PRAGMA locking_mode = EXCLUSIVE; PRAGMA synchronous = FULL; PRAGMA journal_mode = WAL;
          CREATE TABLE IF NOT EXISTS items (id INTEGER PRIMARY KEY, name TEXT);
          CREATE INDEX IF NOT EXISTS byName ON items (name)\`)
      })
      onmessage = async ({ data }) => {
        const db = await opening
        const insert = ({ id, name }) => db.exec('INSERT INTO items VALUES (?, ?)', { bind: [id, name] })
        if (data.length > 0) db.transaction(() => data.forEach(insert))
        postMessage(db.selectObjects('SELECT * FROM items ORDER BY name LIMIT ${shownRows}'))
      }`,
    },
    dexie: {
      needs: 'dexie',
      main: `import Dexie from 'dexie'
      const db = new Dexie('list')
      db.version(1).stores({ items: 'id,name' })
      window.fill = from => db.items.bulkAdd(itemsFrom(from))
      show((await db.items.orderBy('name').limit(${shownRows}).toArray()).length)`,
    },
  }

export const startEngineNames: readonly string[] = Object.keys(sources)

/** The `dist` folder of one of HarmonyDB's engines. */
export const distOf = (options: SuiteOptions, engine: string): string =>
  join(engine === 'harmonydb' ? options.modulePath : options.otherModulePath!, '../..')

/** @returns The files of the site, or why the engine cannot be measured. */
export async function buildApp(options: SuiteOptions, engine: string, setUp: SetUp): Promise<Files | string> {
  const { needs, main, worker = '' } = sources[engine] ?? sources['harmonydb']!
  const root = join(options.dir, `${engine}-${setUp}`)
  const install = (from: string, name: string) => cpSync(from, join(root, 'node_modules', name), { recursive: true })
  mkdirSync(root, { recursive: true })
  // The plugin reads the options in the call's text, so they are written out.
  const script =
    common +
    main
      .replace("'harmonydb'", setUp === 'local' ? "'harmonydb/local'" : '$&')
      .replace('...MORE_OPTIONS', setUp === 'member' ? `cluster: ${JSON.stringify(membership)}` : '')
  const written = { 'package.json': '{}', 'app.html': page, 'main.js': script, 'worker.js': worker }
  for (const [name, text] of Object.entries(written)) writeFileSync(join(root, name), text)
  if (needs !== undefined) {
    const installed = join(options.root, 'test/bench/browser-peers/node_modules', needs)
    if (!existsSync(installed)) return 'it is not installed: npm ci --prefix test/bench/browser-peers'
    install(installed, needs)
  }
  const plugins = []
  if (engine.startsWith('harmonydb')) {
    const dist = distOf(options, engine)
    if (setUp === 'local' && !existsSync(join(dist, 'browser/local.js'))) return 'it has no harmonydb/local'
    install(join(options.root, 'package.json'), 'harmonydb/package.json')
    for (const part of ['node', 'browser']) install(join(dist, part), `harmonydb/dist/${part}`)
    const address = pathToFileURL(join(root, 'node_modules/harmonydb/dist/node/vite.js'))
    plugins.push(((await import(address.href)) as typeof plugin).harmonydb({ serviceWorker: hasServiceWorker(setUp) }))
  }
  const { build } = await import('vite')
  const [resolve, input] = [{ alias: { zod: join(options.root, 'node_modules/zod') } }, join(root, 'app.html')]
  await build({ root, plugins, resolve, configFile: false, logLevel: 'error', build: { rollupOptions: { input } } })
  const built = join(root, 'dist')
  const names = readdirSync(built, { recursive: true, encoding: 'utf8' })
  return new Map(
    names.filter(one => statSync(join(built, one)).isFile()).map(one => [one, readFileSync(join(built, one))]),
  )
}
