/** Joins with the notes of this device, and keeps both versions of a note that differs. */
import type { Db, Note } from './schema.ts'

export async function mergeNotes({ cluster, collections }: Db, link: string, signal?: AbortSignal) {
  await cluster.join(link, { onConflict: 'merge', signal })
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
