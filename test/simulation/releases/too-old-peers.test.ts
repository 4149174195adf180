/** LEVEL9 between peers, with the real code of a release that this build no longer works beside. */
import { afterAll, describe, expect, test } from 'vitest'
import { oldestRelease } from '../../../src/base/levels.ts'
import { lastRelease } from '../../released/fixture.ts'
import { removeBundles } from '../../support/mutated-bundle.ts'
import { type Device, MixedRoom, nextBuild, releasedBuild, thisBuild } from './mixed-builds.ts'

afterAll(removeBundles)

const outdatedAt = ({ events }: Device) => events.filter(event => event.type === 'peerOutdated')
const adviceFor = ({ id }: Device) =>
  expect.stringContaining(`${id} is older than ${oldestRelease}: update that peer, or reload its page`)
const local = { consistency: 'local' } as const

test('the oldest release that this build works beside is the last one, without its patches', () => {
  expect(lastRelease.split('.', 2).join('.')).toBe(oldestRelease)
})

const release = '0.10'

describe(`a peer of ${release}`, () => {
  /** A server and a member of that release, of which the server is then updated. */
  async function halfUpdated(seed: number) {
    const [room, old] = [new MixedRoom(seed), await releasedBuild(release)]
    const [server] = await room.start([old], { role: 'server' })
    const [member] = await room.start([old])
    await room.cluster.run(member.db.put('key', 'before'))
    await server.close()
    await server.start(thisBuild)
    await room.until('both are told', () => outdatedAt(server).length > 0 && outdatedAt(member).length > 0)
    return { room, server, member, run: room.cluster.run.bind(room.cluster) }
  }

  test('is refused, keeps its data and drafts, and is the same member after its update', async () => {
    const { room, server, member, run } = await halfUpdated(1)
    const { id } = member
    expect(outdatedAt(server)).toMatchObject([{ side: 'other', peer: id, message: adviceFor(member) }])
    expect(outdatedAt(member)).toMatchObject([{ side: 'self', message: adviceFor(member) }])
    await run(server.db.put('key', 'after'))
    await run(member.db.mutate.note({ list: 'l', text: 'while refused' }).kept)
    await room.cluster.advance(70_000)
    expect(await run(member.db.get('key', local))).toBe('before')
    expect(outdatedAt(server)).toHaveLength(1)

    await member.close()
    await member.start(thisBuild)
    expect([member.id, await run(member.db.get('key'))]).toEqual([id, 'after'])
    await room.cluster.advance(3000)
    expect(await run(server.db.get(['notes', 'l']))).toEqual(['while refused'])
  })

  test('does not end the join of a newcomer that meets it before an updated member', async () => {
    const { room, server, run } = await halfUpdated(2)
    room.cluster.world.network.shape(server.name, { roundTripMs: 600 })
    const [newcomer] = await room.start([thisBuild])
    expect(outdatedAt(newcomer)).toMatchObject([{ side: 'other' }])
    expect(await run(newcomer.db.get('key'))).toBe('before')
  })

  test.each([true, false])('has a room beside which newcomers found none (bootstrap: %s)', async bootstrap => {
    const room = new MixedRoom(3)
    const [member] = await room.start([await releasedBuild(release)])
    await room.cluster.run(member.db.put('key', 1))
    const newcomers = [
      await room.device({ bootstrap, signaling: 'ws://simulation' }).open(thisBuild),
      await room.device({ bootstrap, signaling: 'ws://simulation' }).open(thisBuild),
    ]
    const joins = await room.cluster.run(Promise.allSettled(newcomers.map(device => device.enter())))
    const refusal = { status: 'rejected', reason: { code: 'VERSION_MISMATCH', message: adviceFor(member) } }
    expect(joins).toMatchObject([refusal, refusal])
    await room.cluster.run(member.db.put('key', 2))
  })

  test('founds no second room as a newcomer, also with another one of its release', async () => {
    const [room, old] = [new MixedRoom(4), await releasedBuild(release)]
    const [member] = await room.start([thisBuild])
    await room.cluster.run(member.db.put('key', 1))
    const newcomers = [await room.device().open(old), await room.device().open(old)]
    const joins = await room.cluster.run(Promise.allSettled(newcomers.map(device => device.enter())))
    expect(joins).toMatchObject(
      newcomers.map(one => ({ reason: { code: 'VERSION_MISMATCH', message: adviceFor(one) } })),
    )
    expect(member.db.cluster.members()).toHaveLength(1)
  })

  test('leaves an empty room to a newcomer of this build that comes at the same time', async () => {
    const room = new MixedRoom(5)
    const [old, fresh] = [await room.device().open(await releasedBuild(release)), await room.device().open(thisBuild)]
    const joins = await room.cluster.run(Promise.allSettled([old.enter(), fresh.enter()]))
    expect(joins).toMatchObject([{ reason: { code: 'VERSION_MISMATCH' } }, { status: 'fulfilled' }])
  })

  test('keeps the room while it has the majority, and loses nothing when that passes to this build', async () => {
    const [room, old] = [new MixedRoom(6), await releasedBuild(release)]
    const [a, b, c] = await room.start([old, old, old], { role: 'server' })
    const update = async (device: Device): Promise<void> => {
      device.crash()
      await device.open(thisBuild)
      device.enter().catch(() => {})
      await room.cluster.advance(10_000)
    }
    await room.cluster.advance(5000)
    await update(a)
    await room.cluster.run(b.db.put('old side', 1))
    await expect(room.cluster.run(a.db.put('minority', 1))).rejects.toMatchObject({ code: 'NO_QUORUM' })
    await update(b)
    await room.cluster.run(a.db.put('new side', 2))
    await update(c)
    expect(await room.cluster.run(c.db.getMany(['old side', 'minority', 'new side']))).toEqual([1, undefined, 2])
  })
})

test('the next release refuses the last one, and this build works beside both', async () => {
  const room = new MixedRoom(7)
  const [leader, last] = await room.start([thisBuild, await releasedBuild(lastRelease)])
  const [next] = await room.start([await nextBuild()])
  await room.until('both are told', () => outdatedAt(next).length > 0 && outdatedAt(last).length > 0)
  expect([leader, last, next].map(device => outdatedAt(device).map(({ side }) => side))).toEqual([
    [],
    ['self'],
    ['other'],
  ])
})

describe.each(['learner', 'voter'] as const)('after a restart, while a %s is switched off', role => {
  const uses = {
    space: ({ db }: Device) => db.space('annex').put('key', 1),
    Blob: ({ db }: Device) => db.put('key', new Blob(['file'])),
  }

  test.each(Object.entries(uses))('the first %s is stored, and that member stays one', async (_, use) => {
    const room = new MixedRoom(8)
    const servers = await room.start(role === 'voter' ? [thisBuild, thisBuild] : [thisBuild], { role: 'server' })
    const [off] = await room.start([thisBuild], role === 'voter' ? { role: 'server' } : {})
    await room.cluster.advance(5000)
    const { id } = off
    for (const device of room.devices) device.crash()
    for (const device of servers) await device.open(thisBuild)
    await room.cluster.run(Promise.all(servers.map(device => device.enter())))
    await room.cluster.run(use(servers[0]))
    expect(servers[0].db.cluster.members()).toContainEqual(expect.objectContaining({ id, role }))
  })
})
