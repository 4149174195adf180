/**
 * Lets a released build import a large file without `replace` into an empty database of `album.ts`.
 * The first two stores are as a kill leaves them:
 *
 *   staged     a part of the file is stored, and the import is not committed
 *   writing    it is committed, and only a part of the file is written
 *   restored   it has ended, so the versions have leapt
 */
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { firstNotes } from './album.ts'
import type { AlbumSite } from './album-site.ts'
import { backupOf, copyAmidImport, type StoredImports } from './make-imports.ts'

export interface StoredRestores extends StoredImports {
  /** A text backup of the first notes. */
  readonly text: string
  /** Of the last write to `restored`. */
  readonly version: string
}

export async function makeRestores(site: AlbumSite): Promise<StoredRestores> {
  const small = await site.openPeer('small')
  await small.collections.notes.insertMany(firstNotes)
  const text = await new Response(small.export({ format: 'jsonl' })).text()
  const file = await backupOf(await site.openPeer('source'))
  const db = await site.openPeer('restored')
  await copyAmidImport(site, db, file, ['restored'], false)
  const { version } = await db.put('last', true)
  await site.close()
  for (const name of ['small', 'source']) rmSync(join(site.folder, name), { recursive: true })
  return { file, text, version }
}
