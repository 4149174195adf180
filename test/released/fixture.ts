/**
 * Stores of released builds as small files: a value that `v8.serialize` accepts, compressed. Such a
 * file holds a directory's files by path, or the records of an IndexedDB database.
 */
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join, relative, sep } from 'node:path'
import { deserialize, serialize } from 'node:v8'
import { brotliCompressSync, brotliDecompressSync, constants } from 'node:zlib'

/** The releases whose stores are in this folder, each named by its number. */
export const releases = readdirSync(import.meta.dirname, { withFileTypes: true })
  .filter(entry => entry.isDirectory() && /^\d/.test(entry.name))
  .map(({ name }) => name)
  .sort((a, b) => a.localeCompare(b, 'en', { numeric: true }))

/** The only release that this build works beside. */
export const lastRelease = releases.at(-1)!

/** Those that have this fixture: earlier ones could not store what it holds. */
export const releasesWith = (name: string): string[] =>
  releases.filter(release => existsSync(join(import.meta.dirname, release, `${name}.br`)))

export type Files = Readonly<Record<string, Uint8Array>>

export function readFixture<T>(release: string, name: string): T {
  return deserialize(brotliDecompressSync(readFileSync(join(import.meta.dirname, release, `${name}.br`)))) as T
}

export function writeFixture(path: string, value: unknown): void {
  // A large window finds what the stores of several peers have in common.
  const params = { [constants.BROTLI_PARAM_LGWIN]: constants.BROTLI_MAX_WINDOW_BITS }
  writeFileSync(`${path}.br`, brotliCompressSync(serialize(value), { params }))
}

export function filesIn(folder: string): Files {
  const entries = readdirSync(folder, { recursive: true, withFileTypes: true }).filter(entry => entry.isFile())
  return Object.fromEntries(
    entries.map(({ parentPath, name }) => {
      const path = join(parentPath, name)
      return [relative(folder, path).split(sep).join('/'), new Uint8Array(readFileSync(path))]
    }),
  )
}

export function putFiles(folder: string, files: Files): void {
  for (const [path, bytes] of Object.entries(files)) {
    mkdirSync(join(folder, dirname(path)), { recursive: true })
    writeFileSync(join(folder, path), bytes)
  }
}
