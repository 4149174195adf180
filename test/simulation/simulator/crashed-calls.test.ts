/** Nothing that a simulated process had in memory outlives its crash. */
import { expect, it } from 'vitest'
import { z } from 'zod'
import { simulate } from '../../../platform/simulation/cluster.ts'
import { collection } from '../../../src/app/collections/define.ts'

const collections = { seats: collection({ key: 'id', schema: z.object({ id: z.number(), sold: z.number() }) }) }
const sell = (seat: { id: number; sold: number }) => ({ ...seat, sold: seat.sold + 1 })

it('calls that were under way at a crash hold up no call of the next process', async () => {
  const cluster = simulate('crashed calls')
  const peer = (await cluster.peers(3, { collections, offline: true }))[1]!
  const calls = () => {
    const { db } = peer
    const { seats } = db.collections
    return Promise.all([
      seats.update(1, sell),
      db.draft.seats.update(2, { sold: 5 }).committed,
      seats.updateMany({ where: { id: 3 } }, sell),
      db.transaction(tx => tx.collections.seats.update(4, sell), { locking: 'pessimistic' }),
      db.put('open', true, { idempotencyKey: 'open' }),
    ])
  }
  await cluster.run(peer.db.collections.seats.putMany([1, 2, 3, 4].map(id => ({ id, sold: 0 }))))
  for (const afterMs of [0, 1, 5, 20]) {
    calls().catch(() => {})
    await cluster.advance(afterMs)
    peer.crash()
    await peer.open()
    await peer.join()
    await expect(cluster.run(calls())).resolves.toHaveLength(5)
  }
})
