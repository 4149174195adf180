/** Members of the last release follow a leader that takes a joint configuration back. */
import { expect, it } from 'vitest'
import { lastRelease } from '../../released/fixture.ts'
import { type Device, MixedRoom, releasedBuild, thisBuild } from './mixed-builds.ts'

const votes = (device: Device): boolean =>
  device.db.cluster.members().some(({ id, role }) => id === device.id && role === 'voter')

it('a voter leaves, although the member that was to get its vote has just gone', async () => {
  const last = await releasedBuild(lastRelease)
  const room = new MixedRoom(1)
  const { cluster } = room
  const [leader, ...others] = await room.start([thisBuild, last, last, last])
  await cluster.advance(3000)
  const leaver = others.find(votes)!
  const gone = others.filter(device => device !== leaver)
  for (const { process } of gone) process.freeze()
  await cluster.run(leaver.db.cluster.leave())
  await cluster.run(leader.db.put('move', 1))

  for (const { process } of gone) process.thaw()
  await room.until('all three vote', () => [leader, ...gone].every(votes))
  await cluster.advance(1000)
  leader.crash()
  await cluster.advance(5000)
  expect(await cluster.run(gone[0]!.db.get('move'))).toBe(1)
})
