/** Bundles the app for each engine, minified and split, as it would be deployed. */
import { existsSync, readFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import type { SuiteOptions } from '../suite-options.ts'

/** The contents of files, by name. */
export type Files = Map<string, Uint8Array | string>

interface AppEngine {
  /** What must exist, and the command that makes it. */
  readonly needs: readonly [path: string, command: string]
  /** The sources of the entries, by name. `main` exports an `AppBundle`. */
  readonly entries: Readonly<Record<string, string>>
  readonly assets?: readonly string[]
}

const peersDir = (root: string): string => join(root, 'test/bench/browser-peers/node_modules')

function engineOf({ root, modulePath, otherModulePath = '' }: SuiteOptions, name: string): AppEngine {
  const install = 'npm ci --prefix test/bench/browser-peers'
  const source = (file: string): string => JSON.stringify(join(root, 'test/bench/app', file))
  if (name === 'dexie') {
    const main = `import Dexie, { liveQuery } from 'dexie'
      import { openDexieNotes } from ${source('dexie.ts')}
      export const start = () => openDexieNotes({ Dexie, liveQuery })`
    return { needs: [join(peersDir(root), 'dexie'), install], entries: { main } }
  }
  if (name === 'sqlite-wasm') {
    const wasm = join(peersDir(root), '@sqlite.org/sqlite-wasm/dist/sqlite3.wasm')
    const main = `import { openSqliteNotes } from ${source('sqlite.ts')}
      export const start = () => openSqliteNotes(new Worker(new URL('worker.js', import.meta.url), { type: 'module' }))`
    const worker = `import loadSqlite from '@sqlite.org/sqlite-wasm'
      import { serveSqlite } from ${source('sqlite-worker.ts')}
      serveSqlite(loadSqlite)`
    return { needs: [wasm, install], entries: { main, worker }, assets: [wasm] }
  }
  const build = name === 'harmonydb-other' ? otherModulePath : modulePath
  const hasAddress = name === 'harmonydb-url'
  const worker = hasAddress ? `new URL('worker.js', import.meta.url)` : 'undefined'
  const main = `import { collection, openDatabase } from ${JSON.stringify(build)}
    import { openHarmonyNotes } from ${source('harmonydb.ts')}
    export const start = options => openHarmonyNotes({ collection, openDatabase }, { ...options, worker: ${worker} })`
  return { needs: [build, 'npm run build'], entries: { main }, assets: hasAddress ? [join(build, '../worker.js')] : [] }
}

/** @returns The files of the site, or why the engine cannot be measured. */
export async function bundleApp(options: SuiteOptions, name: string): Promise<Files | string> {
  const { needs, entries, assets = [] } = engineOf(options, name)
  if (!existsSync(needs[0])) return `${needs[0]} does not exist; run ${needs[1]}`
  const { build } = await import('esbuild')
  const { root } = options
  const usual = { bundle: true, minify: true, format: 'esm', write: false, logLevel: 'error' } as const
  const files: Files = new Map(assets.map(path => [basename(path), readFileSync(path)]))
  for (const [entryNames, contents] of Object.entries(entries)) {
    const stdin = { contents, resolveDir: root }
    const where = { outdir: options.dir, nodePaths: [peersDir(root)] }
    const { outputFiles } = await build({ ...usual, ...where, stdin, entryNames, splitting: true })
    for (const file of outputFiles) files.set(basename(file.path), file.contents)
  }
  const { outputFiles } = await build({ ...usual, entryPoints: [join(root, 'test/bench/app/page.ts')] })
  return files.set(
    'app.html',
    `<!doctype html><title>App</title><script type="module">${outputFiles[0]!.text}</script>`,
  )
}
