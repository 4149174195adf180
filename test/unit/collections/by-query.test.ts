/** K30: `updateMany` and `deleteMany`. */

import { type } from 'arktype'
import * as fc from 'fast-check'
import * as v from 'valibot'
import { expect, it, onTestFinished } from 'vitest'
import { z } from 'zod'
import type { CollectionDefinitions } from '../../../src/api/collection-types.ts'
import { createDatabase } from '../../../src/app/assembly/create-database.ts'
import { collection } from '../../../src/app/collections/define.ts'
import { collectionLayer } from '../../../src/app/collections/layer.ts'
import { increment, patch } from '../../../src/app/collections/operators.ts'
import { HarmonyError } from '../../../src/base/errors.ts'
import { convertDocument } from '../../../src/index.ts'
import type { Core } from '../../../src/kv/ports/ports.ts'
import { openLoneCore } from '../../support/lone-core.ts'

const declared = {
  schema: z.object({
    id: z.number(),
    rank: z.number(),
    links: z.array(z.number()).optional(),
    tags: z.array(z.number()).optional(),
    place: z.object({ city: z.string() }).optional(),
  }),
  key: 'id',
  indexes: { byRank: ['rank'], byTag: ['tags'] },
  references: { links: 'items' },
} as const
const upTo = (length: number) => Array.from({ length }, (_, i) => i)
const batches = { atomic: false }

async function filled(count: number) {
  const core = await openLoneCore()
  onTestFinished(() => core.close())
  const seen = { reads: 0, keys: [] as number[], onRead: (): void => {} }
  const noted = <T>(read: () => T): T => {
    seen.reads++
    seen.onRead()
    return read()
  }
  const getMany: Core['getMany'] = (keys, options) => {
    seen.keys.push(keys.length)
    return noted(() => core.getMany(keys, options))
  }
  const scan: Core['scan'] = request => noted(() => core.scan(request))
  const over: Core = Object.create(core, { getMany: { value: getMany }, scan: { value: scan } })
  const open = <C extends CollectionDefinitions>(definitions: C) =>
    createDatabase(over, undefined, { collections: collectionLayer(definitions) })
  const db = open({ items: collection(declared) })
  await db.collections.items.insertMany(upTo(count).map(id => ({ id, rank: id })))
  return { db, items: db.collections.items, seen, open }
}

it('refuses a query that would select the wrong documents, also in a transaction', async () => {
  const { db, items } = await filled(2)
  for (const [query, words] of [
    [undefined, '{} selects all'],
    [[1], 'takes a query'],
    [{ rank: 1 }, 'unknown option'],
    [{ rank: undefined }, 'rank is undefined'],
    [{ where: undefined }, 'where is undefined'],
    [{ where: { rank: { not: { lt: undefined } } } }, 'where.rank.not.lt is undefined'],
    [{ where: { rank: { anyOf: [1, undefined] } } }, 'anyOf[1] is undefined'],
    [{ where: { rank: {} } }, 'where.rank is {}'],
    [{ index: 'byRank', eq: [undefined] }, 'eq[0]'],
    [{ where: { or: [{ id: 7 }, { or: [{ rank: undefined }] }] } }, 'where.or[1].or[0].rank is undefined'],
    [{ where: { or: [{ 'place.town': null }] } }, 'it has place.city'],
    [{ orderBy: ['id', { rnak: 'desc' }], limit: 1 }, 'lacks'],
    [{ filter: async () => false }, 'must not be async'],
    [{ where: { or: [{ id: { not: { anyOf: ['1'] } } }] } }, 'where.or[0].id.not.anyOf is "1"'],
    [{ orderBy: { rank: undefined }, offset: 1 }, 'orderBy.rank is undefined'],
    [{ index: undefined, limit: 1 }, 'index is undefined'],
    [{ where: { id: { not: undefined } } }, 'where.id.not is undefined'],
    [{ orderBy: 'rank', after: null }, 'after is null'],
    [{ after: undefined, limit: undefined }, 'after is undefined'],
    [{ offset: undefined, limit: Number.POSITIVE_INFINITY }, 'offset is undefined'],
    [{ where: { rnak: null } }, 'lacks; it has id, rank'],
  ] as [never, string][]) {
    const refusal = { code: 'VALIDATION', message: expect.stringContaining(words) }
    await expect(items.deleteMany(query, batches)).rejects.toMatchObject(refusal)
    await expect(db.transaction(tx => void tx.collections.items.updateMany(query, {}))).rejects.toMatchObject(refusal)
  }
  await expect(items.updateMany({}, structuredClone({ place: patch({}) }) as never)).rejects.toThrow('does not survive')
  await expect(items.updateMany({ gt: 9 }, 7 as never)).rejects.toThrow('or a function')
  await expect(items.deleteMany({}, { ...batches, idempotencyKey: 'k' })).rejects.toThrow('one commit')
  await expect(db.transaction(tx => tx.collections.items.deleteMany({}, batches as never))).rejects.toThrow('atomic')
  expect(await items.deleteMany({})).toEqual({ count: 2 })
})

