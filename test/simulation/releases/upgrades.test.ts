/**
 * A rolling upgrade from the real code of the last release to this build, and a rollback, while
 * every peer makes transfers. Each build leads, votes and learns, and reopens the stores that the
 * other wrote.
 */
import { beforeAll, expect, test } from 'vitest'
import { seededRandom } from '../../../src/base/random.ts'
import { Bank } from '../../released/bank.ts'
import { lastRelease } from '../../released/fixture.ts'
import { seedsOf } from '../../support/seeds.ts'
import { type Build, type Device, MixedRoom, releasedBuild, thisBuild } from './mixed-builds.ts'

let released: Build
beforeAll(async () => {
  released = await releasedBuild(lastRelease)
})

test.each(seedsOf(1, 200))('LEVEL2: an upgrade and a rollback are strictly serializable (seed %i)', async seed => {
  const random = seededRandom(`upgrade ${seed}`)
  const room = new MixedRoom(seed)
  const { cluster } = room
  const bank = new Bank(seed)
  // With few bytes between checkpoints, a peer that was away gets a snapshot from the other
  // build.
  const sizes = { checkpointBytes: 4096 }
  const voters = await room.start([released, released, released], { ...sizes, role: seed % 2 ? 'auto' : 'server' })
  const [learner] = await room.start([released], { ...sizes, role: 'learner' })
  await cluster.run(learner.db.space('annex').put('key', 'in a space'))
  const successes = new Map(room.devices.map(device => [device, room.bankOn(device, bank, 250)]))
  const goOn = async (): Promise<void> => {
    const goals = [...successes.values()].map(count => [count, count() + 2] as const)
    await room.until('every peer is served', () => goals.every(([count, goal]) => count() >= goal))
  }
  const lead = (device: Device): Promise<void> =>
    room.until(`${device.name} leads`, () => {
      const leader = voters.find(({ status }) => status.role === 'leader')
      if (leader !== device) leader?.db.cluster.transferLeadership(device.id).catch(() => {})
      return leader === device
    })

  for (const build of [thisBuild, released]) {
    for (const left = [...room.devices]; left.length > 0;) {
      const [device] = left.splice(random.below(left.length), 1) as [Device]
      const { id } = device
      if (random.chance(0.5)) device.crash()
      else await device.close()
      await cluster.advance(random.pick([0, 500, 3000]))
      await device.start(build)
      expect(device.id).toBe(id)
      successes.set(device, room.bankOn(device, bank, 250))
      if (device !== learner) await lead(device)
      await goOn()
      expect(device.events.filter(({ type }) => type === 'peerOutdated' || type === 'paused')).toEqual([])
    }
    if (build === thisBuild) expect(room.devices.map(({ status }) => status.level)).toEqual([1, 1, 1, 1])
  }
  for (const { db } of room.devices) {
    expect(await cluster.run(bank.audit(db))).toBe(true)
    expect(await cluster.run(db.space('annex').get('key'))).toBe('in a space')
  }
  expect(bank.findings()).toEqual([])
})
