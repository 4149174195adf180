/** Removals from lists, and values with a fallback, that a release has stored correctly. */
import { expect, onTestFinished } from 'vitest'
import { z } from 'zod'
import { type Package, testProgram } from './program.ts'

async function shopOf({ collection, openDatabase }: Package) {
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

testProgram('0.6', 'a double click removes one of two sizes of a product', async ({ harmony }) => {
  const { carts } = (await shopOf(harmony)).collections
  const [small, large] = [
    { id: 'shirt', size: 'S' },
    { id: 'shirt', size: 'L' },
  ]
  await carts.insert({ id: 'a', lines: [small, large] })
  await carts.update('a', { lines: harmony.arrayRemove(small) })
  await carts.update('a', { lines: harmony.arrayRemove(small) })
  expect((await carts.get('a'))!.lines).toEqual([large])
})

testProgram('0.6', 'a draft stores the fallback for an invalid input', async ({ harmony }) => {
  const db = await shopOf(harmony)
  await db.collections.carts.insert({ id: 'a', count: 3 })
  await db.draft.carts.update('a', { count: Number('many') }).committed
  expect((await db.collections.carts.get('a'))!.count).toBe(1)
})
