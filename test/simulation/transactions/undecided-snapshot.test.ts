/** Transactions across spaces that are undecided in the state that a peer receives from another. */
import { expect, test } from 'vitest'
import { insideOf } from '../../../platform/simulation/cluster.ts'
import { type SimulatedPeer, simulate } from '../../../platform/simulation/entry.ts'
import { groupId } from '../../../src/base/ids.ts'
import { prepareOf } from '../../../src/engine/cluster/clients/commit-requests.ts'
import type { Group } from '../../../src/engine/cluster/group.ts'

test('reads of a received state know at once what is undecided there', async () => {
  const cluster = simulate('undecided in a snapshot')
  const peers = await cluster.peers(3, { checkpointBytes: 2000 })
  const [leader, , late] = peers as [SimulatedPeer, SimulatedPeer, SimulatedPeer]
  const room = leader.db.space('room')
  await cluster.run(room.put('n', 0))
  await cluster.advance(2000)
  late.crash()

  const { spaces } = insideOf(leader)!
  const [{ id }] = [...spaces.groups] as [Group]
  const part = { group: id, checks: [], ranges: [], ops: [{ type: 'delete', key: Uint8Array.of(40) } as const] }
  // No peer knows its home yet, so nobody decides.
  const prepare = prepareOf('7'.repeat(32), groupId(99), part)
  const prepared = new Promise(resolve => spaces.writeIn(id, prepare, 1000, resolve))
  expect(await cluster.run(prepared)).toMatchObject({ outcome: { type: 'committed' } })
  for (let n = 0; n < 10; n++)
    await cluster.run(Promise.all([1, 2, 3, 4].map(key => room.put(key, 'x'.repeat(20_000)))))

  await late.open()
  const entering = late.enter()
  const group = () => [...insideOf(late)!.spaces.groups][0]
  while (group()?.replica?.receivedBytes === undefined) await cluster.advance(0.5)
  late.slowSyncMs = 500
  const { replica, clients } = group()!
  while (replica!.prepared.undecidedCount === 0) await cluster.advance(0.5)
  // It is not durable yet.
  expect(replica!.status().applied).toBe(0)
  expect(clients.undecided.size).toBe(1)
  await cluster.run(entering)
})
