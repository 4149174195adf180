/** A core in this realm, when its store, its quorum or its caller fails. */
import { expect, it, vi } from 'vitest'
import { coreOf, simulate } from '../../../platform/simulation/cluster.ts'
import { HarmonyError } from '../../../src/base/errors.ts'

async function opened() {
  const cluster = simulate('local failures')
  const peer = cluster.peer('laptop')
  const db = await peer.open()
  await cluster.run(db.put('a', 1))
  return { cluster, peer, db, core: coreOf(peer) }
}

it('a core that has lost its storage takes no write in any space', async () => {
  const { cluster, peer, db, core } = await opened()
  await cluster.run(db.space('work').put('a', 1))
  core.lose(new HarmonyError('STORAGE_LOST', 'the lock was taken away'))
  for (const space of [db, db.space('work')])
    await expect(cluster.run(space.put('a', 2))).rejects.toMatchObject({ code: 'STORAGE_LOST' })
  peer.crash()
  await peer.open()
  for (const space of [peer.db, peer.db.space('work')]) expect(await cluster.run(space.get('a'))).toBe(1)
})

it('a local read waits for the restart of a stopped peer only within its time limit', async () => {
  const { cluster, db, core } = await opened()
  const fail = (): never => {
    throw new HarmonyError('QUOTA', 'the disk is full')
  }
  vi.spyOn(core.peer.clients, 'read').mockImplementation(fail)
  vi.spyOn(core.peer.clients, 'peek').mockImplementation(fail)
  const startMs = cluster.nowMs
  await expect(cluster.run(db.getMany(['a'], { consistency: 'local', timeoutMs: 500 }))).rejects.toMatchObject({
    code: 'QUOTA',
  })
  expect(cluster.nowMs - startMs).toBeCloseTo(500, -2)
})

it('a core refuses to transfer leadership to a malformed id', async () => {
  const { cluster, core } = await opened()
  await expect(cluster.run(core.transferLeadership('phone'))).rejects.toMatchObject({ code: 'VALIDATION' })
})

it('the error for a home without a quorum names that space', async () => {
  const { cluster, db, core } = await opened()
  await cluster.run(db.space('work').put('a', 1))
  const { spaces } = core.peer
  for (const group of spaces.groups)
    vi.spyOn(group, 'refusal').mockReturnValue(new HarmonyError('NO_QUORUM', 'no voter answers'))
  const [row] = spaces.directory.spaces.byName.values()
  expect(spaces.obstacleIn(row!.group)?.message).toMatch(/the space .*work.*no voter answers/)
})
