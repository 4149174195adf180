/**
 * Builds the browser's worker as one classic script, and puts it as a string into the module that
 * the page imports (`platform/browser/page/inlined-worker.ts`).
 */
import { resolve } from 'node:path'
import { build, type OutputChunk, type Plugin } from 'rolldown'
import { minifySync } from 'rolldown/utils'
import { browserTarget, withNames } from './minified.ts'

export interface BuiltWorker {
  readonly source: string
  readonly chunk: OutputChunk
}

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

export async function buildWorker(): Promise<BuiltWorker> {
  const { output } = await build({
    input: resolve(import.meta.dirname, '../platform/browser/worker/entry.ts'),
    platform: 'browser',
    tsconfig: false,
    // Otherwise the name of each field is in the script twice.
    transform: {
      target: browserTarget,
      assumptions: { setPublicClassFields: true },
      typescript: { removeClassFieldsWithoutInitializer: true },
    },
    plugins: [withoutDynamicImports, deflateOnDemand],
    write: false,
    output: { comments: { legal: true, annotation: true, jsdoc: false } },
  })
  const [chunk] = output
  return { source: minified(`(()=>{${chunk.code}\n})()`), chunk }
}

export const inlinedWorker = (built: () => Promise<BuiltWorker>): Plugin => ({
  name: 'inlined-worker',
  load: {
    filter: { id: /platform[\\/]browser[\\/]page[\\/]inlined-worker\.ts$/ },
    // Without the comment, stack traces have a random `blob:` address.
    handler: async () =>
      `export const workerScript = ${JSON.stringify(`${(await built()).source}//# sourceURL=harmonydb/worker.js`)}`,
  },
})
