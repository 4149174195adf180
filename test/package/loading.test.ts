/** What the built scripts do and need while they load. */
import { execFileSync } from 'node:child_process'
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { build } from 'esbuild'
import { expect, it } from 'vitest'
import { root } from './packing.ts'

const program = `
  const created = []
  globalThis.Error = class extends Error {
    constructor(message, options) {
      super(message, options)
      created.push(message)
    }
  }
  globalThis.self = new EventTarget()
  for (const script of process.argv.slice(1)) await import(script)
  process.stdout.write(JSON.stringify(created), () => process.exit())
`

// `src/base/shared-error.ts` says what it would cost.
it('no script creates an error while it loads', () => {
  const folder = join(root, 'dist/browser')
  const names = readdirSync(folder).filter(name => name.endsWith('.js'))
  expect(names).toContain('worker.js')
  const scripts = names.map(name => pathToFileURL(join(folder, name)).href)
  const created = execFileSync(process.execPath, ['--input-type=module', '-e', program, ...scripts], {
    encoding: 'utf8',
  })
  expect(JSON.parse(created)).toEqual([])
})

const textOf = (name: string): string => readFileSync(join(root, 'dist/browser', name), 'utf8')

// `scripts/minified.ts` says why.
it.each([[['worker.js']], [['store.js', 'rooms.js']]])('%j: only ASCII characters, and the legal comments', names => {
  const script = names.map(textOf).join('')
  expect(script.match(/\P{ASCII}.{0,40}/gu)).toBeNull()
  expect(script).toContain('/*! noble-ed25519 - MIT License')
  expect(script).toContain('/*! scure-base - MIT License')
})

it('the compile hint is the first line of store.js, and in no other file', () => {
  const hint = 'allFunctionsCalledOnLoad'
  expect(textOf('store.js').split('\n', 1)).toEqual([`//# ${hint}`])
  expect(readdirSync(join(root, 'dist/browser')).filter(name => textOf(name).includes(hint))).toEqual(['store.js'])
})

it.each([
  ['browser/index.js', []],
  ['browser/local.js', []],
  ['browser/worker.js', []],
  ['browser/store.js', []],
  ['browser/rooms.js', []],
  ['locks/index.js', []],
  ['devtools/index.js', []],
  ['devtools/production.js', []],
  ['devtools/inspect.js', []],
  ['cloudflare/index.js', []],
  ['bindings/react.js', ['react']],
  ['bindings/vue.js', ['vue']],
  ['level/index.js', ['abstract-level']],
])('dist/%s loads without a bundler: it imports by name only %j', async (entry, peers) => {
  const { metafile } = await build({
    absWorkingDir: root,
    entryPoints: [`dist/${entry}`],
    bundle: true,
    write: false,
    metafile: true,
    format: 'esm',
    packages: 'external',
    ignoreAnnotations: true,
  })
  const imports = Object.values(metafile.inputs).flatMap(input => input.imports)
  const named = imports.filter(({ external, path }) => external && path !== '<runtime>').map(({ path }) => path)
  expect([...new Set(named)]).toEqual(peers)
})

it('Node.js imports the package from a few files, which lack the server for guests', async () => {
  const entry = 'dist/node/index.js'
  const options = { bundle: true, write: false, metafile: true, format: 'esm', packages: 'external' } as const
  const { inputs } = (await build({ ...options, absWorkingDir: root, entryPoints: [entry], ignoreAnnotations: true }))
    .metafile
  const files = new Set([entry])
  for (const file of files)
    for (const { path, kind, external } of inputs[file]!.imports)
      if (kind === 'import-statement' && !external) files.add(path)
  expect(files.size).toBeLessThanOrEqual(6)
  const code = [...files].map(file => readFileSync(join(root, file), 'utf8')).join('')
  const has = (module: string): boolean => code.includes(`\n// ${module}\n`)
  expect([has('platform/node/open.ts'), has('src/hosting/sync/server/guest-host.ts')]).toEqual([true, false])
})
