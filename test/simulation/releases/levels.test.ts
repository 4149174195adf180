/**
 * Levels, in rooms of two builds: this one, and this one as the next release, with a new format.
 */
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { isHarmonyError } from '../../../src/base/errors.ts'
import { buildLevel } from '../../../src/base/levels.ts'
import { seededRandom } from '../../../src/base/random.ts'
import { membersOf, votersOf } from '../../../src/engine/raft/configuration.ts'
import { encryptionFrom, masterOf } from '../../../src/kv/database/encryption.ts'
import { encryptionKey, room as joined } from '../../released/app.ts'
import { Bank } from '../../released/bank.ts'
import { removeBundles } from '../../support/mutated-bundle.ts'
import { isDeep, seedsOf } from '../../support/seeds.ts'
import { type Build, type Device, MixedRoom, nextBuild, nextLevel, thisBuild } from './mixed-builds.ts'

let next: Build

beforeAll(async () => {
  next = await nextBuild()
})
afterAll(removeBundles)

const idsOf = (devices: readonly Device[]): string[] => devices.map(({ id }) => id).sort()
const votersAt = ({ core }: Device) => votersOf(core.peer.status().raft.configuration)
const groupsAt = ({ core }: Device) => [core.peer.status().raft, ...core.peer.status().spaces.map(({ raft }) => raft!)]
const outdatedAt = ({ events }: Device) => events.filter(event => event.type === 'peerOutdated')
const refusalsAt = ({ events }: Device) =>
  events.flatMap(event =>
    event.type === 'error' && event.error.code === 'VERSION_MISMATCH' ? event.error.message : [],
  )
const naming = (...parts: readonly string[]) => ({
  code: 'VERSION_MISMATCH',
  message: expect.stringMatching(parts.join('.*')),
})

describe('a database by itself', () => {
  test('LEVEL3: keeps the level that a call has raised, through a crash and a checkpoint', async () => {
    const room = new MixedRoom(1)
    const device = await room.device().open(next)
    await room.cluster.run(device.db.put('key', 1))
    expect(device.status.level).toBe(1)
    await room.cluster.run(device.require())
    device.crash()
    await device.open(next)
    await room.cluster.run(device.db.compact())
    await device.close()
    await device.open(next, { openLevelMax: 1 })
    expect(device.status.level).toBe(nextLevel)
    await room.cluster.run(device.require())
  })

  test('LEVEL3: refuses a level above its build, or above levelMax', async () => {
    const room = new MixedRoom(1)
    const [plain, held] = [await room.device().open(thisBuild), await room.device({ openLevelMax: 1 }).open(next)]
    await expect(room.cluster.run(plain.require())).rejects.toMatchObject(naming(`only level ${buildLevel}`))
    await expect(room.cluster.run(held.require())).rejects.toMatchObject(naming('levelMax', held.id))
  })

  test('takes its level along into a room, and drops it with its data', async () => {
    const room = new MixedRoom(1)
    const [old] = await room.start([thisBuild])
    await room.cluster.run(old.db.put('key', 'of the room'))
    const device = await room.device({ onConflict: 'discard-local' }).open(next)
    await room.cluster.run(device.require())
    await room.cluster.run(device.enter())
    expect([device.status.level, await room.cluster.run(device.db.get('key'))]).toEqual([1, 'of the room'])
  })
})

