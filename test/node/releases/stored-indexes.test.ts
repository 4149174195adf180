/** With the planner, each query of 0.4 gives the same documents in the same order. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { openDatabase } from '../../../platform/node/entry.ts'
import type { CollectionDefinition } from '../../../src/api/types.ts'
import { seededRandom } from '../../../src/base/random.ts'
import { buildOf } from '../../released/builds.ts'
import { seedsOf } from '../../support/seeds.ts'
import { type Item, indexesOf, itemOf, queryOf, schema } from '../../unit/collections/sorted-model.ts'

test.each(seedsOf(3, 60))('over a store that 0.4 has written, SEED=%i', async seed => {
  const random = seededRandom(seed)
  const dir = mkdtempSync(join(tmpdir(), 'harmonydb-queries-'))
  onTestFinished(() => rmSync(dir, { recursive: true }))
  const indexes = indexesOf(random)
  const openWith = (build: typeof openDatabase, declared: typeof indexes) => {
    const items: CollectionDefinition<Item, Item, number, object, object> = {
      schema,
      key: 'id',
      indexes: { ...declared } as never,
    }
    return build({ name: 'items', storage: { dir }, collections: { items } })
  }
  const released = (await buildOf('0.4')).openDatabase as typeof openDatabase
  for (const [from, declared] of [
    [0, indexes],
    [100, []],
  ] as const) {
    await using db = await openWith(released, [...declared])
    const isOdd = () => from > 0 && seed % 2 === 0 && random.chance(0.05)
    await db.collections.items.insertMany(Array.from({ length: 100 }, (_, i) => itemOf(random, from + i, isOdd())))
  }
  const queries = Array.from({ length: 150 }, () => {
    const { where, reverse, limit } = queryOf(random, indexes)
    const index = random.chance(0.3) ? `${random.below(indexes.length)}` : undefined
    return { index, where: { ...where, or: undefined }, reverse, limit }
  })
  const answersOf = async (build: typeof openDatabase) => {
    await using db = await openWith(build, indexes)
    const { items } = db.collections
    const answers = []
    for (const query of queries as object[]) {
      const found = await items.find(query)
      const rest = await items.find({ ...query, after: found[1] } as object)
      answers.push([query, [found, rest].map(page => page.map(({ id }) => id)), await items.count(query)])
    }
    return answers
  }
  const before = await answersOf(released)
  expect(await answersOf(openDatabase)).toEqual(before)
})
