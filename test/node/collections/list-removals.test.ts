/** Removals from lists, and values with a fallback. */
import { expect, onTestFinished, test } from 'vitest'
import { z } from 'zod'
import { arrayRemove, collection, openDatabase } from '../../../platform/node/entry.ts'

async function shopOf() {
  const schema = z.object({
    id: z.string(),
    lines: z.array(z.object({ id: z.string(), size: z.string() })).default([]),
    count: z.number().catch(1).default(1),
  })
  const collections = { carts: collection({ schema, key: 'id' }) }
  const db = await openDatabase({ name: crypto.randomUUID(), storage: 'memory', collections, offline: true })
  onTestFinished(() => db.close())
  return db
}

test('a double click removes one of two sizes of a product', async () => {
  const { carts } = (await shopOf()).collections
  const [small, large] = [
    { id: 'shirt', size: 'S' },
    { id: 'shirt', size: 'L' },
  ]
  await carts.insert({ id: 'a', lines: [small, large] })
  await carts.update('a', { lines: arrayRemove(small) })
  await carts.update('a', { lines: arrayRemove(small) })
  expect((await carts.get('a'))!.lines).toEqual([large])
})

test('a draft stores the fallback for an invalid input', async () => {
  const db = await shopOf()
  await db.collections.carts.insert({ id: 'a', count: 3 })
  await db.draft.carts.update('a', { count: Number('many') }).committed
  expect((await db.collections.carts.get('a'))!.count).toBe(1)
})