it.each([
  [
    'zod',
    z.object({ id: z.number(), at: z.array(z.object({ x: z.number() })), any: z.looseObject({ a: z.number() }) }),
  ],
  [
    'valibot',
    v.object({ id: v.number(), at: v.array(v.object({ x: v.number() })), any: v.looseObject({ a: v.number() }) }),
  ],
  ['ArkType', type({ id: 'number', at: [{ x: 'number' }, '[]'], any: { a: 'number', '[string]': 'number' } })],
])('knows the fields of %s', async (_, schema) => {
  const { others } = (await filled(0)).open({
    others: collection({ schema: schema as z.ZodType<{ id: number }>, key: 'id' }),
  }).collections
  const deleteBy = (field: string) => others.deleteMany({ where: { [field]: null } })
  for (const field of ['id', 'at.x', 'any.b']) expect(await deleteBy(field)).toEqual({ count: 0 })
  for (const field of ['x', 'at.y', 'id.x', 'constructor']) await expect(deleteBy(field)).rejects.toThrow('lacks')
})

it('tells a field that a transform adds from a misspelt one', async () => {
  const schema = z.object({ id: z.number() }).transform(({ id }) => ({ id, twice: 2 * id }))
  const { others } = (await filled(0)).open({ others: collection({ schema, key: 'id' }) }).collections
  await others.insertMany([{ id: 1 }, { id: 2 }])
  await expect(others.deleteMany({ where: { twise: { not: 2 } } } as never)).rejects.toThrow('lacks')
  expect(await others.deleteMany({ where: { twice: { not: 2 } } })).toEqual({ count: 1 })
})

it.each([true, false])('changes what find returns (atomic: %s)', async atomic => {
  const { items } = await filled(50)
  const { cursor } = await items.page({ orderBy: { rank: 'desc' }, limit: 7 })
  for (const query of [
    { where: { rank: { gte: 10 } } },
    { where: { or: [{ rank: 3 }, { id: { gt: 30 } }] }, offset: 2 },
    { orderBy: { rank: 'desc' }, after: cursor, offset: 3, limit: 20 },
    { orderBy: ['place.city', { id: 'desc' }], offset: 5, filter: ({ id }: { id: number }) => id % 2 === 0 },
    { orderBy: 'place.city', limit: 20 },
    { after: null, offset: undefined, limit: 5 },
    { offset: 0 },
  ] as const) {
    const city = JSON.stringify(query)
    const ids = (await items.find(query)).map(({ id }) => id).sort((a, b) => a - b)
    expect(await items.updateMany(query, { place: { city } }, { atomic })).toEqual({ count: ids.length })
    expect((await items.find({ where: { 'place.city': city } })).map(({ id }) => id)).toEqual(ids)
  }
})

it('changes nothing if it is too large or one document fails, and batches shrink until they fit', async () => {
  const { db, items } = await filled(50)
  const tags = upTo(700)
  await expect(items.updateMany({}, { tags })).rejects.toThrow('Nothing was changed. With { atomic: false }')
  await db.transaction(async tx => {
    const failing = tx.collections.items.updateMany({}, one => ({ ...one, tags: [one.id === 7 ? Number.NaN : 1] }))
    await expect(failing).rejects.toThrow('the document 7')
  })
  expect(await items.count({ where: { tags: null } })).toBe(50)
  expect(await items.updateMany({}, { tags }, batches)).toEqual({ count: 50 })
})

it('checks each document again, and outlasts its snapshot', async () => {
  const { items, seen } = await filled(600)
  const lostAt = seen.reads + 4
  seen.onRead = () => {
    if (seen.reads === lostAt) throw new HarmonyError('SNAPSHOT_TOO_OLD', 'evicted')
  }
  const others = () =>
    Promise.all([items.update(500, { rank: -1 }), items.delete(501), items.insert({ id: 600, rank: 0 })])
  let written: Promise<unknown> | undefined
  const move = async (one: { rank: number }) => {
    written ??= others()
    await written
    return { ...one, rank: one.rank + 1000 }
  }
  expect(await items.updateMany({ index: 'byRank', gte: 0 }, move as never, batches)).toEqual({ count: 598 })
  expect(await items.find({ filter: ({ id, rank }) => rank !== id + 1000 })).toEqual([
    { id: 500, rank: -1 },
    { id: 600, rank: 0 },
  ])
})