describe('beside the release before', () => {
  test('LEVEL2: a store opens until the level rises, and is then refused, and left as it is', async () => {
    const room = new MixedRoom(2)
    const [, , member] = await room.start([next, next, next])
    await room.cluster.run(member.db.put('key', 1))
    await member.close()
    await member.start(thisBuild)
    await member.close()
    const { id } = await member.start(next)
    await room.cluster.run(member.require())
    await member.close()
    await expect(member.open(thisBuild)).rejects.toMatchObject(naming('newer version'))
    await member.start(next)
    expect([member.id, await room.cluster.run(member.db.get('key'))]).toEqual([id, 1])
  })

  test('an encrypted store of a higher level is refused, too', async () => {
    const room = new MixedRoom(2)
    const encryption = encryptionFrom(await masterOf(await encryptionKey(), crypto.subtle), seededRandom(2))
    const device = await room.device({ encryption }).open(next)
    await room.cluster.run(device.require())
    await device.close()
    await expect(device.open(thisBuild)).rejects.toMatchObject(naming('newer version'))
    expect((await device.open(next)).status.level).toBe(nextLevel)
  })

  test('LEVEL4: old voters are named and keep their seats, and the level rises after their update', async () => {
    const room = new MixedRoom(3)
    const [leader, ...olds] = await room.start([next, thisBuild, thisBuild], { role: 'server' })
    const [visitor] = await room.start([next])
    await room.start([next], { role: 'server' })
    await expect(room.cluster.run(visitor.require())).rejects.toMatchObject(naming(...idsOf(olds), 'too old'))
    expect(outdatedAt(visitor)).toMatchObject(idsOf(olds).map(peer => ({ side: 'other', peer })))
    expect([votersAt(leader), leader.status.level]).toEqual([idsOf([leader, ...olds]), 1])

    for (const old of olds) {
      await old.close()
      await old.start(next)
    }
    await room.cluster.run(visitor.require())
    expect(visitor.status.level).toBe(nextLevel)
  })

  test('LEVEL5, LEVEL6: an old learner is removed first, keeps its data and drafts, and goes on after a reload', async () => {
    const room = new MixedRoom(4)
    const run = room.cluster.run.bind(room.cluster)
    const [server] = await room.start([next], { role: 'server' })
    const [old, visitor] = await room.start([thisBuild, next])
    const { id } = old
    await run(old.db.put('key', 'before'))
    await run(old.db.space('annex').put('key', 'in a space'))
    const wereMembers: boolean[] = []
    server.core.subscribe(() => {
      const groups = groupsAt(server)
      if (groups[0]!.configuration.level === nextLevel)
        wereMembers.push(...groups.map(({ configuration }) => membersOf(configuration).some(member => member === id)))
    })
    await run(visitor.require())
    await run(visitor.db.put('key', 'after'))
    await room.until('the old peer is refused', () => refusalsAt(old).length > 0 && outdatedAt(server).length > 0)
    expect(new Set(wereMembers)).toEqual(new Set([false]))
    expect(refusalsAt(old)[0]).toContain(`the room's level ${nextLevel}`)

    const draft = old.db.mutate.note({ list: 'l', text: 'while refused' })
    await run(draft.kept)
    // A refused peer tries again within a minute.
    await room.cluster.advance(isDeep ? 70_000 : 3000)
    expect(outdatedAt(server)).toMatchObject([{ side: 'other', peer: id }])
    expect(outdatedAt(old).map(({ side }) => side)).toEqual(['self', 'self'])
    await expect(run(old.db.put('key', 'refused'))).rejects.toMatchObject({ code: 'NO_QUORUM' })
    const local = { consistency: 'local' } as const
    expect(await run(old.db.get('key', local))).toBe('before')
    expect(await run(old.db.space('annex').get('key', local))).toBe('in a space')

    await old.close()
    await old.start(next)
    expect([old.id, await run(old.db.get('key')), old.status.level]).toEqual([id, 'after', nextLevel])
    await room.cluster.advance(3000)
    expect(await run(server.db.get(['notes', 'l']))).toEqual(['while refused'])
    await run(old.db.space('annex').put('key', 'again'))
  })

  test('LEVEL6: an old newcomer is refused', async () => {
    const room = new MixedRoom(5)
    const [member] = await room.start([next])
    await room.cluster.run(member.require())
    const newcomer = await room.device().open(thisBuild)
    await expect(room.cluster.run(newcomer.enter())).rejects.toMatchObject(naming(`level ${nextLevel}`, 'reload'))
    expect(member.db.cluster.members()).toHaveLength(1)
  })

  test('a voter that was rolled back while it was away takes nothing of the higher level', async () => {
    const room = new MixedRoom(6)
    const [leader, , away] = await room.start([next, next, next], { role: 'server' })
    await room.cluster.run(away.db.put('key', 'before'))
    await away.close()
    await room.cluster.run(leader.require())
    await room.cluster.run(leader.db.put('key', 'after'))
    await away.open(thisBuild)
    away.enter().catch(() => {})
    await room.until('it is refused', () => refusalsAt(away).length > 0)
    await away.close()
    await away.open(thisBuild)
    expect(await room.cluster.run(away.db.get('key', { consistency: 'local' }))).toBe('before')
  })
})

