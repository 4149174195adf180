/** Counts of more entries than one message reads. `query-model.test.ts` draws the small ones. */
import { expect, onTestFinished, test, vi } from 'vitest'
import { z } from 'zod'
import { createDatabase } from '../../../src/app/assembly/create-database.ts'
import { collection } from '../../../src/app/collections/define.ts'
import { collectionLayer } from '../../../src/app/collections/layer.ts'
import { openLoneCore } from '../../support/lone-core.ts'

const schema = z.object({ id: z.number(), tags: z.array(z.number()) })
const collections = { notes: collection({ schema, key: 'id', indexes: { byTag: ['tags'] } }) }
const size = 12_000

async function loaded(cacheBytes: number, space?: string) {
  const core = await openLoneCore({ cacheBytes })
  const db = createDatabase(core, undefined, { collections: collectionLayer(collections) })
  onTestFinished(() => db.close())
  const { notes } = (space === undefined ? db : db.space(space)).collections
  for (let first = 0; first < size; first += 1000)
    await notes.insertMany(Array.from({ length: 1000 }, (_, i) => ({ id: first + i, tags: i < 10 ? [] : [0, i] })))
  await notes.delete(500)
  const expectCounts = async (): Promise<void> => {
    expect(await notes.count()).toBe(size - 1)
    expect(await notes.count({ index: 'byTag' })).toBe(size - 121)
    expect(await notes.count({ index: 'byTag', eq: [0] })).toBe(size - 121)
    expect(await notes.count({ limit: 10_500 })).toBe(10_500)
  }
  return { core, expectCounts }
}

test('a count of entries in memory takes one message, and has a document with a list once', async () => {
  const { core, expectCounts } = await loaded(16 << 20)
  const scan = vi.spyOn(core, 'scan')
  await expectCounts()
  expect(scan.mock.calls.filter(([{ count }]) => count !== undefined)).toHaveLength(4)
}, 60_000)

test('a count in a space continues where the cache ends', async () => {
  const { expectCounts } = await loaded(1 << 18, 'other')
  await expectCounts()
}, 60_000)
