/**
 * Builds the browser's worker as one classic script, and puts it as a string into the module that
 * the page imports (`platform/browser/page/inlined-worker.ts`).
 */
import { build, type Metafile, type Plugin } from 'esbuild'
import { minifySync, parseSync } from 'vite'

export const browserTarget = 'es2022'

export interface BuiltWorker {
  readonly source: string
  readonly metafile: Metafile
}

/**
 * `src/index.ts` also names code of the page, which has dynamic imports. The worker calls none of
 * it, but esbuild would bundle the imported modules all the same.
 */
const withoutDynamicImports: Plugin = {
  name: 'without-dynamic-imports',
  setup({ onResolve }) {
    onResolve({ filter: /^\./ }, ({ path, kind }) => (kind === 'dynamic-import' ? { path, external: true } : undefined))
  },
}

/**
 * fflate computes its tables while it loads, which takes as long as all other modules together.
 * Only links need it, and esbuild runs a module that is required at the first call.
 */
const deflateOnDemand: Plugin = {
  name: 'deflate-on-demand',
  setup({ onResolve, onLoad }) {
    const namespace = 'deflate'
    const modules: Record<string, string> = {
      'fflate/browser': `
        const lazyDeflate = (...given) => require('used').deflateSync(...given)
        function LazyInflate(...given) { return new (require('used').Inflate)(...given) }
        export { lazyDeflate as deflateSync, LazyInflate as Inflate }`,
      // Requiring the package itself would keep all of its exports.
      used: `export { deflateSync, Inflate } from 'fflate/browser'`,
    }
    onResolve({ filter: /^fflate\/browser$/, namespace: 'file' }, ({ path }) => ({ path, namespace }))
    onResolve({ filter: /^used$/, namespace }, ({ path }) => ({ path, namespace }))
    onLoad({ filter: /./, namespace }, ({ path }) => ({ contents: modules[path]!, resolveDir: process.cwd() }))
  },
}

/**
 * esbuild declares a module's constants with `var`, and the minifier inlines no `var`. So numbers
 * and strings get `let`, which saves 1 %. The rest keeps `var`, whose reads need no check.
 */
function withInlinableConstants(bundle: string): string {
  let [result, copied] = ['', 0]
  for (const statement of parseSync('worker.js', bundle).program.body) {
    if (statement.type !== 'VariableDeclaration') continue
    result += bundle.slice(copied, statement.start)
    for (const { init, start, end } of statement.declarations) {
      const isInlinable = init?.type === 'Literal' || init?.type === 'BinaryExpression'
      result += `${isInlinable ? 'let' : statement.kind} ${bundle.slice(start, end)};`
    }
    copied = statement.end
  }
  return result + bundle.slice(copied)
}

/**
 * An app's bundler cannot minify a string. The output of Vite's minifier is 3 % smaller after gzip
 * than that of esbuild. Functions and classes keep their names for stack traces, which costs 4 %.
 *
 * One character beyond Latin-1 makes a browser keep the whole script with two bytes for each. The
 * minifier escapes none in tagged templates and legal comments, so a test checks the result.
 */
function minified(script: string): string {
  const keepNames = { function: true, class: true }
  const { code, errors } = minifySync('worker.js', script, {
    mangle: { keepNames },
    compress: { target: browserTarget, keepNames },
    codegen: { legalComments: 'inline', asciiOnly: true },
  })
  if (errors.length > 0) throw new Error(`the worker cannot be minified: ${errors[0]!.message}`)
  return code
}

async function buildWorker(): Promise<BuiltWorker> {
  const { outputFiles, metafile } = await build({
    entryPoints: ['platform/browser/worker/entry.ts'],
    bundle: true,
    write: false,
    minifySyntax: true,
    format: 'esm',
    platform: 'browser',
    target: browserTarget,
    legalComments: 'inline',
    metafile: true,
    // Otherwise the name of each field is in the script twice.
    tsconfigRaw: { compilerOptions: { alwaysStrict: true, useDefineForClassFields: false } },
    plugins: [withoutDynamicImports, deflateOnDemand],
  })
  const script = `"use strict";(()=>{${withInlinableConstants(outputFiles[0]!.text)}})()`
  if (/(?<![.\w$])import\("/.test(script))
    throw new Error('the worker calls import(), but a worker from blob: cannot find the files of the package')
  return { source: `${minified(script)}\n`, metafile }
}

export const inlinedWorker = (onBuilt: (worker: BuiltWorker) => void = () => {}): Plugin => ({
  name: 'inlined-worker',
  setup({ onLoad }) {
    onLoad({ filter: /platform[\\/]browser[\\/]page[\\/]inlined-worker\.ts$/ }, async () => {
      const { source, metafile } = await buildWorker()
      onBuilt({ source, metafile })
      // Otherwise stack traces have a random `blob:` address.
      const named = `${source}//# sourceURL=harmonydb/worker.js`
      const contents = `export const workerScript = ${JSON.stringify(named)}`
      return { contents, loader: 'js', watchFiles: Object.keys(metafile.inputs) }
    })
  },
})