describe('raising the level', () => {
  test('LEVEL4: an old leader is named', async () => {
    const room = new MixedRoom(8)
    const [old, caller] = await room.start([thisBuild, next, next])
    await expect(room.cluster.run(caller.require())).rejects.toMatchObject(naming(old.id, 'too old'))
    await room.cluster.advance(1000)
    expect(old.events.filter(({ type }) => type === 'error')).toEqual([])
  })

  test('LEVEL3: levelMax holds the room down on a voter, and not on a learner', async () => {
    const room = new MixedRoom(9)
    const [server] = await room.start([next], { role: 'server', levelMax: 1 })
    const [held] = await room.start([next], { openLevelMax: 1 })
    const [caller] = await room.start([next])
    await expect(room.cluster.run(caller.require())).rejects.toMatchObject(naming('levelMax', server.id))
    await server.close()
    await server.start(next, { role: 'server' })
    await room.cluster.run(caller.db.put('key', 1))
    await room.cluster.run(caller.require())
    expect([await room.cluster.run(held.db.get('key')), held.status.level]).toEqual([1, nextLevel])
  })

  test('LEVEL4: a voter that the leader has never met is named', async () => {
    const room = new MixedRoom(10)
    const [a, b, gone] = await room.start([next, next, next], { role: 'server' })
    const { id } = gone
    for (const device of [gone, a, b]) device.crash()
    for (const device of [a, b]) await device.open(next)
    await room.cluster.run(Promise.all([a.enter(), b.enter()]))
    await expect(room.cluster.run(a.require())).rejects.toMatchObject(naming(id, 'not known'))
  })

  test('an entry that was never committed cuts no peer off', async () => {
    const room = new MixedRoom(11)
    const [leader, ...others] = await room.start([next, next, next], { role: 'server' })
    for (const device of others) device.crash()
    await expect(room.cluster.run(leader.require())).rejects.toMatchObject({ code: 'NO_QUORUM' })
    expect([leader.core.peer.status().raft.configuration.level, leader.status.level]).toEqual([nextLevel, 1])
    leader.crash()
    for (const device of others) await device.open(thisBuild)
    await room.cluster.run(Promise.all(others.map(device => device.enter())))
    await room.cluster.run(others[0].db.put('key', 1))
    await leader.start(next)
    expect([await room.cluster.run(leader.db.get('key')), leader.status.level]).toEqual([1, 1])
  })

  test.each(['leader', 'learner', 'lone peer'] as const)('a call of the %s wakes a room that rests', async caller => {
    const room = new MixedRoom(17)
    const [leader, learner] = await room.start([next, next], { role: 'server' })
    const [old] = await room.start([thisBuild])
    const device = { leader, learner, 'lone peer': await room.device().open(next) }[caller]
    await room.cluster.advance(45_000)
    const { nowMs } = room.cluster
    await room.cluster.run(device.require())
    if (caller !== 'lone peer') await room.until('both refuse the old peer', () => outdatedAt(old).length === 2)
    expect(room.cluster.nowMs - nowMs).toBeLessThan(2000)
  })

  test('LEVEL3: a recovery keeps the level', async () => {
    const room = new MixedRoom(12)
    const [survivor, ...lost] = await room.start([next, next, next])
    await room.cluster.run(survivor.db.put('key', 1))
    await room.cluster.run(survivor.require())
    for (const device of lost) device.crash()
    await room.until('no quorum', () => survivor.status.health === 'no-quorum')
    await room.cluster.run(survivor.db.cluster.recover({ confirmDataLoss: true }))
    await room.cluster.run(survivor.db.put('key', 2))
    expect(survivor.status.level).toBe(nextLevel)
  })

  test('LEVEL6: an old newcomer is refused, although it has a link to another old peer', async () => {
    const room = new MixedRoom(16)
    const [member, removed] = await room.start([next, thisBuild])
    await room.cluster.run(member.db.put('key', 1))
    await room.cluster.run(member.require())
    await room.until('it is refused', () => refusalsAt(removed).length > 0)
    room.cluster.world.network.shape(member.name, { roundTripMs: 300 })
    const newcomer = await room.device().open(thisBuild)
    await expect(room.cluster.run(newcomer.enter())).rejects.toMatchObject(naming(`level ${nextLevel}`))
  })

  test('REACH1: an old newcomer still counts the member that has refused it', async () => {
    const room = new MixedRoom(13)
    const [member] = await room.start([next])
    await room.cluster.run(member.require())
    const newcomer = await room.device().open(thisBuild)
    const waiting = { ...joined, signaling: undefined, ownSignaling: undefined, rtc: undefined }
    const joining = newcomer.core.join({
      ...waiting,
      role: 'auto',
      bootstrap: false,
      onConflict: 'fail',
      background: true,
    })
    await room.cluster.run(joining)
    await room.cluster.advance(20_000)
    expect(outdatedAt(newcomer)).toMatchObject([{ side: 'self', peer: member.id }])
    expect(newcomer.core.peer.room!.links.heard()).toMatchObject([{ id: member.id, status: 'member' }])
  })
})

