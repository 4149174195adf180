/**
 * Keeps what Node loads to open a database in few files. Each costs time at every start, and so
 * does each import between two of them. As in `few-files.ts`, later parts get more imports, of
 * modules that are there by the time they are loaded.
 */
import { resolve } from 'node:path'
import type { Metafile, Plugin } from 'esbuild'
import { addImports } from './few-files.ts'

/** These modules, and all that they lead to by such imports. */
function reached({ inputs }: Metafile, from: readonly string[], kinds: RegExp): Set<string> {
  const found = new Set(from)
  for (const module of found)
    for (const { path, kind, external } of inputs[module]!.imports) if (!external && kinds.test(kind)) found.add(path)
  return found
}

/** For each part that is loaded later: the modules that all its importers have loaded before. */
function loadedBefore(plain: Metafile, entries: readonly string[]): Map<string, readonly string[]> {
  const before = new Map<string, readonly string[]>(entries.map(entry => [entry, []]))
  const pending = new Set(entries)
  for (const part of pending) {
    pending.delete(part)
    const own = reached(plain, [part], /statement/)
    const loaded = new Set([...before.get(part)!, ...own])
    for (const { path, kind, external } of [...own].flatMap(module => plain.inputs[module]!.imports)) {
      if (external || kind !== 'dynamic-import') continue
      const sure = (before.get(path) ?? [...loaded]).filter(module => loaded.has(module))
      if (sure.length !== before.get(path)?.length) pending.add(path)
      before.set(path, sure)
    }
  }
  return before
}

/** Each of these stays together with its static imports. */
const bases = ['src/index.ts', 'platform/node/open.ts', 'src/app/collections/layer.ts']

export const fewNodeFiles: Plugin = {
  name: 'few-node-files',
  async setup({ esbuild, initialOptions, onLoad }) {
    const options = { plugins: [], packages: 'external' as const, write: false, metafile: true as const }
    const { metafile } = await esbuild.build({ ...initialOptions, ...options })
    // The simulation runs in browsers, too.
    const portable = reached(metafile, ['platform/simulation/entry.ts'], /import/)
    const entries = Object.values(initialOptions.entryPoints!) as string[]
    const imports = new Map<string, readonly string[]>()
    for (const [part, before] of loadedBefore(metafile, entries)) {
      const more = bases
        .filter(base => before.includes(base) && (portable.has(base) || !portable.has(part)))
        .filter(base => !reached(metafile, [base], /statement/).has(part))
      imports.set(resolve(part), more)
    }
    addImports(onLoad, imports)
  },
}
