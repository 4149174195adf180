/**
 * One device of a room has stayed on 0.3 or 0.4, with waiting drafts, while the others got a
 * witness, raised the level or moved. Now it is updated, and loses nothing.
 */
import { expect, test } from 'vitest'
import { type Device, MixedRoom, thisBuild } from './mixed-builds.ts'
import { putBackDisks } from './stored-disks.ts'

const key = ['notes', 'home']
const note = ({ db }: Device, text: string) => db.mutate.note({ list: 'home', text })

async function putBack(release: string, title: string) {
  const room = new MixedRoom(1)
  const { link } = await putBackDisks(room, release, title)
  return { cluster: room.cluster, devices: room.devices, link }
}

const cases = [
  { role: 'learner', at: 3 },
  { role: 'follower', at: 2 },
  { role: 'leader', at: 0 },
].flatMap(seat => ['awake', 'closed', 'killed'].map(state => ({ ...seat, state })))

// Its draft "under way" is from before the witness, and "outdated" from after it. Another device
// has written `later`. The old one has tried to write `alone` without the room.
test.each(cases)('a $role of 0.3 that was $state when its room got a witness', async ({ role, at, state }) => {
  const { cluster, devices } = await putBack('0.3', `a ${role} that was ${state}`)
  const old = await devices[at]!.start(thisBuild)
  await cluster.run(note(old, 'updated').committed)
  const all = ['before', 'under way', 'outdated', 'updated']
  expect(await cluster.run(old.db.getMany([key, 'later', 'alone']))).toEqual([all, 1, undefined])
  expect(old.events.filter(({ type }) => type === 'error' || type === 'replaced')).toEqual([])
})

test.each([0, 2])('voter %i of 0.3 has kept its room from getting a witness', async at => {
  const { cluster, devices } = await putBack('0.3', `voter ${at}`)
  for (const device of devices) await device.open(thisBuild)
  await cluster.run(Promise.all(devices.map(device => device.enter())))
  await cluster.run(devices[1]!.db.cluster.setWitness(true))
  expect(await cluster.run(devices[at]!.db.get(key))).toEqual(['before', 'still'])
})

// The other device has then appended "!" to a long note, which the witness has in compressed form.
test.each(['awake', 'asleep'])('a device of 0.4 that was %s when its room got compress: true', async state => {
  const { cluster, devices } = await putBack('0.4', `${state} at level 4`)
  const old = await devices[0]!.start(thisBuild)
  await cluster.run(note(old, 'updated').committed)
  const long = `${'a long note '.repeat(30_000)}!`
  expect(await cluster.run(old.db.getMany([key, 'long']))).toEqual([['outdated', 'updated'], long])
})

// It has made the draft "sealed" after the move.
test.each(['with', 'without'])('a device of 0.4 follows a room that has moved %s a witness', async how => {
  const { cluster, devices, link } = await putBack('0.4', `moved ${how} a witness`)
  const [mover, old] = [await devices[0]!.open(thisBuild), await devices[1]!.open(thisBuild)]
  for (const { db } of [mover, old]) await cluster.run(db.cluster.join(link!))
  await cluster.run(note(old, 'after').committed)
  expect(await cluster.run(mover.db.get(key))).toEqual(['before', 'sealed', 'after'])
})