test.each(seedsOf(1, 300))(
  'under faults the level rises safely, and all go on after an update (seed %i)',
  async seed => {
    const random = seededRandom(`levels ${seed}`)
    const room = new MixedRoom(seed)
    const { cluster } = room
    const bank = new Bank(seed)
    const builds = Array.from({ length: 6 }, () => random.pick([next, next, next, next, thisBuild, thisBuild]))
    const devices = await room.start([random.pick([next, thisBuild]), ...builds.slice(random.below(4))], {
      checkpointBytes: 8192,
    })
    await cluster.run(devices[0].db.space('annex').put('key', 1))
    for (const device of devices) room.bankOn(device, bank, 1000)
    const restart = async (device: Device, build: Build): Promise<void> => {
      device.crash()
      await device.open(build).catch(error => {
        if (build === next || !isHarmonyError(error, 'VERSION_MISMATCH')) throw error
        return device.open(next)
      })
      device.enter().catch(() => {})
      room.bankOn(device, bank, 1000)
    }
    const unexpected: unknown[] = []
    const note = (error: unknown): void => {
      if (!isHarmonyError(error) || !['VERSION_MISMATCH', 'TIMEOUT', 'NO_QUORUM'].includes(error.code))
        unexpected.push(error)
    }

    for (let round = 0; round < 12; round++) {
      const device = random.pick(devices)
      if (device.build === next) device.require().catch(note)
      await cluster.advance(random.pick([0, 20, 60, 120, 400]))
      const struck = random.pick(devices)
      const fault = random.pick(['none', 'isolate', 'heal', 'crash', 'update', 'roll back'])
      if (fault === 'isolate') cluster.world.network.isolate(struck.name)
      else if (fault === 'heal') cluster.heal()
      else if (fault === 'crash') await restart(struck, struck.build!)
      else if (fault !== 'none') await restart(struck, fault === 'update' ? next : thisBuild)
      await cluster.advance(random.pick([100, 1500]))
      // An old build that took an entry of the higher level would stop, or find its store damaged.
      for (const { events, build, status } of devices) {
        unexpected.push(...events.filter(({ type }) => type === 'paused'))
        if (build === thisBuild) expect(status.level).toBe(1)
      }
    }

    cluster.heal()
    for (const device of devices) if (device.build !== next) await restart(device, next)
    await room.until('all have a leader', () => devices.every(({ status }) => status.health === 'ok'))
    await cluster.advance(3000)
    for (const device of devices) {
      await cluster.run(device.require())
      expect(await cluster.run(bank.audit(device.db))).toBe(true)
      expect(await cluster.run(device.db.space('annex').get('key'))).toBe(1)
    }
    expect([...unexpected, ...bank.findings()]).toEqual([])
  },
)
