/**
 * What each step makes a browser load, from the build's own list of files and modules, which
 * `tsdown.config.ts` notes.
 */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { gzipSync } from 'node:zlib'
import { root } from './packing.ts'

interface BuiltFile {
  readonly imports: readonly string[]
  readonly dynamicImports: readonly string[]
  readonly modules: Part['modules']
}

export interface Part {
  readonly gzipKiB: number
  /** Bytes by module, counted before they are minified. */
  readonly modules: Readonly<Record<string, number>>
}

const files = (build: 'page' | 'worker' = 'page'): Readonly<Record<string, BuiltFile>> =>
  JSON.parse(readFileSync(join(root, `.tsbuild/files/${build}.json`), 'utf8'))

/** What the browser's files import from elsewhere. */
export const foreignImports = (): readonly string[] =>
  [files(), files('worker')].flatMap(built =>
    Object.values(built)
      .flatMap(({ imports, dynamicImports }) => [...imports, ...dynamicImports])
      .filter(name => !(name in built)),
  )

/** The files that `import()` of this module loads. */
export function filesOf(module: string): ReadonlySet<string> {
  const all = files()
  const start = Object.keys(all).find(name => module in all[name]!.modules)
  if (start === undefined) throw new Error(`no built file has ${module}: npm run build first`)
  const found = new Set([start])
  for (const name of found) for (const imported of all[name]!.imports) found.add(imported)
  return found
}

/** These files of the worker, which the build puts into modules as strings. */
export const workerPart = (...parts: ('store' | 'rooms')[]): Part => ({
  ...sizeOf(new Set(parts.flatMap(part => [...filesOf(`platform/browser/page/inlined-${part}.ts`)]))),
  modules: modulesOf(parts.map(part => files('worker')[part === 'store' ? 'store-entry.js' : 'entry.js']!)),
})

const modulesOf = (built: readonly BuiltFile[]): Part['modules'] =>
  Object.fromEntries(built.flatMap(({ modules }) => Object.entries(modules)).filter(([, bytes]) => bytes > 0))

/** @param known Files that have been loaded before. */
export function sizeOf(names: ReadonlySet<string>, known: ReadonlySet<string> = new Set()): Part {
  const all = files()
  const added = [...names].filter(name => !known.has(name))
  const bytes = added.reduce((sum, name) => sum + gzipSync(readFileSync(join(root, 'dist/browser', name))).length, 0)
  return { gzipKiB: bytes / 1024, modules: modulesOf(added.map(name => all[name] as BuiltFile)) }
}

/** The modules that have grown, those that grew most first. */
export function grown(now: Part['modules'], before: Part['modules'] = {}): string {
  return Object.entries(now)
    .map(([module, bytes]) => ({ module, bytes, more: bytes - (before[module] ?? 0) }))
    .filter(({ more }) => more > 0)
    .sort((a, b) => b.more - a.more)
    .slice(0, 12)
    .map(({ module, bytes, more }) => `  ${module}: ${bytes} bytes, ${more} more than noted`)
    .join('\n')
}
