/** Documents in transactions, and beside prepared ones. */
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { z } from 'zod'
import type { Database } from '../../../src/api/types.ts'
import { createDatabase } from '../../../src/app/assembly/create-database.ts'
import { collection } from '../../../src/app/collections/define.ts'
import { collectionLayer } from '../../../src/app/collections/layer.ts'
import type { LocalCore } from '../../../src/kv/peer/local-core.ts'
import { unpackBatches } from '../../../src/kv/ports/watch-batches.ts'
import { openLoneCore } from '../../support/lone-core.ts'
import { onDevice } from './device.ts'

const seats = collection({
  schema: z.object({ id: z.string(), holder: z.string().optional(), row: z.number().default(1) }),
  key: 'id',
  indexes: { holder: { on: ['holder'], unique: true }, row: ['row'] },
})
const definitions = { seats, halls: collection({ schema: z.object({ id: z.number() }), key: 'id' }) }

let core: LocalCore
let db: Database<typeof definitions>
beforeAll(async () => {
  core = await openLoneCore()
  db = createDatabase(core, undefined, { collections: collectionLayer(definitions) })
})
afterAll(() => db.close())

let spaces = 0
const fresh = () => db.space(spaces++)

const codeOf = (work: Promise<unknown>): Promise<unknown> =>
  work.then(
    () => 'fulfilled',
    error => error.code ?? error.message,
  )

