/** Joins with the notes of this device, and keeps both versions of a note that differs. */
import type { Db, Note } from './schema.ts'

export async function mergeNotes(db: Db, link: string, signal?: AbortSignal) {
  await db.cluster.join(link, { onConflict: 'merge', signal })
  await keepBothVersions(db)
}

/** One tab at a time, because each would make its own copy. */
export const keepBothVersions = (db: Db) => navigator.locks.request('conflicts', () => copyConflicts(db))

async function copyConflicts({ cluster, collections }: Db) {
  for await (const { collection, value, dismiss } of cluster.conflicts()) {
    if (collection !== 'notes') continue
    // Without a value, the conflict is a deletion that has failed, so the note is still there.
    if (value !== undefined) {
      const [note, id] = [value as Note, crypto.randomUUID()]
      await collections.notes.insert({ ...note, id })
      // Both versions get the photos, so the user can delete either one.
      for (const { file, addedMs } of await collections.photos.find({ where: { note: note.id } }))
        await collections.photos.insert({ note: id, file, addedMs })
    }
    await dismiss()
  }
}
