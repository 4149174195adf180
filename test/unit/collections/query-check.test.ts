/** All queries pass one check against the schema, on every path. */
import { type } from 'arktype'
import * as v from 'valibot'
import { describe, expect, it, onTestFinished } from 'vitest'
import { z } from 'zod'
import { z as z3 } from 'zod/v3'
import { createDatabase } from '../../../src/app/assembly/create-database.ts'
import { collection } from '../../../src/app/collections/define.ts'
import { collectionLayer } from '../../../src/app/collections/layer.ts'
import { createLivePage } from '../../../src/app/live/live-page.ts'
import { openLoneCore } from '../../support/lone-core.ts'

const ofZod = (zod: typeof z) =>
  zod.object({
    id: zod.number(),
    at: zod.coerce.date(),
    title: zod.string().trim(),
    trip: zod.object({ at: zod.date(), stops: zod.array(zod.object({ at: zod.date() })) }),
    scores: zod.record(zod.string(), zod.number()),
    tags: zod.set(zod.string()),
    due: zod.union([zod.date(), zod.null()]),
    extra: zod.object({ size: zod.number() }).optional(),
    rank: zod.number().default(0).pipe(zod.number()),
  })
const schemas = {
  zod: ofZod(z),
  'zod 3': ofZod(z3 as never),
  valibot: v.object({
    id: v.number(),
    at: v.date(),
    title: v.pipe(v.string(), v.trim()),
    trip: v.object({ at: v.date(), stops: v.array(v.object({ at: v.date() })) }),
    scores: v.record(v.string(), v.number()),
    tags: v.set(v.string()),
    due: v.nullable(v.date()),
    extra: v.exactOptional(v.object({ size: v.number() })),
    rank: v.fallback(v.number(), 0),
  }),
  ArkType: type({
    id: 'number',
    at: 'Date',
    title: 'string.trim',
    trip: { at: 'Date', stops: [{ at: 'Date' }, '[]'] },
    scores: { '[string]': 'number' },
    tags: 'Set',
    due: 'Date | null',
    'extra?': { size: 'number' },
    rank: 'number = 0',
  }),
}
const text = new Date(2).toISOString()

describe.each(Object.entries(schemas))('%s', (_, given) => {
  async function opened() {
    const warnings: string[] = []
    const posts = collection({ schema: given as ReturnType<typeof ofZod>, key: 'id', indexes: { at: ['at'] } })
    const collections = collectionLayer({ posts }, undefined, true, message => warnings.push(message))
    const db = createDatabase(await openLoneCore(), undefined, { collections, live: createLivePage })
    onTestFinished(() => db.close())
    for (const [id, tags] of ['', 'c', 'ac'].entries()) {
      const at = new Date(id)
      const trip = { at, stops: [{ at }] }
      await db.collections.posts.put({ id, at, title: 'a', trip, scores: { ada: id }, tags: new Set(tags), due: null })
    }
    const list = db.collections.posts
    const calls: ((query: object) => Promise<unknown>)[] = [
      query => list.find(query),
      query => list.page(query),
      query => list.count(query),
      async query => list.live(query).ready,
      async query => list.liveCount(query).ready,
      query => db.transaction(tx => tx.collections.posts.find(query)),
      query => list.deleteMany(query),
    ]
    return { list, calls, warnings, idsOf: async (query: object) => (await list.find(query)).map(({ id }) => id) }
  }

  it('refuses a bound or an after that does not fit', async () => {
    const { calls } = await opened()
    const long = 'a.'.repeat(1_000_000)
    for (const [query, words] of [
      [{ where: { at: { gte: text, lte: text } } }, 'where.at.gte is'],
      [{ index: 'at', where: { id: { gt: '1' } } }, 'where.id.gt is'],
      [{ where: { or: [{ id: 1 }, { due: { not: { lt: text } } }] } }, 'where.or[1].due.not.lt is'],
      [{ where: { 'trip.stops.at': { not: { startsWith: '1970' } } } }, 'where.trip.stops.at.not.startsWith is'],
      [{ where: { 'scores.ada': { gt: '1' } } }, 'where.scores.ada.gt is'],
      [{ orderBy: 'at', after: { id: 1 } }, 'after.at is missing'],
      [{ orderBy: { title: 'desc' }, after: { id: 1 } }, 'after.title is missing'],
      [{ index: 'at', after: { id: 1, at: null } }, 'after.at is missing'],
      [{ orderBy: 'trip.at', after: { id: 1 } }, 'after.trip.at is missing'],
      [{ orderBy: 'trip.at', after: { id: 1, trip: { at: text } } }, 'after.trip.at is "'],
      [{ where: { [long]: 1 } }, 'more than 500 parts'],
      [{ orderBy: long }, 'more than 500 parts'],
    ] as const)
      for (const call of calls) await expect(call(query)).rejects.toThrow(words)
  })

  it('takes what a document can have or lack', async () => {
    const { idsOf, warnings } = await opened()
    for (const query of [
      { where: { at: { gt: 1, lt: undefined }, 'scores.ada': { gt: 1 } } },
      { where: { or: [{ id: 'two' }, { id: 2 }] } },
      { after: { id: 1 } },
      { orderBy: ['due', 'extra.size', 'scores.bob', 'id', 'at'], after: { id: 1 } },
      { orderBy: 'trip.at', after: { id: 1, 'trip.at': 1 } },
    ])
      expect(await idsOf(query)).toEqual([2])
    for (const orderBy of ['rank', 'trip.stops.at']) expect(await idsOf({ orderBy, after: { id: 1 } })).toHaveLength(3)
    expect(warnings).toEqual([])
  })

  it('looks into a Set as into a list', async () => {
    const { list, idsOf } = await opened()
    expect(await idsOf({ where: { tags: null } })).toEqual([0])
    expect(await idsOf({ orderBy: 'tags', after: await list.get(2) })).toEqual([1])
    const tagged = list.liveCount({ where: { tags: 'c' } })
    expect(await tagged.ready).toBe(2)
    expect(await list.deleteMany({ where: { tags: { not: 'a' } } })).toEqual({ count: 2 })
    expect(tagged.current).toBe(1)
  })

  it('warns once of a sorted field that the schema lacks', async () => {
    const { calls, warnings } = await opened()
    for (const call of calls.slice(0, -1)) await call({ orderBy: 'rnak' })
    expect(warnings).toEqual([expect.stringContaining('"rnak"')])
  })
})

it('takes a whole document as after, also if the schema has made a required field null', async () => {
  const schema = z.object({ id: z.number(), title: z.string().overwrite(title => title || (null as never)) })
  const posts = collection({ schema, key: 'id' })
  const db = createDatabase<{ posts: typeof posts }>(await openLoneCore(), undefined, {
    collections: collectionLayer({ posts }),
  })
  onTestFinished(() => db.close())
  await db.collections.posts.putMany(['', 'a'].map((title, id) => ({ id, title })))
  const [after, next] = await db.collections.posts.find()
  expect(await db.collections.posts.find({ orderBy: 'title', after: after! })).toEqual([next])
})
