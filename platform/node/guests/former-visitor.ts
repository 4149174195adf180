/**
 * Lets the holder of a guest link stay the same visitor after its room has moved. `openRoom` names
 * a guest's folder after the room's key, which a move changes. The kind and the name of the link
 * stay, so each folder has a *label* of those, and a new one looks for that label beside it.
 *
 * Links with different names are different visitors. So are guests with different encryption keys,
 * who may be two people at one machine. Links of two rooms with one name are one visitor, as in a
 * browser, because a link does not say which room it follows.
 */
import { stat } from 'node:fs/promises'
import { basename, dirname, join, resolve } from 'node:path'
import { type Encryption, nonceBytes } from '../../../src/base/encryption.ts'
import { databaseNameOf, lastingNameOf } from '../../../src/hosting/links/link-guest.ts'
import { directorySuffix } from '../storage/name-file.ts'
import { deletedNote, guestFoldersIn } from './deleted-visitor.ts'

export interface Lineage {
  labelWith(encryption: Encryption | undefined): string
  /** The guest's folders beside this one that have such a file, the last used one first. */
  foldersWith(file: string): Promise<string[]>
}

/** Undefined if the app has chosen the folder. That one stays the same after a move. */
export function lineageOf(link: string, dir: string): Lineage | undefined {
  if (basename(dir) !== databaseNameOf(link) + directorySuffix) return undefined
  const parent = dirname(resolve(dir))
  return {
    labelWith: encryption => `${encryption?.keys(new Uint8Array(nonceBytes)).check ?? ''} ${lastingNameOf(link)}`,
    async foldersWith(file) {
      const found: { readonly folder: string; readonly usedMs: number }[] = []
      for (const folder of guestFoldersIn(parent)) {
        // The folder of another account cannot be read, and is not this visitor's.
        const [label, deleted] = await Promise.all(
          [file, deletedNote].map(name => stat(join(folder, name)).catch(() => undefined)),
        )
        if (label !== undefined && deleted === undefined) found.push({ folder, usedMs: label.mtimeMs })
      }
      return found.sort((a, b) => b.usedMs - a.usedMs).map(({ folder }) => folder)
    },
  }
}
