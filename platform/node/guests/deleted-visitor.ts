/**
 * Keeps a deleted visitor from coming back. The folders of other guest links may have its seed, and
 * would pass it on to the next new one (`former-visitor.ts`).
 */
import fs from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { isGuestName } from '../../../src/base/database-name.ts'
import { storageError, systemFiles } from '../storage/files.ts'
import { directorySuffix } from '../storage/name-file.ts'
import { guestFolder, namesIn } from '../storage/stored-database.ts'

/** A folder with this empty note keeps its seed to itself. */
export const deletedNote = `outbox-${'0'.repeat(24)}.sent`

/** The `guest` folders of all databases that `openRoom` has made for guest links in `parent`. */
export const guestFoldersIn = (parent: string): string[] =>
  namesIn(parent)
    .filter(name => isGuestName(basename(name, directorySuffix)))
    .map(name => join(parent, name, guestFolder))

function seedIn(folder: string): Buffer | undefined {
  try {
    return fs.readFileSync(join(folder, 'visitor'))
  } catch {
    // What this process cannot read, it cannot inherit either.
    return undefined
  }
}

/** Call it before the database in `dir` is deleted. @throws HarmonyError QUOTA, STORAGE_LOST */
export function forgetVisitor(dir: string): void {
  const own = join(dir, guestFolder)
  const seed = seedIn(own)
  if (seed === undefined) return
  for (const folder of guestFoldersIn(dirname(dir))) {
    if (folder === own || !seedIn(folder)?.equals(seed)) continue
    try {
      fs.writeFileSync(join(folder, deletedNote), '', { mode: 0o600, flush: true })
      systemFiles.syncDirectory(folder)
    } catch (cause) {
      throw storageError(cause, `writing to ${folder}`)
    }
  }
}
