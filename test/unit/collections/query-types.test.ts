/** `after` and bounds refuse a type that their field cannot have. */
import { type } from 'arktype'
import * as v from 'valibot'
import { describe, expect, it } from 'vitest'
import { z } from 'zod'
import { z as z3 } from 'zod/v3'
import { createDatabase } from '../../../src/app/assembly/create-database.ts'
import { collection } from '../../../src/app/collections/define.ts'
import { collectionLayer } from '../../../src/app/collections/layer.ts'
import { createLivePage } from '../../../src/app/live/live-page.ts'
import { openLoneCore } from '../../support/lone-core.ts'

const ofZod = (zod: typeof z) =>
  zod
    .object({
      id: zod.number().int(),
      at: zod.coerce.date().nullable(),
      days: zod.array(zod.date()).default([]),
      state: zod.enum(['open', 'done']).optional(),
      either: zod.union([zod.string().min(5), zod.literal(1)]),
      made: zod.string().transform(text => text.length),
    })
    .refine(() => true)

const schemas = {
  zod: ofZod(z),
  'zod 3': ofZod(z3 as never),
  valibot: v.object({
    id: v.pipe(v.number(), v.integer()),
    at: v.nullable(v.date()),
    days: v.optional(v.array(v.date()), []),
    state: v.optional(v.picklist(['open', 'done'])),
    either: v.union([v.pipe(v.string(), v.minLength(5)), v.literal(1)]),
    made: v.pipe(
      v.string(),
      v.transform(text => text.length),
    ),
  }),
  arktype: type({
    id: 'number.integer',
    at: 'Date | null | undefined',
    days: 'Date[]',
    'state?': "'open' | 'done'",
    either: 'string >= 5 | 1',
    made: type('string').pipe(text => text.length),
  }),
}
const indexes = { at: ['at'], days: ['days'], state: ['state', 'at'], either: ['either'], made: ['made'] }

describe.each(Object.entries(schemas))('%s', (_, schema) => {
  it('refuses only what no document can have', async () => {
    const posts = { ...collection({ schema: z.object({ id: z.number() }), key: 'id' }) }
    const collections = collectionLayer({ posts: Object.assign(posts, { schema, indexes } as object) })
    await using db = createDatabase(await openLoneCore(), undefined, { collections, live: createLivePage })
    const list = db.collections.posts
    for (const id of [1, 2, 3])
      await list.insert({ id, at: new Date(id), days: [new Date(id)], state: 'open', either: 1, made: 'ab' } as never)
    const first = await list.get(1)
    const after = JSON.parse(JSON.stringify(first))
    const wrong: Record<string, object> = {
      'after.at': { index: 'at', after },
      'after.days': { index: 'days', after, reverse: true },
      'after.id': { after: { id: '1' } },
      gt: { index: 'state', eq: ['open'], gt: after.at },
      gte: { index: 'state', gte: 0 },
      lt: { lt: '3' },
      lte: { index: 'either', lte: 1n },
      startsWith: { index: 'at', startsWith: '1970' },
    }
    for (const [name, query] of Object.entries(wrong)) {
      const refusal = { code: 'VALIDATION', message: expect.stringMatching(`^${name} `) }
      await expect(list.find(query)).rejects.toMatchObject(refusal)
      await expect(list.count(query)).rejects.toMatchObject(refusal)
      expect(() => list.live(query)).toThrow(name)
    }
    const right: object[] = [
      { index: 'at', after: first },
      { index: 'at', gt: 1 },
      { index: 'either', after, gt: '' },
      { index: 'made', after, gt: 0 },
      { index: 'state', after: first, gt: 'e' },
      { gt: 1.5 },
    ]
    for (const query of right) expect(await list.count(query)).toBe(2)
    expect(await list.liveOne('1' as never).ready).toBeNull()
  })
})
