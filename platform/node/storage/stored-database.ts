/**
 * Measures and deletes a database without opening it. It has up to two directories, each with a
 * lock of its own: that of its peer, and inside it that of a guest (`guests/guest-store.ts`).
 */
import fs from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { isHarmonyError } from '../../../src/base/errors.ts'
import { deleteDirectories, isOwnFile, isUsed, markName } from './directory.ts'
import { type Files, storageError, systemCode, systemFiles } from './files.ts'

export const guestFolder = 'guest'

/** @throws HarmonyError LOCKED, CORRUPT, VERSION_MISMATCH, STORAGE_LOST. */
export function deleteStored(dir: string, files: Files = systemFiles, retries = 3): void {
  try {
    const paths = directoriesOf(dir).filter(path => isUsed(namesIn(path)))
    deleteDirectories(paths, files)
    if (paths.length > 0) for (const path of new Set([...paths, dir])) removeIfEmpty(path)
  } catch (cause) {
    // Another process is deleting it, too.
    if (systemCode(cause) === 'ENOENT' && retries > 0) return deleteStored(dir, files, retries - 1)
    throw isHarmonyError(cause) ? cause : storageError(cause, `deleting ${dir}`)
  }
}

const notReadable: ReadonlySet<unknown> = new Set(['EACCES', 'EPERM', 'ENOTDIR', 'ELOOP'])

/** Undefined: `dir` has no database, or this process may not read it. @throws STORAGE_LOST */
export function storedBytes(dir: string): number | undefined {
  try {
    // A guest's directory counts as part of the database around it.
    if (basename(dir) === guestFolder && hasGuest(dirname(dir))) return undefined
    const sizes = directoriesOf(dir)
      .filter(path => fs.statSync(join(path, markName), { throwIfNoEntry: false })?.isFile())
      .flatMap(path => namesIn(path).flatMap(name => (name === markName || isOwnFile(name) ? join(path, name) : [])))
      // An open database removes files at any time.
      .map(file => fs.statSync(file, { throwIfNoEntry: false })?.size ?? 0)
    return sizes.length === 0 ? undefined : sizes.reduce((sum, bytes) => sum + bytes)
  } catch (error) {
    const cause = isHarmonyError(error) ? error.cause : error
    if (notReadable.has(systemCode(cause))) return undefined
    throw storageError(cause, `measuring ${dir}`)
  }
}

/** Empty if `path` is no directory. @throws HarmonyError STORAGE_LOST */
export function namesIn(path: string): string[] {
  try {
    return fs.readdirSync(path)
  } catch (cause) {
    if (systemCode(cause) === 'ENOENT' || systemCode(cause) === 'ENOTDIR') return []
    throw storageError(cause, `listing ${path}`)
  }
}

const directoriesOf = (dir: string): string[] => (hasGuest(dir) ? [join(dir, guestFolder), dir] : [dir])

/** Guests have no page file. A folder of this name that has one is another database. */
function hasGuest(dir: string): boolean {
  const names = namesIn(join(dir, guestFolder))
  return names.length > 0 && !names.some(name => name.endsWith('.pages'))
}

function removeIfEmpty(path: string): void {
  // Relative paths would stop working in this process.
  if (path === process.cwd()) return
  try {
    fs.rmdirSync(path)
  } catch {
    // It has other files, or is a mount point or a symbolic link.
  }
}
