/** Records the name of a database whose folder has only a digest of it, for `listDatabases`. */
import fs from 'node:fs'
import { basename, join } from 'node:path'
import { folderOf } from '../../../src/base/database-folder.ts'
import { isPlainName } from '../../../src/base/database-name.ts'
import { storageError, systemCode, systemFiles } from './files.ts'

export const directorySuffix = '.harmony'
const fileIn = (dir: string): string => join(dir, 'harmonydb.name')
const leadsTo = (name: string, dir: string): boolean => folderOf(name) + directorySuffix === basename(dir)

/**
 * The caller holds the directory's lock. A torn file does not match the digest, and is written
 * again.
 * @throws HarmonyError QUOTA, STORAGE_LOST.
 */
export function recordName(dir: string, name: string): void {
  if (!leadsTo(name, dir) || nameOfDirectory(dir) === name) return
  try {
    fs.writeFileSync(fileIn(dir), name, { mode: 0o600, flush: true })
    systemFiles.syncDirectory(dir)
  } catch (cause) {
    throw storageError(cause, `writing ${fileIn(dir)}`)
  }
}

/** Undefined: no name leads to this directory. @throws HarmonyError STORAGE_LOST */
export function nameOfDirectory(dir: string): string | undefined {
  if (!dir.endsWith(directorySuffix)) return undefined
  const folder = basename(dir, directorySuffix)
  if (isPlainName(folder)) return folder
  try {
    const name = fs.readFileSync(fileIn(dir), 'utf8')
    return leadsTo(name, dir) ? name : undefined
  } catch (cause) {
    if (systemCode(cause) === 'ENOENT') return undefined
    throw storageError(cause, `reading ${fileIn(dir)}`)
  }
}
