/**
 * Transactions in a space that is new, while a slow disk keeps it from starting on the peer that
 * leads the others. That peer finishes what a dead caller has left.
 */
import { expect, test } from 'vitest'
import { insideOf } from '../../../platform/simulation/cluster.ts'
import { type SimulatedPeer, simulate } from '../../../platform/simulation/entry.ts'

const slowMs = 60_000

async function ledByOne(seed: string, known: string) {
  const cluster = simulate(seed)
  const [leader, caller, third] = (await cluster.peers(3)) as [SimulatedPeer, SimulatedPeer, SimulatedPeer]
  await cluster.run(caller.db.space(known).put('n', 0))
  await cluster.advance(2000)
  /** The leaders of the groups that the leader has started. */
  const started = () => [...insideOf(leader)!.spaces.groups].map(group => group.leader)
  expect(started()).toEqual([insideOf(leader)!.id])
  // Each sync takes a random part of it.
  leader.slowSyncMs = slowMs
  return { cluster, leader, caller, third, started }
}

test.each([
  { late: 'home', known: 'part' },
  { late: 'part', known: 'home' },
])('a commit takes effect everywhere although the leader of $known has not started $late', async ({ known }) => {
  const { cluster, leader, caller, third, started } = await ledByOne(`slow to start, but not ${known}`, known)
  const { db } = caller
  const move = db.space('home').transaction(async tx => {
    tx.put('n', 1)
    tx.in(db.space('part')).put('n', 1)
  })
  await cluster.run(move)
  caller.crash()
  expect(started()).toHaveLength(1)
  await cluster.advance(2000)
  leader.slowSyncMs = 0
  await cluster.advance(slowMs)
  const found = ['home', 'part'].map(name => third.db.space(name).get('n'))
  expect(await cluster.run(Promise.all(found))).toEqual([1, 1])
  expect(insideOf(leader)!.spaces.unfinished).toBe(0)
})

test('a prepared transaction keeps its parts although their leader has not started its home', async () => {
  const { cluster, leader, caller, third, started } = await ledByOne('slow to start: held', 'part')
  const { db } = caller
  const tx = await db.space('home').begin({ timeoutMs: 3000 })
  tx.put('n', 1)
  tx.in(db.space('part')).put('n', 1)
  await cluster.run(tx.prepare({ id: 'order', holdMs: 600_000 }))
  await cluster.advance(4000)
  expect(started()).toHaveLength(1)
  leader.slowSyncMs = 0
  await cluster.advance(slowMs)
  await cluster.run(third.db.space('home').prepared.commit('order'))
  expect(await cluster.run(third.db.space('part').get('n'))).toBe(1)
})
