/**
 * Builds the browser's worker as classic scripts: in two files, and as a whole.
 *
 * `store.js` runs alone, and `rooms.js` adds to it. A worker from `blob:` can import nothing, and
 * an app's bundler renames the files. So the store leaves its exports in a global array, from which
 * the rooms take them by position. The two may run in either order, or be joined into one text.
 * Functions of the store's modules that only rooms call go to `rooms.js`, too.
 */
import { createHash } from 'node:crypto'
import { resolve } from 'node:path'
import { build, type OutputChunk, type Plugin } from 'rolldown'
import { minifySync } from 'rolldown/utils'
import { forBrowsers, withNames } from './minified.ts'
import { partedByUse, type Statement, unlinked } from './unlinked.ts'

export interface WorkerScript {
  readonly text: string
  readonly chunk: OutputChunk
}

export type WorkerFiles = Readonly<Record<'store' | 'rooms', WorkerScript>>

/**
 * `src/index.ts` also names code of the page, which has dynamic imports. The worker calls none of
 * it, so the imported modules need not be read.
 */
const withoutDynamicImports: Plugin = {
  name: 'without-dynamic-imports',
  resolveDynamicImport: id => ({ id, external: true }),
}

const deflateModules: Readonly<Record<string, string>> = {
  '\0lazy-deflate': `
    export const lazyDeflate = (...given) => require('used-deflate').deflateSync(...given)
    export function LazyInflate(...given) { return new (require('used-deflate').Inflate)(...given) }
    export { lazyDeflate as deflateSync, LazyInflate as Inflate }`,
  // Requiring the package itself would keep all of its exports.
  '\0used-deflate': `export { deflateSync, Inflate } from 'fflate/browser'`,
}

/**
 * fflate computes its tables while it loads, which takes as long as all other modules together.
 * Only links need it, and the bundler runs a module that is required at the first call.
 */
const deflateOnDemand: Plugin = {
  name: 'deflate-on-demand',
  resolveId: {
    filter: { id: /^(fflate\/browser|used-deflate)$/ },
    handler(id, importer) {
      if (importer === '\0used-deflate') return this.resolve(id, import.meta.filename)
      return id === 'used-deflate' ? '\0used-deflate' : '\0lazy-deflate'
    },
  },
  load: { filter: { id: /^\0(lazy|used)-deflate$/ }, handler: id => deflateModules[id] },
}

/** An app's bundler cannot minify a string. */
function minified(script: string): string {
  const { code, errors } = minifySync('worker.js', `"use strict";${script}`, withNames)
  if (errors.length > 0) throw new Error(`the worker cannot be minified: ${errors[0]!.message}`)
  if (/(?<![.\w$])import\(["`]\./.test(code))
    throw new Error('the worker calls import(), but a worker from blob: cannot find the files of the package')
  return `${code}\n`
}

/** One chunk for each of these entries, in their order. */
async function bundled(...entries: string[]): Promise<OutputChunk[]> {
  const { output } = await build({
    input: entries.map(name => resolve(import.meta.dirname, `../platform/browser/worker/${name}.ts`)),
    platform: 'browser',
    preserveEntrySignatures: 'allow-extension',
    ...forBrowsers,
    plugins: [withoutDynamicImports, deflateOnDemand],
    write: false,
    output: { comments: { legal: true, annotation: true, jsdoc: false } },
  })
  if (output.length !== entries.length) throw new Error(`the worker has ${output.length} files`)
  return entries.map(name => output.find(file => file.fileName === `${name}.js`) as OutputChunk)
}

export async function buildWholeWorker(): Promise<WorkerScript> {
  const [chunk] = (await bundled('entry')) as [OutputChunk]
  return { text: minified(`(()=>{${unlinked(chunk.code).body}\n})()`), chunk }
}

const textOf = (statements: readonly Statement[]): string => statements.map(({ text }) => text).join('')

const otherBuild = 'store.js and rooms.js of HarmonyDB are of different builds; reload the page'

export async function buildWorkerFiles(): Promise<WorkerFiles> {
  const [first, second] = (await bundled('store-entry', 'entry')) as [OutputChunk, OutputChunk]
  const [store, rooms] = [unlinked(first.code), unlinked(second.code)]
  const build = `'${createHash('sha256').update(first.code).update(second.code).digest('base64url').slice(0, 12)}'`
  const { own, spare } = partedByUse(store.body)
  const moved = new Set(spare.flatMap(({ declares }) => declares))
  const imports = [...rooms.imports].map(([name, local]) => ({ name: store.exports.get(name)!, local }))
  const [kept, carried] = [
    imports.filter(({ name }) => !moved.has(name)),
    imports.filter(({ name }) => moved.has(name)),
  ]
  const forSpare = own.flatMap(({ declares }) => declares).filter(name => spare.some(({ uses }) => uses.has(name)))
  const storeText = `(()=>{${textOf(own)}
    self.harmonydbStore = [${build}, [${forSpare}], ${kept.map(({ name }) => name)}]
    self.harmonydbRooms?.()
  })()`
  // The parentheses make V8 compile the function with its file, and so keep it in the cache.
  const roomsText = `self.harmonydbRooms = (function () {
    const [harmonydbBuild, harmonydbForSpare, ${kept.map(({ local }) => local)}] = self.harmonydbStore
    if (harmonydbBuild !== ${build}) throw new Error('${otherBuild}')
    const [${carried.map(({ local }) => local)}] = (function ([${forSpare}]) {${textOf(spare)}
      return [${carried.map(({ name }) => name)}]
    })(harmonydbForSpare);
    ${rooms.body}
  })
  if (self.harmonydbStore) self.harmonydbRooms()`
  return { store: { text: minified(storeText), chunk: first }, rooms: { text: minified(roomsText), chunk: second } }
}

const inlined = /platform[\\/]browser[\\/]page[\\/]inlined-(store|rooms)\.ts$/

/** Puts each file as a string into the module by which the page loads it. */
export const inlinedWorker = (built: () => Promise<WorkerFiles>): Plugin => ({
  name: 'inlined-worker',
  load: {
    filter: { id: inlined },
    async handler(id) {
      const { text } = (await built())[inlined.exec(id)![1] as keyof WorkerFiles]
      // Without the comment, stack traces have a random `blob:` address.
      return `export const workerScript = ${JSON.stringify(`${text}//# sourceURL=harmonydb/worker.js`)}`
    },
  },
})
