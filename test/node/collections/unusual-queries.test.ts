/** Correct queries that the check against the schema must let pass. */
import { type } from 'arktype'
import * as v from 'valibot'
import { expect, onTestFinished, test } from 'vitest'
import { z } from 'zod'
import { arrayRemove, arrayUnion, collection, openDatabase, patch } from '../../../platform/node/entry.ts'

interface Rows {
  putMany(rows: readonly object[]): Promise<unknown>
  find(query: object): Promise<readonly { readonly id: number }[]>
  liveCount(query: object): { readonly ready: Promise<number> }
  deleteMany(query: object): Promise<{ readonly count: number }>
}

/** A collection with these rows for each schema. */
async function filled(schemas: readonly unknown[], rows: readonly object[], indexes = {}) {
  const declared = schemas.map((schema, i) => [`c${i}`, collection({ schema, key: 'id', indexes } as never)])
  const db = await openDatabase({ name: 'app', storage: 'memory', collections: Object.fromEntries(declared) })
  onTestFinished(() => db.close())
  const collections = Object.values(db.collections) as unknown as Rows[]
  for (const one of collections) await one.putMany(rows)
  return collections
}

const idsIn = async (rows: Rows, query: object) => (await rows.find(query)).map(({ id }) => id)

test('a search box asks all columns with startsWith', async () => {
  const schemas = [
    z.object({ id: z.number(), name: z.string(), at: z.date(), done: z.boolean(), box: z.object({ kg: z.number() }) }),
    v.object({ id: v.number(), name: v.string(), at: v.date(), done: v.boolean(), box: v.object({ kg: v.number() }) }),
    type({ id: 'number', name: 'string', at: 'Date', done: 'boolean', box: { kg: 'number' } }),
  ]
  const rows = ['1 tea', 'milk'].map((name, id) => ({ id, name, at: new Date(1), done: true, box: { kg: 1 } }))
  const or = ['id', 'name', 'at', 'done', 'box', 'box.kg'].map(field => ({ [field]: { startsWith: '1' } }))
  for (const items of await filled(schemas, rows, { name: ['name'], at: ['at'] })) {
    expect(await idsIn(items, { where: { or } })).toEqual([0])
    expect(await idsIn(items, { where: { or: or.slice(0, 3) }, orderBy: 'at' })).toEqual([0])
    expect(await Promise.all(or.map(where => idsIn(items, { where })))).toEqual([[], [0], [], [], [], []])
    expect(await items.liveCount({ where: { or } }).ready).toBe(1)
    expect(await items.deleteMany({ where: { or } })).toEqual({ count: 1 })
  }
})

test('a key that the pattern of its map does not match has any type', async () => {
  const schemas = [
    z.object({ id: z.number(), facts: z.looseRecord(z.string().regex(/_cm$/), z.number()) }),
    type({ id: 'number', facts: { '[/_cm$/]': 'number' } }),
    type({ id: 'number', facts: { '[symbol]': 'number' } }),
  ]
  const rows = ['2025', '2026'].map((since, id) => ({ id, facts: { width_cm: 40, since } }))
  for (const items of await filled(schemas, rows)) {
    expect(await idsIn(items, { where: { 'facts.since': { gte: '2026' } } })).toEqual([1])
    expect(await idsIn(items, { orderBy: 'facts.since', after: rows[0] })).toEqual([1])
    expect(await items.deleteMany({ where: { 'facts.since': { not: '2026' } } })).toEqual({ count: 1 })
  }
})

test('a range finds the optional and the last elements of a tuple', async () => {
  const schemas = [
    type({ id: 'number', cells: ['...', 'string[]', 'number'] }),
    type({ id: 'number', cells: ['string', 'number?', '...', 'string[]'] }),
  ]
  for (const items of await filled(schemas, [{ id: 0, cells: ['sum', 5] }]))
    expect(await idsIn(items, { where: { cells: { gt: 1 } } })).toEqual([0])
})

test('a write sets a key that the pattern of its map does not match', async () => {
  for (const schema of [
    z.object({ id: z.number(), facts: z.looseRecord(z.string().regex(/_cm$/), z.array(z.string().trim())) }),
    type({ id: 'number', facts: { '[/_cm$/]': 'string.trim[]' } }),
  ]) {
    const items = collection({ schema: schema as z.ZodType<{ id: number; facts: object }>, key: 'id' })
    const db = await openDatabase({ name: 'app', storage: 'memory', collections: { items }, offline: true })
    onTestFinished(() => db.close())
    await db.collections.items.put({ id: 0, facts: { tags: [' a', ' b'] } })
    await db.collections.items.update(0, { facts: patch({ by: 'ada', tags: arrayUnion(' c') }) })
    await db.collections.items.update(0, { facts: patch({ tags: arrayRemove(' a') }) })
    await db.draft.items.update(0, { facts: patch({ since: '2026', tags: arrayUnion(' d') }) }).committed
    await db.draft.items.update(0, { facts: patch({ tags: arrayRemove(' b') }) }).committed
    expect((await db.collections.items.get(0))?.facts).toEqual({ by: 'ada', since: '2026', tags: [' c', ' d'] })
  }
})
