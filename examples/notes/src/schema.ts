/** What a note is, how notes are found, and how they are deleted. */
import { collection, type Document, type OpenOptions, openDatabase, type Transaction } from 'harmonydb'
import { z } from 'zod'

const noteSchema = z.object({
  id: z.string().default(() => crypto.randomUUID()),
  title: z.string().default(''),
  body: z.string().default(''),
  tags: z.array(z.string()).default([]),
  createdMs: z.number().default(() => Date.now()),
  deleted: z.boolean().default(false),
})

const notes = collection({
  schema: noteSchema,
  key: 'id',
  indexes: {
    byDate: ['createdMs'],
    byTitle: { on: ['title'], fold: true },
    text: { words: ['title', 'body', 'tags'] },
  },
})

/**
 * Apart from its note, so that a keystroke does not store the photo again. Each has its own id, so
 * the photos of two devices do not replace each other.
 */
const photos = collection({
  schema: z.object({
    id: z.string().default(() => crypto.randomUUID()),
    note: z.string(),
    file: z.file().max(10_000_000, 'The photo has more than 10 MB'),
    addedMs: z.number().default(() => Date.now()),
  }),
  key: 'id',
  indexes: { byNote: ['note', 'addedMs'] },
  references: { note: 'notes' },
})

const collections = { notes, photos }
type Tx = Transaction<typeof collections>

/** What the user had on the screen when they pressed the button. */
type Seen = { note: Note; photoIds: string[] }

const contentOf = ({ title, body, tags }: Note) => JSON.stringify([title, body, tags])

/** Undefined if the note is gone, or if another device has added or changed something in it. */
async function unchanged({ collections }: Tx, seen: Seen) {
  const note = await collections.notes.get(seen.note.id)
  if (note === undefined || contentOf(note) !== contentOf(seen.note)) return undefined
  const photos = await collections.photos.find({ where: { note: note.id } })
  return photos.every(({ id }) => seen.photoIds.includes(id)) ? note : undefined
}

/** These run again when they are sent, so an offline deletion spares what was written meanwhile. */
export const mutators = {
  async trash(tx: Tx, seen: Seen) {
    if (await unchanged(tx, seen)) await tx.collections.notes.update(seen.note.id, { deleted: true })
  },
  async purge(tx: Tx, seen: Seen) {
    if ((await unchanged(tx, seen))?.deleted !== seen.note.deleted) return
    await tx.collections.photos.deleteMany({ where: { note: seen.note.id } })
    await tx.collections.notes.delete(seen.note.id)
  },
}

export const openNotes = (onEvent: OpenOptions['onEvent']) =>
  openDatabase({ name: 'notes', collections, mutators, onEvent, offline: true })

export const blankNote = (tags: string[]): Note => noteSchema.parse({ tags })

export type Db = Awaited<ReturnType<typeof openNotes>>
export type Note = Document<typeof notes>
