/** `upsert` on a collection and in a transaction. */
import { type } from 'arktype'
import * as v from 'valibot'
import { describe, expect } from 'vitest'
import { z } from 'zod'
import { arrayRemove, arrayUnion, collection, convertDocument, increment, patch } from '../../../src/index.ts'
import { onDevice } from './device.ts'

let drawn = 0
const draw = (): string => `drawn ${drawn++}`

const ofZod = z.object({
  id: z.string(),
  owner: z.string(),
  note: z.string().optional(),
  token: z.string().default(draw),
  stock: z.number().min(0).default(10),
  tags: z.array(z.string()).default(['new']),
  look: z.object({ theme: z.string(), size: z.number() }).default({ theme: 'light', size: 1 }),
})

const schemas = {
  zod: ofZod,
  'asynchronous zod': ofZod.refine(async () => true),
  valibot: v.object({
    id: v.string(),
    owner: v.string(),
    note: v.optional(v.string()),
    token: v.optional(v.string(), draw),
    stock: v.optional(v.pipe(v.number(), v.minValue(0)), 10),
    tags: v.optional(v.array(v.string()), ['new']),
    look: v.optional(v.object({ theme: v.string(), size: v.number() }), { theme: 'light', size: 1 }),
  }),
  arktype: type({
    id: 'string',
    owner: 'string',
    'note?': 'string',
    token: ['string', '=', draw],
    stock: 'number >= 0 = 10',
    tags: ['string[]', '=', () => ['new']],
    look: [{ theme: 'string', size: 'number' }, '=', () => ({ theme: 'light', size: 1 })],
  }),
}

const owner = 'ada'
const invalid = { code: 'VALIDATION' }

describe.each(Object.entries(schemas))('with %s', (_, schema) => {
  const collections = { all: collection({ schema: schema as typeof ofZod, key: 'id' }) }

  onDevice('defaults fill a new document, and replace no stored value', async ({ open }) => {
    const db = open(collections)
    const { document } = await db.collections.all.upsert('a', { owner, note: 'first', stock: 3 })
    expect(document).toMatchObject({ id: 'a', note: 'first', stock: 3, tags: ['new'], token: expect.any(String) })
    const { note: _, ...rest } = document
    const second = await db.transaction(tx =>
      tx.collections.all.upsert('a', { id: 'a', owner: 'bob', note: undefined, stock: undefined }),
    )
    expect([second, await db.collections.all.get('a')]).toEqual([1, 2].map(() => ({ ...rest, owner: 'bob' })))
  })

  onDevice('operators start from the defaults', async ({ open }) => {
    const db = open(collections)
    const change = { owner, stock: increment(-4), tags: arrayUnion('red'), look: patch({ size: increment(1) }) }
    const first = { stock: 6, tags: ['new', 'red'], look: { theme: 'light', size: 2 }, token: expect.any(String) }
    expect((await db.collections.all.upsert('a', change)).document).toMatchObject(first)
    expect(await db.transaction(tx => tx.collections.all.upsert('b', change))).toMatchObject(first)
    expect((await db.collections.all.upsert('a', change)).document).toMatchObject({ stock: 2, look: { size: 3 } })
    await expect(db.collections.all.upsert('a', change)).rejects.toMatchObject(invalid)
    expect((await db.collections.all.upsert('c', { owner, tags: arrayRemove('new') })).document.tags).toEqual([])
  })

  onDevice('K37 what could not insert is refused, even if the document exists', async ({ open }) => {
    const db = open(collections)
    const { document } = await db.collections.all.upsert('a', { owner, stock: 100 })
    const changes = [
      { stock: 1 },
      { owner: undefined },
      { owner, stock: increment(-11) },
      { owner, id: 'other' },
      { owner, 'look.size': 2 },
      () => document,
      [],
      null,
    ] as never[]
    for (const id of ['a', 'b'])
      for (const change of changes) {
        await expect(db.collections.all.upsert(id, change)).rejects.toMatchObject(invalid)
        await expect(db.transaction(tx => tx.collections.all.upsert(id, change))).rejects.toMatchObject(invalid)
      }
    await expect(db.collections.all.upsert('a', {} as never)).rejects.toMatchObject({
      message: expect.stringContaining('a plain value for each required field'),
      issues: [{ path: ['owner'] }],
    })
    await expect(db.collections.all.upsert({} as never, { owner })).rejects.toMatchObject({ code: 'INVALID_KEY' })
    expect(await db.collections.all.find()).toEqual([document])
  })
})

