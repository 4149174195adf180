/**
 * A fourth application, as its author wrote it for release 0.5: notes with large photos, which it
 * edits with operators. The recorded stores have exactly this content.
 */
import { createHash } from 'node:crypto'
import { z } from 'zod'
import type * as node from '../../platform/node/entry.ts'
import { collection } from '../../src/app/collections/define.ts'
import { rules as boardRules } from './board.ts'

const schema = z.object({
  id: z.string(),
  likes: z.number(),
  tags: z.array(z.string()),
  place: z.object({ name: z.string(), visits: z.number() }),
  photo: z.instanceof(Blob).optional(),
})

const collections = { notes: collection({ schema, key: 'id', indexes: { likes: ['likes'] } }) }

export const album = { collections, mutators: {} }

/** The outbox stays closed, so a later opening decides its drafts. */
export const withoutDrafts = { ...album, mutators: undefined, offline: false }

export type Album = node.Database<typeof collections>

export type Note = z.output<typeof schema>

export type Operators = Pick<typeof node, 'increment' | 'arrayUnion' | 'arrayRemove' | 'patch'>

export const albumRules: node.Rules = {
  ...boardRules,
  collections,
  read: () => [{ notes: true }],
  write: { notes: { collection: 'notes', allow: () => true } },
}

const captionedNotes = {
  notes: collection({
    schema: schema.extend({ caption: z.string().optional() }),
    key: 'id',
    indexes: { likes: ['likes'] },
  }),
}

/** Its mutator is the same in both builds of the app, but only the later one has the field. */
const mutators = {
  async caption(tx: node.Transaction<typeof captionedNotes>, [id, caption]: [string, string]) {
    await tx.collections.notes.update(id, { caption })
  },
}

/** For release 0.6, the app has gained an optional field, at the same `version`. */
export const captioned = { collections: captionedNotes, mutators }

export const uncaptioned = { collections, mutators }

export type Captioned = node.Database<typeof captionedNotes, { caption: [string, string] }>

export const rulesOf = ({ collections, mutators }: typeof captioned | typeof uncaptioned): node.Rules =>
  ({
    ...albumRules,
    collections,
    calls: { caption: { args: z.tuple([z.string(), z.string()]), run: mutators.caption } },
  }) as node.Rules

export const noteOf = (id: string): Note => ({ id, likes: 1, tags: ['new', 'sun'], place: { name: id, visits: 1 } })

/** Above the size from which a write travels in parts. */
export const photoBytes = 400_000

/** Its bytes are always the same, and cannot be compressed. */
export const sunset: Note = {
  ...noteOf('sunset'),
  photo: new Blob([createHash('shake256', { outputLength: photoBytes }).update('sunset').digest()]),
}

export const firstNotes = [noteOf('beach'), noteOf('city'), noteOf('hike')]

export const draftsOfEditing = 4

/** @param operators Of the build that has opened the database. */
export async function leaveEditing(db: Album, operators: Operators): Promise<void> {
  const { increment, arrayUnion, arrayRemove, patch } = operators
  const { notes } = db.draft
  notes.delete('city')
  notes.update('hike', { likes: increment(2), tags: arrayUnion('sun', 'steep') })
  notes.update('hike', { tags: arrayRemove('new') })
  await notes.update('hike', { place: patch({ visits: increment(1) }) }).kept
}

/** The first notes, once each draft of `leaveEditing` has taken effect once. */
export const editedNotes: Note[] = [
  noteOf('beach'),
  { id: 'hike', likes: 3, tags: ['sun', 'steep'], place: { name: 'hike', visits: 2 } },
]