it('reports progress, and stops at an abort', async () => {
  const { items } = await filled(300)
  const [stop, counts] = [new AbortController(), [] as number[]]
  const onProgress = ({ count }: { count: number }) => counts.push(count) === 2 && stop.abort()
  const deleting = items.deleteMany({}, { ...batches, signal: stop.signal, onProgress })
  await expect(deleting).rejects.toMatchObject({ code: 'ABORTED', maybeCommitted: true })
  expect([counts.length, await items.count()]).toEqual([2, 300 - counts[1]!])
})

it('needs no read for each document', async () => {
  const { items, seen } = await filled(1000)
  seen.reads = 0
  expect(await items.deleteMany({ index: 'byRank', gte: 0 })).toEqual({ count: 1000 })
  expect(seen.reads).toBeLessThan(20)
})

const texts = collection({
  schema: z.object({ id: z.number(), rank: z.number(), text: z.string().optional() }),
  key: 'id',
  indexes: { byRank: ['rank'] },
})

it.each(['serializable', 'snapshot'] as const)('reads each document once, at the level %s', async isolation => {
  const { seen, open } = await filled(0)
  const db = open({ texts })
  await db.collections.texts.insertMany(upTo(900).map(id => ({ id, rank: id })))
  seen.keys = []
  await db.collections.texts.deleteMany({ where: { rank: { lt: 600 } } })
  expect(seen.keys).toEqual([1, 600, 1])
  let attempts = 0
  const raise = async (tx: Pick<typeof db, 'collections'>) => {
    await tx.collections.texts.updateMany({}, { rank: increment(1000) })
    if (attempts++ === 0) await db.collections.texts.update(700, { rank: 0 })
  }
  await db.transaction(tx => raise(tx as never), { isolation })
  expect(attempts).toBe(2)
  expect(await db.collections.texts.find({ index: 'byRank', lt: 1600 })).toEqual([{ id: 700, rank: 1000 }])
  expect(await db.collections.texts.count({ index: 'byRank' })).toBe(300)
})

it.each([true, false])('hands on no document that a filter has changed (atomic: %s)', async atomic => {
  const list = (await filled(0)).open({ texts }).collections.texts
  await list.insertMany(upTo(6).map(id => ({ id, rank: id })))
  const filter = (document: { id: number }) => Object.assign(document, { rank: -1 }).id > 1
  await list.updateMany({ filter }, { rank: increment(10) }, { atomic })
  await list.deleteMany({ index: 'byRank', lt: 14, filter }, { atomic })
  expect((await list.find({ index: 'byRank' })).map(({ rank }) => rank)).toEqual([0, 1, 14, 15])
  expect(await list.count({ index: 'byRank' })).toBe(4)
})

it('retains a bounded part of its selection, and reads the rest again', async () => {
  const { seen, open } = await filled(0)
  const list = open({ texts }).collections.texts
  await list.insertMany(upTo(120).map(id => ({ id, rank: id, text: 'x'.repeat(100_000) })))
  seen.keys = []
  expect(await list.deleteMany({})).toEqual({ count: 120 })
  expect(seen.keys.at(-1)).toBeGreaterThan(30)
  expect(seen.keys.at(-1)).toBeLessThan(60)
  expect(await list.count({ index: 'byRank' })).toBe(0)
})

it('deletes documents that refer to each other, unless one that stays refers to them', async () => {
  const { items } = await filled(0)
  const graph = fc.array(fc.array(fc.nat(39), { maxLength: 2 }), { minLength: 40, maxLength: 40 })
  const property = fc.property(graph, fc.nat(3), fc.boolean(), async (links, lte, atomic) => {
    await items.insertMany(upTo(40).map(id => ({ id, rank: 0 })))
    await items.updateMany({}, one => ({ ...one, links: links[one.id] }))
    const isReferred = links.slice(lte + 1).some(some => some.some(id => id <= lte))
    const outcome = await items.deleteMany({ lte }).catch(error => error.code)
    expect(outcome).toEqual(isReferred ? 'REFERENCED' : { count: lte + 1 })
    expect(await items.deleteMany({}, { atomic })).toEqual({ count: isReferred ? 40 : 39 - lte })
  })
  await fc.assert(property, { numRuns: 30 })
})

