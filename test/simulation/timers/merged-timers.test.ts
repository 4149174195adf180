/** Timers that both sides of a merge have had (TIME7, TIME8). */
import { expect, test } from 'vitest'
import { coreOf, simulate } from '../../../platform/simulation/cluster.ts'
import type { Transaction } from '../../../src/index.ts'
import { receiptOf, receiptRow } from '../../../src/kv/database/timers/receipts.ts'

const jobs = {
  ship: async (tx: Transaction) => tx.put('shipped', ((await tx.get<number>('shipped')) ?? 0) + 1),
  pack: (tx: Transaction) => void tx.schedule('ship', null, { afterMs: 5000 }),
}

/** The laptop has the only vote. */
async function household() {
  const cluster = simulate('merged timers')
  const [laptop, phone] = [cluster.peer('laptop', { jobs }), cluster.peer('phone', { jobs })]
  for (const peer of [laptop, phone]) await peer.open()
  await cluster.run(laptop.db.put('shop', 1))
  const link = await cluster.run(laptop.db.cluster.share({ via: 'wss://app.example/signal' }))
  await cluster.run(phone.db.cluster.join(link))
  const { disk } = cluster.world.process('laptop')
  const shelf = cluster.world.process('shelf').disk
  return {
    cluster,
    laptop,
    schedule: (name: string, afterMs: number) =>
      cluster.run(laptop.db.transaction(tx => tx.schedule(name, null, { afterMs }))),
    backUp: () => shelf.copyFrom(disk),
    async putBack() {
      laptop.crash()
      disk.copyFrom(shelf)
      await laptop.open()
    },
    async merge() {
      await cluster.run(phone.db.cluster.join(link, { onConflict: 'merge' }))
      await cluster.advance(10_000)
      return cluster.run(Promise.all([laptop.db.get('shipped'), laptop.db.timers.list()]))
    },
  }
}

test.each([
  ['neither side', 2000, 3000],
  ['the room', 2000, 8000],
  ['the device', 8000, 3000],
  ['both sides', 8000, 8000],
])('a job that both histories schedule, and that has run on %s, takes effect once', async (_, lostMs, newMs) => {
  const { cluster, schedule, backUp, putBack, merge } = await household()
  await schedule('pack', 1000)
  backUp()
  await cluster.advance(lostMs)
  await putBack()
  await cluster.advance(newMs)
  expect(await merge()).toEqual([1, []])
})

test('a timer whose receipt may have been evicted is listed as failed', async () => {
  const { cluster, laptop, schedule, backUp, putBack, merge } = await household()
  backUp()
  const id = await schedule('ship', 3000)
  await cluster.advance(2000)
  await putBack()
  await cluster.advance(5000)
  const core = coreOf(laptop)
  const ops = [{ ...receiptOf({ id: 'other', key: 'other' }, core.clock.wall()), key: receiptRow(id) }]
  await cluster.run(core.write({ ops, checks: [], idempotencyKey: undefined, timeoutMs: 1000 }))
  expect(await merge()).toMatchObject([undefined, [{ id, state: 'failed' }]])
})
