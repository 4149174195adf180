/**
 * Builds what `npm pack` ships:
 *
 *   dist/node/index.js, cli.js   Node. Packages stay imports, and npm installs them.
 *   dist/node/local.js           `harmonydb/local`. It shares its modules with them.
 *   dist/node/host.js            `harmonydb/host`. So does this.
 *   dist/node/vite.js            `harmonydb/vite`. So does this.
 *   dist/simulation/index.js     `harmonydb/simulation`. So does this, but none that needs Node.
 *   dist/level/index.js          `harmonydb/level`.
 *   dist/locks/index.js          `harmonydb/locks`, with its packages bundled in.
 *   dist/cloudflare/index.js     `harmonydb/cloudflare`, with its packages bundled in.
 *   dist/bindings/               `harmonydb/react` and `harmonydb/vue`.
 *   dist/devtools/               `harmonydb/devtools`, its empty form for production, and the page
 *                                of `harmonydb inspect`.
 *   dist/browser/index.js        The page's part, with dynamic imports. Packages are bundled in, so
 *                                that it works from any server, bundler and import map.
 *   dist/browser/local.js        `harmonydb/local`. It shares the store's files with that.
 *   dist/browser/early-start.js  The script by which `harmonydb/vite` starts the worker early.
 *   dist/browser/store.js        The worker of `harmonydb/local`, which `harmonydb/vite` emits.
 *   dist/browser/rooms.js        What the main entry's worker adds to it.
 *   dist/browser/worker.js       `harmonydb/worker`: one self-contained module.
 *
 * `dist/node/types.d.ts` has the declarations that the entries share.
 *
 * `worker: 'auto'` and Node's reader and writer threads start from a string. Plugins replace the
 * modules that create that string in development by ones that contain the bundle (see their
 * headers).
 *
 * There are no source maps. Every file keeps the names of functions and classes instead.
 */
