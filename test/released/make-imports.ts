/**
 * Lets a released build begin a large import with `replace` into `album.ts`. The stores are as a
 * kill leaves them, in one folder for each of two moments:
 *
 *   staged      a part of the file is stored, and the import is not committed
 *   replacing   the former data are deleted, and only a part of the file is written
 *
 * Each has `alone`, which is in no room, and `laptop` with its `witness`. The `phone` beside them
 * is in the same room, and was closed before the import.
 */
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { type Album, firstNotes, noteOf } from './album.ts'
import type { AlbumSite } from './album-site.ts'

export interface StoredImports {
  /** The backup that was being imported. */
  readonly file: Uint8Array<ArrayBuffer>
}

/** More than one commit can hold. The key `['row', n]` has the value n. */
export const importedRows = 10_500
export const importedNotes = [noteOf('hike'), noteOf('restored')]

const commitRowsMax = 10_000

export async function makeImports(site: AlbumSite): Promise<StoredImports> {
  const file = await backupOf(await site.openPeer('source'))
  const alone = await site.openPeer('alone')
  await alone.collections.notes.insertMany(firstNotes)
  await copyAmidImport(site, alone, file, ['alone'])

  await site.startWitness()
  const { db: laptop, link } = await site.found('laptop')
  await (await site.joined('phone', link)).close()
  await copyAmidImport(site, laptop, file, ['laptop', 'witness'])
  await site.close()
  for (const name of ['source', 'alone', 'laptop', 'witness']) rmSync(join(site.folder, name), { recursive: true })
  return { file }
}

export async function backupOf(db: Album): Promise<StoredImports['file']> {
  await db.collections.notes.insertMany(importedNotes)
  const puts = Array.from({ length: importedRows }, (_, n) => ({ type: 'put' as const, key: ['row', n], value: n }))
  while (puts.length > 0) await db.batch(puts.splice(0, commitRowsMax / 2))
  return new Uint8Array(await new Response(db.export()).arrayBuffer())
}

export async function copyAmidImport(
  site: AlbumSite,
  db: Album,
  file: StoredImports['file'],
  names: string[],
  replace = true,
): Promise<void> {
  const moments: string[] = []
  const copy = (moment: string): void => {
    if (moments.includes(moment)) return
    moments.push(moment)
    for (const name of names) site.copy(name, `${moment}/${name}`)
  }
  const onProgress = ({ entries }: { entries: number }): void => {
    if (entries > commitRowsMax) copy('staged')
  }
  const firstRows = db.watch({ prefix: ['row'] }).next()
  const copying = firstRows.then(() => {
    copy(replace ? 'replacing' : 'writing')
    return db.cluster.status().lastIndex
  })
  const [copiedAt] = await Promise.all([copying, db.import(new Blob([file]), { replace, onProgress })])
  if (moments[0] !== 'staged' || copiedAt >= db.cluster.status().lastIndex)
    throw new Error(`the import into ${names[0]} has ended before its stores were copied`)
}