describe('a transaction', () => {
  it('reads its own documents, also by index, and commits them together', async () => {
    const space = fresh()
    const seen = await space.transaction(async ({ collections: { seats } }) => {
      await seats.insert({ id: 'a', holder: 'Ada' })
      await seats.insert({ id: 'b', row: 2 })
      await seats.update('a', { row: 3 })
      const found = await seats.find({ index: 'row', reverse: true })
      await seats.delete('b')
      expect(await space.collections.seats.count()).toBe(0)
      return [...found, await seats.count({ index: 'row' }), await seats.getMany(['b', 'a'])]
    })
    const a = { id: 'a', holder: 'Ada', row: 3 }
    expect(seen).toEqual([a, { id: 'b', row: 2 }, 1, [undefined, a]])
    expect(await space.collections.seats.find({ index: 'holder' })).toEqual([a])
  })

  it('is told at once what is taken, and may go on', async () => {
    const space = fresh()
    await space.collections.seats.insert({ id: 'a', holder: 'Ada' })
    const codes = await space.transaction(async ({ collections: { seats } }) => {
      const refused = [
        await codeOf(seats.insert({ id: 'a' })),
        await codeOf(seats.insert({ id: 'b', holder: 'Ada' })),
        await codeOf(seats.update('c', { row: 1 })),
        await codeOf(seats.put({ id: 'b', row: 'x' as never })),
      ]
      await seats.insert({ id: 'b' })
      return refused
    })
    expect(codes).toEqual(['EXISTS', 'UNIQUE', 'ABSENT', 'VALIDATION'])
    expect(await space.collections.seats.count()).toBe(2)
  })

  it('waits for writes that were not awaited, in their order, and fails with their error', async () => {
    const space = fresh()
    await space.transaction(({ collections: { seats } }) => {
      void seats.insert({ id: 'a', holder: 'Ada' })
      void seats.update('a', { holder: 'Bob' })
      void seats.insert({ id: 'b', holder: 'Ada' })
    })
    expect((await space.collections.seats.find({ index: 'holder' })).map(({ id }) => id)).toEqual(['b', 'a'])
    const failing = space.transaction(({ collections: { seats } }) => {
      void seats.insert({ id: 'c' })
      void seats.insert({ id: 'a' })
    })
    expect(await codeOf(failing)).toBe('EXISTS')
    expect(await space.collections.seats.count()).toBe(2)
  })

  it('writes no part of a document for which it has no room', async () => {
    const space = fresh()
    await space.collections.seats.insert({ id: 'a' })
    const codes = await space.transaction(async tx => {
      for (let n = 0; n < 9_999; n++) tx.put(n, 0)
      // A document counts as one key, whatever its entries.
      return [
        await codeOf(tx.collections.seats.insert({ id: 'b' })),
        await codeOf(tx.collections.seats.insert({ id: 'c' })),
      ]
    })
    expect(codes).toEqual(['fulfilled', 'TOO_LARGE'])
    const { seats } = space.collections
    expect([await seats.count(), await seats.count({ index: 'row' }), await seats.count({ index: 'holder' })]).toEqual([
      2, 2, 2,
    ])
  })

  it('names the index that has no room for a value', async () => {
    const { seats } = fresh().collections
    const long = seats.insert({ id: 'a', holder: 'x'.repeat(5_000) })
    await expect(long).rejects.toThrow('the index "holder" of "seats" cannot hold this document: holder takes')
  })

  for (const isolation of ['serializable', 'snapshot', 'read-committed'] as const) {
    it(`keeps documents and indexes whole at level ${isolation}`, async () => {
      const space = fresh()
      const { seats } = space.collections
      for (let n = 0; n < 10; n++) await seats.insert({ id: `${n}`, row: 0 })
      const add = (n: number) =>
        space.transaction(
          async tx => {
            await tx.collections.seats.update(`${n % 10}`, seat => ({ ...seat, row: seat.row + 1 }))
            await tx.collections.seats.update(`${(n * 7 + 1) % 10}`, seat => ({ ...seat, row: seat.row + 1 }))
          },
          { isolation },
        )
      await Promise.all(Array.from({ length: 30 }, (_, n) => add(n)))
      const found = await seats.find({ index: 'row' })
      expect(found).toHaveLength(10)
      expect(found.reduce((sum, { row }) => sum + row, 0)).toBe(60)
    })
  }

  it('writes only those entries that it has changed in the end', async () => {
    const { seats } = db.collections
    await seats.insert({ id: 'a', holder: 'Ada', row: 1 })
    const everything = { from: Uint8Array.of(0x60), to: Uint8Array.of(0x61) }
    const watch = await core.watch({ ranges: [everything], since: undefined, timeoutMs: 1000 })
    await db.transaction(async ({ collections: { seats } }) => {
      await seats.update('a', { holder: 'Bob', row: 2 })
      await seats.update('a', { holder: 'Ada', row: 3 })
      await seats.insert({ id: 'b', holder: 'Eve', row: 7 })
      await seats.delete('b')
    })
    const [batch] = unpackBatches(await watch.next())
    watch.close()
    // Both documents, and the old and the new row of the first one.
    expect(batch?.ops.map(({ type }) => type)).toEqual(['put', 'delete', 'delete', 'put'])
  })

  it('works across spaces', async () => {
    const [one, other] = [fresh(), fresh()]
    await one.collections.seats.insert({ id: 'a' })
    await db.transaction(async tx => {
      const seat = await tx.in(one).collections.seats.get('a')
      await tx.in(one).collections.seats.delete('a')
      await tx.in(other).collections.seats.insert(seat!)
      void tx.in(other).collections.halls.insert({ id: 1 })
    })
    expect(await one.collections.seats.count()).toBe(0)
    expect(await other.collections.seats.count()).toBe(1)
    expect(await other.collections.halls.count()).toBe(1)
  })

  it('locks documents, never the catalog', async () => {
    const space = fresh()
    await space.collections.seats.insert({ id: 'a' })
    const tx = await space.begin({ locking: 'pessimistic' })
    expect(await tx.collections.seats.get('a', { forUpdate: true })).toEqual({ id: 'a', row: 1 })
    const other = space.transaction(async ({ collections: { seats } }) => {
      await seats.get('b', { forUpdate: true })
      await seats.insert({ id: 'b' })
    })
    expect(await codeOf(other)).toBe('fulfilled')
    await tx.collections.seats.update('a', { holder: 'Ada' })
    await tx.commit()
    expect(await space.collections.seats.count({ index: 'holder', eq: ['Ada'] })).toBe(1)
  })
})

describe('a prepared transaction that used collections', () => {
  // In virtual time, because a busy machine could spend the 300 ms before the first conflict.
  onDevice('lets others write documents, but no new collection', async ({ open }) => {
    const space = open(definitions).space(0)
    await space.collections.seats.insert({ id: 'a' })
    const tx = await space.begin()
    await tx.collections.seats.update('a', { row: 2 })
    const { id } = await tx.prepare()
    await space.collections.seats.insert({ id: 'b' })
    const refused = await space.collections.halls.insert({ id: 1 }, { timeoutMs: 300 }).catch(error => error)
    expect(refused).toMatchObject({ code: 'CONFLICT', retryable: true, message: expect.stringContaining(id) })
    const waiting = space.collections.halls.insert({ id: 1 })
    await space.prepared.commit(id)
    await waiting
    expect(await space.collections.seats.get('a')).toEqual({ id: 'a', row: 2 })
  })
})