import { execFileSync } from 'node:child_process'
import { mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { relative, sep } from 'node:path'
import { build, type OutputChunk, type Plugin } from 'rolldown'
import { defineConfig, type UserConfig } from 'tsdown'
import manifest from './package.json' with { type: 'json' }
import { buildWholeWorker, buildWorkerFiles, inlinedWorker } from './scripts/inline-worker.ts'
import { browserTarget, forBrowsers, importsForBundlers, withNames } from './scripts/minified.ts'
import { rawFiles } from './scripts/raw-files.ts'
import { declarationSplitting, nodeSplitting, pageSplitting } from './scripts/splitting.ts'

const nodeTarget = 'node26'
const comments = { legal: true, annotation: true, jsdoc: false }
const inputOptions = { preserveEntrySignatures: 'allow-extension' } as const
const outputOptions = { comments, hashCharacters: 'base36' } as const

/** Notes which modules are in which built file, for `test/package/built-files.ts`. */
function noteFiles(name: string, chunks: readonly OutputChunk[]): void {
  const pathOf = (id: string): string => relative('.', id.replace('\0', '')).replaceAll(sep, '/')
  const files = chunks.map(({ fileName, imports, dynamicImports, modules }) => {
    const bytes = Object.entries(modules).map(([id, { renderedLength }]) => [pathOf(id), renderedLength])
    return [fileName, { imports, dynamicImports, modules: Object.fromEntries(bytes) }]
  })
  mkdirSync('.tsbuild/files', { recursive: true })
  writeFileSync(`.tsbuild/files/${name}.json`, JSON.stringify(Object.fromEntries(files)))
}

const workers = Promise.all([buildWorkerFiles(), buildWholeWorker()])

/**
 * Chromium caches only the functions that it has compiled together with their module, and this line
 * makes it compile all. A string has no cache, and most code of rooms is not needed at a start. So
 * anywhere else the line would only cost time.
 */
const compileHint = '//# allFunctionsCalledOnLoad\n'

/** The worker's scripts as files, each marked as a module. */
const workerFiles: Plugin = {
  name: 'worker-files',
  async generateBundle(_, bundle) {
    const [{ store, rooms }, whole] = await workers
    const texts = {
      'store.js': compileHint + store.text,
      'rooms.js': rooms.text,
      'worker.js': whole.text,
      'worker.d.ts': '',
    }
    for (const [fileName, text] of Object.entries(texts))
      this.emitFile({ type: 'asset', fileName, source: `${text}export {}\n` })
    const chunks = Object.values(bundle).filter(file => file.type === 'chunk')
    noteFiles('page', chunks)
    noteFiles('worker', [store.chunk, rooms.chunk])
  },
}

const poolThreadSource: Plugin = {
  name: 'pool-thread-source',
  load: {
    filter: { id: /platform[\\/]node[\\/]pool-thread-source\.ts$/ },
    async handler() {
      const { output } = await build({
        input: 'platform/node/pool-thread.ts',
        platform: 'node',
        write: false,
        output: { format: 'cjs', strict: true, codeSplitting: false, minify: withNames },
      })
      return `export const poolThreadSource = async () => ${JSON.stringify(output[0].code)}`
    },
  },
}

/** Lets a bundler drop the package `diff` from an app without `useField`. */
const pureDiff: Plugin = {
  name: 'pure-diff',
  renderChunk: code => code.replace('new ArrayDiff()', '/* @__PURE__ */ $&'),
}

const everywhere = {
  tsconfig: 'tsconfig.base.json',
  dts: false,
  clean: false,
  report: false,
  logLevel: 'warn',
  outExtensions: () => ({ js: '.js', dts: '.d.ts' }),
  checks: { bundlerTimings: false, ineffectiveDynamicImport: false },
  inputOptions,
  outputOptions,
} satisfies UserConfig

/** These bring their packages along, except for the app's own, such as React. */
const selfContained = {
  ...everywhere,
  platform: 'neutral',
  target: browserTarget,
  deps: {
    alwaysBundle: Object.keys(manifest.dependencies).map(name => new RegExp(`^${name}(/|$)`)),
    onlyBundle: false,
  },
} satisfies UserConfig

const scripts: UserConfig[] = [
  {
    ...everywhere,
    entry: {
      'node/index': 'platform/node/entry.ts',
      'node/local': 'platform/node/local-entry.ts',
      'node/host': 'platform/node/hosting/entry.ts',
      'node/vite': 'integrations/vite/entry.ts',
      'node/cli': 'tools/cli/main.ts',
      'simulation/index': 'platform/simulation/entry.ts',
    },
    platform: 'node',
    target: nodeTarget,
    deps: { neverBundle: true },
    define: { 'process.env.HARMONYDB_VERSION': JSON.stringify(manifest.version) },
    plugins: [poolThreadSource],
    // Lines stay, too, for stack traces. So does the comment that names each module.
    minify: {
      mangle: { ...withNames.mangle, toplevel: false },
      compress: { ...withNames.compress, target: nodeTarget, joinVars: false, sequences: false, unused: false },
      codegen: { removeWhitespace: false },
    },
    outputOptions: {
      ...outputOptions,
      codeSplitting: nodeSplitting,
      chunkFileNames: 'node/[name]-[hash].js',
      keepNames: true,
    },
  },
  {
    ...selfContained,
    entry: { index: 'platform/browser/page/entry.ts', local: 'platform/browser/page/local-entry.ts' },
    outDir: 'dist/browser',
    platform: 'browser',
    minify: withNames,
    inputOptions: { ...inputOptions, ...forBrowsers },
    plugins: [inlinedWorker(async () => (await workers)[0]), importsForBundlers, workerFiles],
    outputOptions: {
      ...outputOptions,
      comments: { ...comments, annotation: false },
      codeSplitting: pageSplitting,
      minifyInternalExports: true,
    },
  },
  {
    ...selfContained,
    entry: { 'browser/early-start': 'platform/browser/page/early-start.ts' },
    format: 'iife',
    minify: true,
    outputOptions: { entryFileNames: '[name].js', strict: true },
  },
  { ...selfContained, entry: { 'level/index': 'integrations/level/entry.ts' } },
  { ...selfContained, entry: { 'locks/index': 'integrations/locks/entry.ts' } },
  { ...selfContained, entry: { 'cloudflare/index': 'platform/cloudflare/entry.ts' }, minify: withNames },
  {
    ...selfContained,
    entry: { react: 'integrations/bindings/react.ts', vue: 'integrations/bindings/vue.ts' },
    outDir: 'dist/bindings',
    inputOptions: { treeshake: forBrowsers.treeshake },
    plugins: [pureDiff],
  },
  // Each is one file.
  ...Object.entries({ index: 'entry', production: 'production', inspect: 'inspect-page' }).map(([name, source]) => ({
    ...selfContained,
    entry: { [`devtools/${name}`]: `integrations/devtools/${source}.ts` },
    outputOptions: { comments, codeSplitting: false },
    minify: withNames,
    plugins: [rawFiles],
  })),
]

/** For each project: its built entries that have declarations, and their modules in it. */
const declared: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  'platform/node': { 'node/index': 'entry', 'node/local': 'local-entry', 'node/host': 'hosting/entry' },
  'platform/browser/page': { 'browser/index': 'entry', 'browser/local': 'local-entry' },
  'platform/simulation': { 'simulation/index': 'entry' },
  'platform/cloudflare': { 'cloudflare/index': 'entry' },
  'integrations/vite': { 'node/vite': 'entry' },
  'integrations/level': { 'level/index': 'entry' },
  'integrations/locks': { 'locks/index': 'entry' },
  'integrations/bindings': { 'bindings/react': 'react', 'bindings/vue': 'vue' },
  'integrations/devtools': { 'devtools/index': 'entry' },
}

/** The native compiler writes the declarations, and they are only joined here. */
function declarations(): UserConfig[] {
  const compiler = 'node_modules/typescript-native/bin/tsc'
  execFileSync(process.execPath, [compiler, '-b', ...Object.keys(declared)], { stdio: 'inherit' })
  const entries = Object.entries(declared).flatMap(([project, modules]) =>
    Object.entries(modules).map(([name, module]) => [name, `./.tsbuild/${project}/${module}.d.ts`]),
  )
  const joined = {
    ...everywhere,
    dts: { dtsOnly: true, generator: 'oxc' },
    // For projects whose `lib` lacks AsyncDisposable.
    banner: '/// <reference lib="esnext.disposable" />',
  } satisfies UserConfig
  // Cloudflare's entry has no database, and so needs none of the shared types.
  const { 'cloudflare/index': cloudflare, ...sharing } = Object.fromEntries(entries)
  return [
    {
      ...joined,
      entry: sharing,
      outputOptions: { codeSplitting: declarationSplitting, chunkFileNames: 'node/[name].ts' },
    },
    { ...joined, entry: { 'cloudflare/index': cloudflare }, outputOptions: {} },
  ]
}

for (const folder of manifest.files.filter(path => path.startsWith('dist/')))
  rmSync(folder, { recursive: true, force: true })

export default defineConfig([...scripts, ...(process.argv.includes('--no-dts') ? [] : declarations())])
