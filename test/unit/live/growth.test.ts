/** The work of one write does not grow with results and collections that it does not concern. */
import { afterEach, expect, it, onTestFinished, vi } from 'vitest'
import { z } from 'zod'
import { createMemoryDirectory } from '../../../platform/memory/directory.ts'
import { nodeRandom } from '../../../platform/node/host.ts'
import { createDatabase } from '../../../src/app/assembly/create-database.ts'
import { collection } from '../../../src/app/collections/define.ts'
import { collectionLayer } from '../../../src/app/collections/layer.ts'
import { openDrafts } from '../../../src/app/drafts/open-drafts.ts'
import { openFileOutbox } from '../../../src/app/drafts/outbox/file-outbox.ts'
import { createLivePage } from '../../../src/app/live/live-page.ts'
import { ByteReader } from '../../../src/base/byte-codec.ts'
import { RangeSet } from '../../../src/kv/encoding/range-set.ts'
import { openLoneCore } from '../../support/lone-core.ts'

const notes = collection({ schema: z.object({ id: z.number(), text: z.string() }), key: 'id' })

afterEach(() => void vi.restoreAllMocks())

async function open(count = 0) {
  const collections = { notes, ...Object.fromEntries(Array.from({ length: count }, (_, i) => [`other${i}`, notes])) }
  const core = await openLoneCore()
  const layers = { collections: collectionLayer(collections), live: createLivePage }
  const db = createDatabase<typeof collections>(core, undefined, layers)
  onTestFinished(() => db.close())
  return { core, db }
}

it('after a write, only the function that ran again is compared with the feed', async () => {
  const { db } = await open()
  const results = Array.from({ length: 200 }, (_, key) => db.live([key], state => state.get(key)))
  for (const result of results) result.subscribe(() => {})
  await Promise.all(results.map(({ ready }) => ready))
  const covers = vi.spyOn(RangeSet.prototype, 'covers')
  await db.put(7, 'new')
  expect(results[7]!.current).toBe('new')
  expect(covers.mock.calls.flatMap(([{ ranges }]) => ranges).length).toBe(1)
})

async function numbersDecodedByDrafts(collections: number): Promise<number> {
  const { core, db } = await open(collections)
  const outbox = await openFileOutbox(createMemoryDirectory(), nodeRandom)
  await openDrafts(db, { core, outbox, mutators: {}, random: nodeRandom })
  for (const one of Object.values(db.collections)) await one.put({ id: 1, text: '' })
  const list = db.collections.notes.live()
  list.subscribe(() => {})
  await list.ready
  await db.draft.notes.update(1, { text: 'first' }).committed
  const decode = vi.spyOn(ByteReader.prototype, 'varint').mockClear()
  for (const text of 'abc') await db.draft.notes.update(1, { text }).committed
  expect(await db.collections.notes.get(1)).toMatchObject({ text: 'c' })
  return decode.mock.calls.length
}

it('a draft decodes about as much with 100 collections as with 10', async () => {
  const many = await numbersDecodedByDrafts(100)
  expect(many).toBeLessThan(1.2 * (await numbersDecodedByDrafts(10)))
})

it('a draft compares no ranges of the results that it does not concern', async () => {
  const { core, db } = await open()
  const outbox = await openFileOutbox(createMemoryDirectory(), nodeRandom)
  await openDrafts(db, { core, outbox, mutators: {}, random: nodeRandom })
  const ids = Array.from({ length: 200 }, (_, id) => id)
  await db.collections.notes.putMany(ids.map(id => ({ id, text: '' })))
  const results = ids.map(id => db.collections.notes.liveOne(id))
  for (const result of results) result.subscribe(() => {})
  await Promise.all(results.map(({ ready }) => ready))
  await db.draft.notes.update(1, { text: 'first' }).committed
  const covers = vi.spyOn(RangeSet.prototype, 'covers')
  await db.draft.notes.update(7, { text: 'new' }).committed
  expect(results[7]!.current).toMatchObject({ text: 'new' })
  expect(covers.mock.calls.flatMap(([{ ranges }]) => ranges).length).toBeLessThan(ids.length / 4)
})
