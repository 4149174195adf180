/**
 * With the planner, each query gives the documents that 0.4 has found, in the same order. Each
 * store has drawn indexes and 200 drawn documents. Half of these were written without the indexes.
 */
import { expect, onTestFinished, test } from 'vitest'
import { openDatabase } from '../../../platform/node/entry.ts'
import type { CollectionDefinition } from '../../../src/api/types.ts'
import { type Files, putFiles, readFixture } from '../../released/fixture.ts'
import { type Item, schema } from '../../unit/collections/sorted-model.ts'
import { temporaryFolder } from '../cli-kit.ts'

interface StoredIndexes {
  readonly files: Files
  readonly indexes: readonly object[]
  /** `pages`: the ids of the result, and of the result after its second document. */
  readonly answers: readonly { readonly query: object; readonly pages: number[][]; readonly count: number }[]
}

const stores = readFixture<StoredIndexes[]>('0.4', 'indexes')

/** Leaves out the conditions without a value, which 0.4 has ignored. Undefined if none is left. */
function withoutGaps(part: unknown): unknown {
  if (part?.constructor !== Object) return part
  const kept = Object.entries(part).flatMap(([name, one]) => {
    const value = withoutGaps(one)
    return value === undefined ? [] : [[name, value]]
  })
  return kept.length === 0 ? undefined : Object.fromEntries(kept)
}

test.each(stores)('the answers of 0.4 over its store %#', async ({ files, indexes, answers }) => {
  const folder = temporaryFolder()
  onTestFinished(() => folder.remove())
  putFiles(folder.path, files)
  const definition: CollectionDefinition<Item, Item, number, object, object> = {
    schema,
    key: 'id',
    indexes: { ...indexes } as never,
  }
  await using db = await openDatabase({
    name: 'items',
    storage: { dir: folder.path },
    collections: { items: definition },
  })
  const { items } = db.collections
  const own = []
  for (const { query: stored } of answers) {
    const query = withoutGaps(stored) ?? {}
    const found = await items.find(query)
    const rest = await items.find({ ...query, after: found[1] } as object)
    own.push({
      query: stored,
      pages: [found, rest].map(page => page.map(({ id }) => id)),
      count: await items.count(query),
    })
  }
  expect(own).toEqual(answers)
})