async function withUnmigratable() {
  const { open } = await filled(4)
  const migrate = ({ id }: { id: number }) => ({ id, rank: id === 0 ? Number.NaN : 10 * id })
  return open({ items: collection({ ...declared, migrations: { 2: [convertDocument(migrate)] } }) }).collections.items
}

it('selects by migrated values, and fails as find does at a document that cannot be migrated', async () => {
  const items = await withUnmigratable()
  expect(await items.updateMany({ where: { rank: 30 } }, { tags: [1] })).toEqual({ count: 1 })
  await expect(items.updateMany({}, { tags: [2] })).rejects.toMatchObject({ code: 'VALIDATION' })
  for (const query of [
    { where: { rank: { lt: 30 } } },
    { where: { id: 0, tags: null } },
    { where: { or: [{ id: 1 }, { tags: null }] } },
    { index: 'byRank', lt: 30 },
    { index: 'byRank', limit: 1 },
    { orderBy: { rank: 'desc' }, offset: 1 },
  ] as const) {
    const { code, message: ofFind } = await items.find(query).catch(error => error)
    const message = expect.stringContaining(`${ofFind}. deleteMany cannot`)
    for (const atomic of [true, false])
      await expect(items.deleteMany(query, { atomic })).rejects.toMatchObject({ code, message })
  }
  expect(await items.deleteMany({ where: { rank: { gt: 10 } } })).toEqual({ count: 2 })
  expect(await items.count()).toBe(2)
})

it.each([
  [{}, 4],
  [{ where: {}, orderBy: 'rank' }, 4],
  [{ index: 'byRank' }, 4],
  [{ limit: 2 }, 2],
  [{ lte: 1 }, 2],
  [{ where: { or: [{ id: { anyOf: [0, 1] } }, { id: 3 }] } }, 3],
] as const)('deletes a document that cannot be migrated with %j', async (query, count) => {
  expect(await (await withUnmigratable()).deleteMany(query)).toEqual({ count })
})

const ranked = { ...declared, indexes: { rank: { on: ['rank'], unique: true } } } as const

it.each(['ready', 'new', 'migrating'])('judges a %s unique index on the result of the whole call', async state => {
  const ranks = fc.oneof(fc.shuffledSubarray(upTo(6), { minLength: 1 }), fc.array(fc.nat(5), { minLength: 1 }))
  const property = fc.property(ranks, async given => {
    const { open } = await filled(state === 'ready' ? 0 : 4)
    const { items } = open({
      items: collection({ ...ranked, migrations: state === 'migrating' ? { 2: [] } : {} }),
    }).collections
    if (state === 'ready') await items.insertMany(upTo(4).map(id => ({ id, rank: id })))
    const wanted = upTo(4).map(id => given[id] ?? id)
    const isUnique = new Set(wanted).size === 4
    const moving = items.updateMany({ lt: given.length }, one => ({ ...one, rank: given[one.id]! }))
    expect(
      await moving.then(
        () => 'moved',
        error => error.code,
      ),
    ).toBe(isUnique ? 'moved' : 'UNIQUE')
    const stored = (isUnique ? wanted : upTo(4)).map((rank, id) => ({ id, rank }))
    expect(await items.find({ index: 'rank' })).toEqual(stored.sort((a, b) => a.rank - b.rank))
    for (const { rank } of stored) await expect(items.insert({ id: 9, rank })).rejects.toMatchObject({ code: 'UNIQUE' })
  })
  await fc.assert(property, { numRuns: 40, seed: 1 })
})

it('passes unique values on across batches, and back within a transaction', async () => {
  const db = (await filled(0)).open({ items: collection(ranked) })
  const { items } = db.collections
  await items.insertMany(upTo(200).map(id => ({ id, rank: id })))
  await expect(items.updateMany({ lt: 199 }, { rank: increment(1) }, batches)).rejects.toMatchObject({ code: 'UNIQUE' })
  expect(await items.updateMany({}, { rank: increment(1) }, batches)).toEqual({ count: 200 })
  await db.transaction(async tx => {
    for (const by of [1, -1, 2]) await tx.collections.items.updateMany({}, { rank: increment(by) })
  })
  expect(await items.find({ index: 'rank' })).toEqual(upTo(200).map(id => ({ id, rank: id + 3 })))
})

it('stores the unique values that a function draws', async () => {
  const { items } = (await filled(0)).open({ items: collection(ranked) }).collections
  await items.insertMany(upTo(200).map(id => ({ id, rank: id })))
  let next = 1000
  await items.updateMany({}, one => ({ ...one, rank: next++ }))
  expect(await items.find({ index: 'rank' })).toEqual(upTo(200).map(id => ({ id, rank: id + 1000 })))
})
