/** What the compiler knows of `upsert`. Never runs. */
import { type } from 'arktype'
import * as v from 'valibot'
import { z } from 'zod'
import {
  arrayUnion,
  type Collection,
  type CollectionDefinitions,
  collection,
  type Database,
  increment,
  patch,
} from '../../../platform/node/entry.ts'

const collections = {
  settings: collection({
    schema: z.object({
      user: z.string(),
      owner: z.string(),
      level: z.coerce.number(),
      visits: z.number().default(0),
      note: z.string().optional(),
      items: z.array(z.object({ id: z.string().default('new'), text: z.string() })).default([]),
      look: z.object({ theme: z.enum(['dark', 'light']), size: z.number() }).optional(),
    }),
    key: 'user',
  }),
  shapes: collection({
    schema: z.discriminatedUnion('kind', [
      z.object({ id: z.number(), kind: z.literal('circle'), radius: z.number() }),
      z.object({ id: z.number(), kind: z.literal('square'), side: z.number().default(1) }),
    ]),
    key: 'id',
  }),
  loose: collection({ schema: z.looseObject({ id: z.string(), name: z.string() }), key: 'id' }),
  ofValibot: collection({
    schema: v.object({ id: v.string(), name: v.string(), count: v.optional(v.number(), 0) }),
    key: 'id',
  }),
  ofArkType: collection({ schema: type({ id: 'string', name: 'string', count: 'number = 0' }), key: 'id' }),
}

export async function upserts(db: Database<typeof collections>): Promise<void> {
  const required = { owner: 'ada', level: 1 }
  const { upsert } = db.draft.settings
  upsert('a', required)
  upsert('a', { ...required, user: 'a', note: undefined, visits: increment(1), items: [{ text: 'tea' }] })
  upsert('a', { ...required, look: patch({ theme: 'dark' }), items: arrayUnion({ text: 'tea' }) })
  // @ts-expect-error a required field is missing
  upsert('a', { level: 1 })
  // @ts-expect-error a required field takes no operator
  upsert('a', { owner: 'ada', level: increment(1) })
  // @ts-expect-error no such field
  upsert('a', { ...required, typo: 1 })
  // @ts-expect-error no such theme
  upsert('a', { ...required, look: patch({ theme: 'red' }) })
  // @ts-expect-error no function
  upsert('a', () => required)
  // @ts-expect-error the id is a text
  upsert(1, required)

  const { shapes, loose, ofValibot, ofArkType } = db.collections
  await shapes.upsert(1, { kind: 'square', side: increment(1) })
  // @ts-expect-error this variant requires its field
  await shapes.upsert(1, { kind: 'circle' })
  await loose.upsert('a', { name: 'Ada', other: 1 })
  // @ts-expect-error a required field is missing
  await loose.upsert('a', { other: 1 })
  ;(await ofValibot.upsert('a', { name: 'Ada', count: increment(1) })).document.count satisfies number
  // @ts-expect-error a required field is missing
  await ofValibot.upsert('a', { count: 1 })
  await ofArkType.upsert('a', { name: 'Ada', count: increment(1) })
  // @ts-expect-error a required field is missing
  await ofArkType.upsert('a', { count: 1 })

  await db.transaction(async tx => {
    ;(await tx.collections.settings.upsert('a', required)).visits satisfies number
    // @ts-expect-error a required field is missing
    await tx.collections.settings.upsert('a', {})
  })
}

/** Types that were written before the name of the id was one of their arguments. */
export function withoutKey(db: Database<typeof collections>): CollectionDefinitions {
  type Named = { id: string; name: string; count: number }
  const named: Pick<Collection<Named, Omit<Named, 'count'>, string, never>, 'upsert'> = db.collections.ofArkType
  void named.upsert('a', { name: 'Ada' })
  return collections
}