const lists = collection({
  schema: z.object({
    id: z.string(),
    token: z.string().default(draw),
    items: z.array(z.object({ id: z.string().default(draw), text: z.string() })).default([]),
    extra: z.object({ since: z.string().default(draw), size: z.number().default(0) }).prefault({}),
  }),
  key: 'id',
})

onDevice('K9 a transaction that runs again inserts the same defaults', async ({ open }) => {
  const db = open({ lists })
  await db.collections.lists.insert({ id: 'first' })
  const changes = [{}, { items: arrayUnion({ text: 'tea' }) }, { extra: patch({ size: 1 }) }]
  for (const [at, change] of changes.entries()) {
    const runs: unknown[] = []
    await db.transaction(async tx => {
      await tx.get('rival')
      if (runs.push(await tx.collections.lists.upsert(`${at}`, change)) === 1) await db.put('rival', at)
    })
    const stored = await db.collections.lists.get(`${at}`)
    expect(runs).toEqual([stored, stored])
  }
})

onDevice(
  'K9 a rerun that finds the document keeps the ids of new elements, and the stored defaults',
  async ({ open }) => {
    const db = open({ lists })
    await db.collections.lists.insert({ id: 'first' })
    const runs: { items: unknown[] }[] = []
    const theirs = { id: 'a', token: 'theirs', items: [{ id: 'milk', text: 'milk' }] }
    await db.transaction(async tx => {
      const made = await tx.collections.lists.upsert('a', { items: arrayUnion({ text: 'tea' }) })
      if (runs.push(made) === 1) await db.collections.lists.insert(theirs)
    })
    expect(await db.collections.lists.get('a')).toMatchObject({
      ...theirs,
      items: [...theirs.items, ...runs[0]!.items],
    })
  },
)

onDevice('K8 a transform takes effect once, and cannot change the id', async ({ open }) => {
  const schema = z.object({
    id: z.string().toLowerCase(),
    price: z.number().transform(euros => euros * 100),
    sold: z.number().default(0),
  })
  const { all } = open({ all: collection({ schema, key: 'id' }) }).collections
  for (const sold of [1, 2])
    expect((await all.upsert('a', { price: 2, sold: increment(1) })).document).toEqual({ id: 'a', price: 200, sold })
  expect((await all.upsert('b', { price: 3 })).document.price).toBe(300)
  await expect(all.upsert('A', { price: 1 })).rejects.toMatchObject({ ...invalid, issues: [{ path: ['id'] }] })
})

onDevice('a document that cannot be migrated is not replaced', async ({ open }) => {
  const schema = z.object({ id: z.string(), name: z.string().default('') })
  await open({ all: collection({ schema, key: 'id' }) }).collections.all.insert({ id: 'a', name: 'kept' })
  const failing = collection({
    schema,
    key: 'id',
    migrations: { 2: [convertDocument(() => Promise.reject(new Error('a bug')))] },
  })
  await expect(open({ all: failing }).collections.all.upsert('a', {})).rejects.toMatchObject(invalid)
  const mended = collection({ schema, key: 'id', migrations: { 2: [convertDocument((old: { id: string }) => old)] } })
  expect(await open({ all: mended }).collections.all.get('a')).toEqual({ id: 'a', name: 'kept' })
})

onDevice('K10 upserts take effect in the order of the calls, among other writes', async ({ open }) => {
  const { all } = open({ all: collection({ schema: ofZod, key: 'id' }) }).collections
  const take = { owner, stock: increment(-1) }
  const calls = [all.upsert('a', take), all.update('a', take), all.delete('a'), all.upsert('a', take)]
  expect((await Promise.all(calls)).map(one => one?.document.stock)).toEqual([9, 8, undefined, 9])
})
