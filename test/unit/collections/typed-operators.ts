/** What the compiler knows of operators. Never runs. */
import { z } from 'zod'
import {
  arrayRemove,
  arrayUnion,
  type Collection,
  collection,
  type Database,
  increment,
  patch,
} from '../../../platform/node/entry.ts'

const posts = collection({
  schema: z.object({
    id: z.string(),
    title: z.string(),
    likes: z.number().nullable().optional(),
    views: z.bigint(),
    at: z.date(),
    tags: z.array(z.string()),
    states: z.array(z.enum(['open', 'done'])).optional(),
    mixed: z.array(z.union([z.string(), z.number()])),
    lines: z.array(z.object({ unit: z.enum(['kg', 'l']), notes: z.array(z.string()) })),
    place: z
      .object({
        city: z.string(),
        kind: z.enum(['home', 'work']),
        zip: z.string().optional(),
        geo: z.object({ lat: z.number() }),
      })
      .optional(),
    shape: z.union([z.object({ radius: z.number() }), z.object({ side: z.number() })]),
    votes: z.record(z.string(), z.number()),
    extra: z.unknown(),
  }),
  key: 'id',
})

export function operators(db: Database<{ posts: typeof posts }>, user: string): void {
  const { update } = db.draft.posts
  update('a', { title: 'x', likes: increment(1), views: increment(1n), tags: arrayUnion('a', 'b') })
  update('a', { states: arrayRemove('open', 'done'), lines: arrayUnion({ unit: 'kg', notes: [] }) })
  update('a', { mixed: arrayUnion('a', 1), shape: patch({ side: increment(1) }) })
  update('a', { place: patch({ kind: 'home', zip: undefined, geo: patch({ lat: increment(1) }) }) })
  update('a', { votes: patch({ [user]: increment(1), bob: undefined }), extra: patch({ any: 1 }) })
  const change = {
    mixed: arrayUnion('a', 1),
    likes: increment(1),
    place: patch({ city: 'Rome' }),
  }
  void db.collections.posts.update('a', change)
  void db.collections.posts.updateMany({}, { likes: increment(1), place: patch({ kind: 'work' }) })
  void db.transaction(tx => tx.collections.posts.update('a', { place: patch({ kind: 'work' }) }))

  // @ts-expect-error not a number
  update('a', { title: increment(1) })
  // @ts-expect-error a bigint
  update('a', { views: increment(1) })
  // @ts-expect-error not an array
  update('a', { title: arrayUnion('a') })
  // @ts-expect-error another element
  update('a', { tags: arrayUnion(1) })
  // @ts-expect-error elements, not an array of them
  update('a', { tags: arrayUnion(['a']) })
  // @ts-expect-error no such state
  update('a', { states: arrayRemove('gone') })
  // @ts-expect-error no such field
  update('a', { place: patch({ city: 'Rome', town: 'Rome' }) })
  // @ts-expect-error no such nested field
  void db.collections.posts.update('a', { place: patch({ geo: patch({ lat: 1, lon: 2 }) }) })
  // @ts-expect-error not a number
  update('a', { place: patch({ city: increment(1) }) })
  // @ts-expect-error a Date has no fields
  update('a', { at: patch({}) })
  // @ts-expect-error nor has an array
  update('a', { tags: patch({}) })
  // @ts-expect-error only in patch
  update('a', { votes: { ada: increment(1) } })
  // @ts-expect-error a function returns values
  void db.collections.posts.update('a', post => ({ ...post, likes: increment(1) }))
}

const item = z.object({ label: z.string(), done: z.boolean().default(false) })
const trips = collection({
  schema: z.object({
    id: z.string(),
    packing: z.array(item).default([]),
    days: z.record(z.string(), z.object({ plan: z.array(item) })).optional(),
    counts: z.array(z.coerce.number()),
  }),
  key: 'id',
})

export function newElements(db: Database<{ trips: typeof trips }>, stored: z.output<typeof item>): void {
  const { update } = db.draft.trips
  update('a', { packing: arrayUnion({ label: 'Map' }, stored) })
  update('a', { packing: arrayRemove({ label: 'Map' }) })
  update('a', { packing: [stored, { label: 'Map' }] })
  update('a', { days: patch({ monday: patch({ plan: arrayUnion({ label: 'Map' }) }) }) })
  void db.collections.trips.update('a', { packing: arrayUnion({ label: 'Map' }) })
  void db.collections.trips.updateMany({}, { packing: arrayUnion({ label: 'Map' }) })
  void db.transaction(tx => tx.collections.trips.update('a', { packing: arrayUnion({ label: 'Map' }) }))

  // @ts-expect-error no default
  update('a', { packing: arrayUnion({ done: true }) })
  // @ts-expect-error no such field
  update('a', { packing: arrayUnion({ label: 'Map', due: 1 }) })
  // @ts-expect-error a schema that converts any input does not turn the checks off
  update('a', { counts: arrayUnion('many') })
}

export const generic = <T extends object>(rows: Collection<T, T, string, object>, change: Partial<T>) =>
  rows.update('a', change)
