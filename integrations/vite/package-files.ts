/** Finds the files of the package's browser build among the modules and chunks of an app. */
import { createRequire } from 'node:module'
import { posix } from 'node:path'
import { normalizePath, type Rollup } from 'vite'

let resolved: string | undefined
const browserFolder = (): string =>
  (resolved ??= posix.dirname(normalizePath(createRequire(import.meta.url).resolve('harmonydb/worker'))))

export const browserFile = (name: string): string => `${browserFolder()}/${name}`

/** The two files of the worker. `harmonydb/local` has only the first. */
export const workerParts = ['store', 'rooms'] as const
export type WorkerPart = (typeof workerParts)[number]

export const workerPath = (part: WorkerPart): string => browserFile(`${part}.js`)

/** The name of a module without its hash, such as `open`. Undefined for other modules. */
export const partOf = (id: string): string | undefined =>
  posix.dirname(normalizePath(id)) === browserFolder()
    ? posix.basename(normalizePath(id)).replace(/(-[a-z\d]{8})?\.js$/, '')
    : undefined

export const chunksOf = (bundle: Rollup.OutputBundle): Rollup.OutputChunk[] =>
  Object.values(bundle).filter(one => one.type === 'chunk')

/** The file that `import()` of a part loads. It may only pass on the exports of another one. */
export const chunkWith = (bundle: Rollup.OutputBundle, part: string): Rollup.OutputChunk | undefined =>
  chunksOf(bundle).find(({ facadeModuleId }) => partOf(facadeModuleId ?? '') === part) ??
  chunksOf(bundle).find(({ moduleIds }) => moduleIds.some(id => partOf(id) === part))

/** These chunks, and all that they import statically. */
export function withImports(bundle: Rollup.OutputBundle, chunks: readonly Rollup.OutputChunk[]): Rollup.OutputChunk[] {
  const found = new Set(chunks)
  for (const { imports } of found)
    for (const one of imports.map(name => bundle[name])) if (one?.type === 'chunk') found.add(one)
  return [...found]
}

/** Undefined if the app has no such file, or has had it inlined. */
export const workerIn = (bundle: Rollup.OutputBundle, root: string, file: string): string | undefined =>
  Object.values(bundle).find(
    one =>
      one.type === 'asset' &&
      // On Windows, a name is absolute if its file is on another drive.
      one.originalFileNames?.some(name => [name, posix.join(root, name)].includes(file)),
  )?.fileName
