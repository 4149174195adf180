/** A newcomer that receives more than the network carries in a minute. */

import { expect, it, onTestFinished, vi } from 'vitest'
import { simulate } from '../../../platform/simulation/entry.ts'
import { World } from '../../../platform/simulation/world.ts'
import { randomBytes, seededRandom } from '../../../src/base/random.ts'
import { SnapshotSink } from '../../../src/engine/raft-group/snapshot/sink.ts'
import { Host, hosts } from '../hosts/simulated-host.ts'

/** The newcomer has not joined yet, and will need a snapshot of the photos. */
async function roomAndNewcomer(bytesPerMs: number, photos: number, bytes: number) {
  const cluster = simulate('slow', { network: { bytesPerMs } })
  const room = cluster.peer('room', { checkpointBytes: 400_000 })
  await room.open()
  await room.join()
  for (let n = 0; n < photos; n++) await cluster.run(room.db.put(['photo', n], randomBytes(seededRandom(n), bytes)))
  const late = cluster.peer('late')
  await late.open()
  return { cluster, late }
}

it.each([
  [50, 7, 500_000],
  // Each piece takes longer than a join, or the leader's snapshot, waits for anything.
  [12, 2, 900_000],
])('a join lasts as long as the data of the room are on their way: %i KB/s', async (bytesPerMs, photos, bytes) => {
  const { cluster, late } = await roomAndNewcomer(bytesPerMs, photos, bytes)
  const beganMs = cluster.nowMs
  await cluster.run(late.enter(), 600_000)
  const tookMs = cluster.nowMs - beganMs
  expect(tookMs).toBeGreaterThan(60_000)
  // No piece is sent twice.
  expect(Math.floor((tookMs * bytesPerMs) / bytes)).toBe(photos)
  expect(await cluster.run(late.db.scan({ prefix: 'photo' }, { keysOnly: true }).toArray())).toHaveLength(photos)
})

it.each([
  [1, 'joined'],
  [Number.POSITIVE_INFINITY, 'NO_QUORUM'],
])('a join ends if the leader sends %d invalid snapshots: %s', async (invalid, outcome) => {
  const { arrived } = SnapshotSink.prototype
  let count = 0
  const spy = vi.spyOn(SnapshotSink.prototype, 'arrived').mockImplementation(function (this: SnapshotSink, piece) {
    const configuration = { ...piece.base.configuration, voters: [] }
    arrived.call(this, count++ < invalid ? { ...piece, base: { ...piece.base, configuration } } : piece)
  })
  onTestFinished(() => spy.mockRestore())
  // A valid snapshot takes longer than a join waits without progress.
  const { cluster, late } = await roomAndNewcomer(50, 7, 500_000)
  const ended = late.enter().then(
    () => 'joined',
    ({ code }) => code,
  )
  expect(await cluster.run(ended, 600_000)).toBe(outcome)
})

it('a join lasts as long as the log of the room is on its way', () => {
  const world = new World(3, { network: { bytesPerMs: 37 } })
  const [room, late] = hosts(world, 2) as [Host, Host]
  expect(room.join()).toBeUndefined()
  const textOf = (n: number) => Buffer.from(randomBytes(seededRandom(n), 75_000)).toString('base64')
  for (let n = 0; n < 35; n++) room.put(`photo ${n}`, textOf(n))
  const beganMs = world.nowMs
  expect(late.join()).toBeUndefined()
  expect(world.nowMs - beganMs).toBeGreaterThan(62_000)
  expect([late.snapshots, late.get('photo 34', 'local')]).toEqual([0, textOf(34)])
})

it('a join ends where two clusters have no leader, also on a slow disk', () => {
  const world = new World(4, { disk: { syncMsMin: 60, syncMsMax: 60 } })
  const all = hosts(world, 4) as [Host, Host, Host, Host]
  const [a, b, c, d] = all
  world.network.partition([a.name, b.name], [c.name, d.name])
  for (const host of all) expect(host.join({ bootstrap: host === a || host === c })).toBeUndefined()
  for (const host of [a, c]) expect(host.put('k', host.name)).toBe('ok')
  world.run(3000)
  for (const host of all) if (host.status.raft.role === 'leader') host.crash()
  world.network.heal()
  const late = new Host(world, 'late').open()
  expect(late.join()).toMatchObject({ code: 'NO_QUORUM' })
})
