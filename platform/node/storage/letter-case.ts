/**
 * Keeps two names from sharing a folder where the file system ignores letter case, as on macOS and
 * Windows. A user `ada` would otherwise open, or delete, the database of `Ada`.
 */
import fs from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { HarmonyError } from '../../../src/base/errors.ts'
import { directorySuffix } from './name-file.ts'
import { namesIn } from './stored-database.ts'

/**
 * @param dir The folder that the name of a database leads to.
 * @throws HarmonyError VALIDATION, STORAGE_LOST.
 */
export function assertOwnCase(dir: string): void {
  const [parent, name] = [dirname(dir), basename(dir, directorySuffix)]
  // This spares the listing where case counts, and for a new database.
  if (!fs.existsSync(join(parent, name + directorySuffix.toUpperCase()))) return
  // Some file systems store accents as characters of their own.
  const own = basename(dir).normalize()
  const folders = namesIn(parent).map(folder => folder.normalize())
  const other = folders.find(folder => folder.toUpperCase() === own.toUpperCase())
  if (other === undefined || folders.includes(own) || !fs.existsSync(dir)) return
  throw new HarmonyError(
    'VALIDATION',
    `the name "${name}" leads to the folder ${other} of another database, because this file system ignores letter case. If that is the one you mean, spell the name like the folder, or rename the folder. Otherwise choose another name`,
  )
}
