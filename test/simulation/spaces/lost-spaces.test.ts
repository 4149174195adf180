/** Recovery of a survivor that lacks what only the lost peers had: spaces, and versions. */
import { expect, it } from 'vitest'
import { insideOf } from '../../../platform/simulation/cluster.ts'
import { type SimulatedCluster, type SimulatedPeer, simulate } from '../../../platform/simulation/entry.ts'
import { membersOf } from '../../../src/engine/raft/configuration.ts'

type Peers = [SimulatedPeer, SimulatedPeer, SimulatedPeer]

/** Returns the spaces that are reported as lost. Their names can be used again. */
async function recover(cluster: SimulatedCluster, survivor: SimulatedPeer, gone: readonly SimulatedPeer[]) {
  for (const peer of gone) peer.crash()
  while (survivor.db.cluster.status().health !== 'no-quorum') await cluster.advance(100)
  const { db } = survivor
  const { lostSpaces } = await cluster.run(db.cluster.recover({ confirmDataLoss: true }))
  for (const name of lostSpaces) {
    expect(await cluster.run(db.space(name).get('k'))).toBeUndefined()
    await cluster.run(db.space(name).put('k', 'new'))
    expect(await cluster.run(db.space(name).get('k'))).toBe('new')
  }
  return lostSpaces
}

it('names a space that the survivor has not started', async () => {
  const cluster = simulate('a row without a group')
  const [a, b, c] = (await cluster.peers(3)) as Peers
  await cluster.run(a.db.space('kept').put('k', 1))
  c.crash('kept')
  await c.open()
  await c.join()
  // The survivor gets the row. To start the space, it would have to hear from the leader that the
  // row is still there.
  for (const { name } of [a, b]) cluster.cut(c.name, name)
  const { version } = await cluster.run(a.db.space(['room', 42]).put('k', 1))
  await cluster.advance(500)
  expect(await recover(cluster, c, [a, b])).toEqual([['room', 42]])
  expect(await cluster.run(c.db.space('kept').get('k'))).toBe(1)
  // A version that a client remembers never means two states.
  expect((await cluster.run(c.db.space(['room', 42]).put('k', 2))).version > version).toBe(true)
})

it('names a space that the survivor was about to receive', async () => {
  const cluster = simulate('a group without members')
  const peers = (await cluster.peers(3)) as Peers
  await cluster.run(peers[0].db.put('k', 1))
  await cluster.run(peers[0].db.space('x').put('k', 1))
  const late = cluster.peer('late')
  const db = await late.open()
  late.enter().catch(() => {})
  for (;;) {
    await cluster.advance(1)
    const [group] = insideOf(late)?.spaces.groups ?? []
    const status = group?.replica?.status()
    if (status !== undefined && membersOf(status.configuration).length === 0) break
    expect(status).toBeUndefined()
  }
  expect(await recover(cluster, late, peers)).toEqual([['x']])
  expect(await cluster.run(db.get('k'))).toBe(1)
})

it('a survivor issues no version that a client may remember from the lost peers', async () => {
  const cluster = simulate('lost versions')
  const [a, b, survivor] = (await cluster.peers(3)) as [SimulatedPeer, SimulatedPeer, SimulatedPeer]
  const spaces = ({ db }: SimulatedPeer) => [db, db.space('room')]
  for (const space of spaces(a)) await cluster.run(space.put('k', 0))
  await cluster.advance(1000)
  cluster.isolate(survivor.name)
  await cluster.advance(3000)
  const lost: string[] = []
  for (const space of spaces(a)) {
    await cluster.run(space.put('other', 1))
    for (let n = 0; n < 5; n++) lost.push((await cluster.run(space.put('k', n))).version)
  }
  for (const peer of [a, b]) peer.crash()
  while (survivor.db.cluster.status().health !== 'no-quorum') await cluster.advance(100)
  await cluster.run(survivor.db.cluster.recover({ confirmDataLoss: true }))
  const last = lost.sort().at(-1)!
  for (const space of spaces(survivor)) {
    const { version } = await cluster.run(space.put('k', 'new'))
    expect(version > last).toBe(true)
    expect(await cluster.run(space.get('k'))).toBe('new')
  }
  await survivor.close()
  await survivor.open()
  for (const space of spaces(survivor)) expect(await cluster.run(space.get('k'))).toBe('new')
})
