/**
 * An old copy of a member's files takes the place of the newer ones, as after a virtual machine was
 * reset to a snapshot. (`copies.test.ts` has copies that run beside the original.)
 */
import { expect, it } from 'vitest'
import { World } from '../../../platform/simulation/world.ts'
import { type Host, hosts } from '../hosts/simulated-host.ts'
import { agree } from '../left-behind.ts'
import { type Device, MixedRoom, thisBuild } from '../releases/mixed-builds.ts'

/** A room in which `chosen` misses the newer writes, because it runs on its old files again. */
function restored(seed: number, count: number, choose: (host: Host) => boolean) {
  const world = new World(seed)
  const all = hosts(world, count)
  for (const host of all) expect(host.join()).toBeUndefined()
  expect(all[0]!.put('k', 'old')).toBe('ok')
  world.run(3000)
  const chosen = all.find(choose)!
  const copy = chosen.sibling('copy')
  copy.process.disk.copyFrom(chosen.process.disk)
  for (let i = 0; i < 10; i++) expect(chosen.put('k', `new ${i}`)).toBe('ok')
  world.run(1000)
  chosen.crash('kept')
  chosen.process.disk.copyFrom(copy.process.disk)
  chosen.restart()
  return { world, all, chosen, others: all.filter(host => host !== chosen) }
}

it('a follower without what it had confirmed becomes a new member', () => {
  const { world, all, chosen } = restored(1, 3, ({ status }) => status.raft.role === 'follower')
  const { id } = chosen.status
  expect(chosen.join()).toMatchObject({ code: 'CORRUPT' })
  expect(chosen.told).toContain('paused CORRUPT')
  world.run(1000)
  expect(chosen.join()).toBeUndefined()
  expect(chosen.status.id).not.toBe(id)
  expect(world.runUntil(() => agree(all), 20_000)).toBe(true)
  expect(chosen.get('k')).toBe('new 9')
})

it('its calls fail as if it were offline, both those that wait and those that meet the repair', () => {
  const { world, chosen } = restored(1, 3, ({ status }) => status.raft.role === 'follower')
  const { clients } = chosen.lifecycle.peer
  const errors: unknown[] = []
  const read = (consistency: 'linearizable' | 'local') =>
    clients.read(
      { consistency },
      10_000,
      () => {},
      result => errors.push(result),
    )
  chosen.startJoin()
  read('linearizable')
  expect(world.runUntil(() => chosen.told.includes('paused CORRUPT'), 20_000)).toBe(true)
  read('local')
  world.run(100)
  const error = { code: 'NO_QUORUM', retryable: true, message: expect.stringContaining('old copy') }
  expect(errors).toMatchObject([error, error])
})

it.each(['the log', 'a snapshot'])('such a follower shows its old data until it catches up by %s', async way => {
  const room = new MixedRoom(1)
  const { cluster } = room
  const [leader, other, chosen] = await room.start([thisBuild, thisBuild, thisBuild])
  const spacesOf = ({ db }: Device) => [db, db.space('notes')]
  const write = (value: string) => cluster.run(Promise.all(spacesOf(leader).map(space => space.put('k', value))))
  const read = (consistency: 'local' | 'linearizable') =>
    cluster.run(Promise.all(spacesOf(chosen).map(space => space.get('k', { consistency }))))
  await write('old')
  await cluster.advance(3000)
  const { id } = chosen
  const { disk } = room.device().process
  disk.copyFrom(chosen.process.disk)
  await write('new')
  await cluster.advance(1000)
  if (way === 'a snapshot') for (const { core } of [leader, other]) await cluster.run(core.compact())
  chosen.crash()
  chosen.process.disk.copyFrom(disk)
  await expect(chosen.start(thisBuild)).rejects.toMatchObject({ code: 'CORRUPT' })
  await room.until('the repair', () => chosen.id !== id)
  expect(chosen.events).toContainEqual({ type: 'repaired', message: expect.stringContaining(chosen.id) })
  expect(await read('local')).toEqual(['old', 'old'])
  chosen.crash()
  await chosen.open(thisBuild)
  expect(await read('local')).toEqual(['old', 'old'])

  await cluster.run(chosen.enter())
  await cluster.advance(60_000)
  // The two that remain need the vote of the new member.
  leader.crash()
  await cluster.advance(10_000)
  expect(await read('linearizable')).toEqual(['new', 'new'])
})

it('a voter whose copy is from before its first join becomes a new member', async () => {
  const room = new MixedRoom(1)
  const { cluster } = room
  const [leader] = await room.start([thisBuild, thisBuild])
  await cluster.run(leader.db.put('k', 'new'))
  const chosen = await room.device().open(thisBuild)
  await chosen.close()
  const { disk } = room.device().process
  disk.copyFrom(chosen.process.disk)
  await chosen.start(thisBuild)
  await cluster.advance(3000)
  chosen.crash()
  chosen.process.disk.copyFrom(disk)
  await expect(chosen.start(thisBuild)).rejects.toMatchObject({ code: 'CORRUPT' })
  await cluster.advance(1000)
  await cluster.run(chosen.enter())
  expect(await cluster.run(chosen.db.get('k'))).toBe('new')
})

it('a follower that was recovered before it could become a new member keeps its data', () => {
  const { world, chosen, others } = restored(1, 3, ({ status }) => status.raft.role === 'follower')
  chosen.startJoin()
  expect(world.runUntil(() => chosen.told.includes('paused CORRUPT'), 20_000)).toBe(true)
  chosen.process.disk.full = true
  world.run(500)
  for (const host of others) host.crash('kept')
  chosen.process.disk.full = false
  let recovered: unknown
  chosen.lifecycle.recover(result => {
    recovered = result
  })
  expect(world.runUntil(() => recovered !== undefined && chosen.status.raft.role === 'leader', 10_000)).toBe(true)
  world.run(5000)
  expect(chosen.get('k')).toBe('old')
})

it('a follower leaves the room if its leader lacks what was committed, and can go on in its place', () => {
  const { world, chosen, others } = restored(2, 2, ({ status }) => status.raft.role === 'leader')
  const [follower] = others as [Host]
  expect(chosen.join()).toBeUndefined()
  expect(world.runUntil(() => follower.told.includes('error ROOM_CONFLICT'), 20_000)).toBe(true)
  expect(follower.get('k')).toMatchObject({ code: 'NO_QUORUM' })
  expect(chosen.get('k')).toBe('old')
  chosen.crash('kept')
  follower.crash('kept')
  follower.restart()
  let recovered: unknown
  follower.lifecycle.recover(result => {
    recovered = result
  })
  expect(world.runUntil(() => recovered !== undefined && follower.status.raft.role === 'leader', 10_000)).toBe(true)
  expect(follower.get('k')).toBe('new 9')
})
