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
      query => list.explain(query),
      async query => list.live(query).ready,
      async query => list.liveCount(query).ready,
      query => db.transaction(tx => tx.collections.posts.find(query)),
      query => db.transaction(tx => tx.collections.posts.count(query)),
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
      { where: { at: { gt: 1 }, 'scores.ada': { gt: 1 } } },
      { where: { or: [{ id: 'two' }, { id: 2 }] } },
      { after: { id: 1 } },
      { where: { id: { not: { anyOf: [0, 1, null] } }, due: { not: 5 }, title: { not: null } } },
      { where: { at: { not: { lt: 2 } }, tags: { not: 'b' }, 'scores.bob': { not: 1 }, 'extra.size': null } },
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

  it('refuses a not that could exclude nothing', async () => {
    const { calls } = await opened()
    for (const [where, words] of [
      [{ id: { not: '2' } }, 'where.id.not is "2", but id in "posts" is a number'],
      [{ id: { not: { eq: '2' } } }, 'where.id.not.eq is "2"'],
      [{ id: { not: { gte: '2', lte: '2' } } }, 'where.id.not.gte is "2"'],
      [{ or: [{ at: { not: { anyOf: [1, text] } } }] }, 'a value in where.or[0].at.not.anyOf is "1970'],
      [{ 'scores.ada': { gt: 0, not: true } }, 'where.scores.ada.not is true'],
    ] as const)
      for (const call of calls) await expect(call({ where })).rejects.toThrow(words)
  })

  it('refuses a field that the schema lacks', async () => {
    const { calls } = await opened()
    for (const [query, words] of [
      [{ where: { deu: null } }, 'where has the field "deu", which the schema of "posts" lacks; it has '],
      [{ index: 'at', where: { or: [{ id: 1 }, { titel: { not: 'a' } }] } }, 'where.or[1] has the field "titel"'],
      [
        { where: { 'trip.stops.ta': null } },
        'it has trip.stops.at. Correct the name, or declare the field as optional',
      ],
      [{ where: { 'title.length': 1 }, limit: 1 }, 'lacks; it has title.'],
      [{ orderBy: ['at', { rnak: 'desc' }] }, 'orderBy has the field "rnak"'],
    ] as const)
      for (const call of calls) await expect(call(query)).rejects.toThrow(words)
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

it('takes each field that some document may have', async () => {
  const [id, leaf] = [z.number(), z.object({ a: z.string() })]
  const tree: z.ZodType = z.lazy(() => z.object({ a: z.string().optional(), children: z.array(tree).optional() }))
  const cases: [field: string, schema: unknown, fields: object][] = [
    ['a', z.looseObject({ id }), { a: 'x' }],
    ['a', z.object({ id }).catchall(z.string()), { a: 'x' }],
    ['a', z.intersection(z.object({ id }), leaf), { a: 'x' }],
    ['a', z.union([z.strictObject({ id }), leaf.extend({ id })]), { a: 'x' }],
    ['a', z.object({ id }).transform(one => ({ ...one, a: 'x' })), {}],
    ['a', v.objectWithRest({ id: v.number() }, v.string()), { a: 'x' }],
    ['a', v.intersect([v.object({ id: v.number() }), v.object({ a: v.string() })]), { a: 'x' }],
    ['a', { '~standard': { version: 1, vendor: 'own', validate: (value: unknown) => ({ value }) } }, { a: 'x' }],
    ['in.a', z.object({ id, 'in.a': z.string() }), { 'in.a': 'x' }],
    ['in.a', z.object({ id, in: z.json() }), { in: { a: 'x' } }],
    ['in.a', z.object({ id, in: z.partialRecord(z.enum(['a', 'b']), z.string()) }), { in: { a: 'x' } }],
    ['in.a', z.object({ id, in: z.set(leaf) }), { in: new Set([{ a: 'x' }]) }],
    ['in.a', z.object({ id, in: z.tuple([id, leaf]) }), { in: [1, { a: 'x' }] }],
    ['in.a', z.object({ id, in: leaf.nullable().catch(null).readonly() }), { in: { a: 'x' } }],
    ['in.a', z.object({ id, in: z.string().transform(a => ({ a })) }), { in: 'x' }],
    ['in.children.children.a', z.object({ id, in: tree }), { in: { children: [{ children: [{ a: 'x' }] }] } }],
  ]
  for (const [i, [field, schema, fields]] of cases.entries()) {
    const things = collection({ schema: schema as z.ZodType<{ id: number }, { id: number }>, key: 'id' })
    await using db = createDatabase(await openLoneCore(), undefined, { collections: collectionLayer({ things }) })
    await db.collections.things.put({ id: 1, ...fields })
    const query: object = { where: { [field]: { eq: 'x', not: 'y' } }, orderBy: field }
    expect([i, await db.collections.things.count(query)]).toEqual([i, 1])
  }
})
