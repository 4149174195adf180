/** Members that leave together, or give up their data and come back later. */
import { describe, expect, it } from 'vitest'
import { World } from '../../../platform/simulation/world.ts'
import { HarmonyError } from '../../../src/base/errors.ts'
import { decodeHome } from '../../../src/engine/cluster/lifecycle/home.ts'
import { Host, hosts } from '../hosts/simulated-host.ts'
import { options as small } from '../left-behind.ts'

/** Members of the room `r`, who have all seen its data. */
function members(seed: number, count: number): { world: World; all: Host[] } {
  const world = new World(seed)
  const all = hosts(world, count)
  for (const host of all) expect(host.join()).toBeUndefined()
  expect(all[0]!.put('k', 'old')).toBe('ok')
  world.run(3000)
  return { world, all }
}

/** A host that has created this room, and written there. */
function founder(world: World, room: string): Host {
  const host = new Host(world, `of ${room}`).open()
  expect(host.join({ room })).toBeUndefined()
  expect(host.put('k', room)).toBe('ok')
  return host
}

const discards = { onConflict: 'discard-local' } as const
const joinsOf = (all: readonly Host[]) =>
  all.map(({ joinError }) => (typeof joinError === 'object' ? joinError.code : (joinError ?? 'ok')))

describe('a peer that has given up its data for another room', () => {
  it('elects nobody without what it had confirmed, if the others could not remove it', () => {
    const { world, all } = members(21, 3)
    const [a, b, c] = all as [Host, Host, Host]
    c.crash('kept')
    expect(a.put('k', 'new')).toBe('ok')
    b.crash('kept')
    a.leave()
    founder(world, 's')
    expect(a.join({ room: 's', ...discards })).toBeUndefined()
    a.leave()
    c.restart().startJoin()
    a.startJoin(discards)
    world.run(20_000)
    expect(c.status.health).toBe('no-quorum')
    b.restart().startJoin()
    expect(world.runUntil(() => all.every(host => host.joinError === undefined), 20_000)).toBe(true)
    expect(all.map(host => host.get('k'))).toEqual(['new', 'new', 'new'])
  })

  it('elects no former member that does not know of the newer ones', () => {
    const { world, all } = members(22, 3)
    const [b, a, c] = all as [Host, Host, Host]
    for (const host of [a, b]) {
      host.leave()
      world.run(1000)
    }
    const newer = ['d', 'e'].map(name => new Host(world, name).open())
    for (const host of newer) expect(host.join()).toBeUndefined()
    world.run(3000)
    expect(c.put('k', 'new')).toBe('ok')
    world.run(1000)
    founder(world, 's')
    expect(b.join({ room: 's', ...discards })).toBeUndefined()
    b.leave()
    for (const host of newer) host.crash('kept')
    world.run(5000)
    b.startJoin(discards)
    world.run(3000)
    a.startJoin()
    world.run(15_000)
    expect([a, b, c].map(host => host.status.health)).toEqual(['no-quorum', 'no-quorum', 'no-quorum'])
    for (const host of newer) host.restart().startJoin()
    expect(world.runUntil(() => [a, b].every(host => host.joinError === undefined), 20_000)).toBe(true)
    expect([a, b, c, ...newer].map(host => host.get('k'))).toEqual(['new', 'new', 'new', 'new', 'new'])
  })

  it('goes on under another id, also if it joins in the background, or is killed meanwhile', () => {
    for (const killedMs of [undefined, 0, 1, 2, 4, 8, 16, 50]) {
      const { world, all } = members(23, 2)
      const [a, b] = all as [Host, Host]
      const { id } = a.status
      a.leave()
      b.crash('kept')
      founder(world, 'r')
      a.startJoin({ background: true, ...discards })
      expect(world.runUntil(() => a.joinError === undefined, 100)).toBe(true)
      expect(world.runUntil(() => !a.status.hasData, 20_000)).toBe(true)
      if (killedMs !== undefined) {
        world.run(killedMs)
        a.crash()
        a.restart().startJoin({ background: true, ...discards })
      }
      expect(world.runUntil(() => a.status.health === 'ok' && a.get('k') === 'r', 20_000)).toBe(true)
      expect(a.status.id).not.toBe(id)
    }
  })

  it('keeps its data while its disk is too full for a new start', () => {
    const { world, all } = members(25, 2)
    const [a, b] = all as [Host, Host]
    a.leave()
    b.crash('kept')
    founder(world, 's')
    a.startJoin({ room: 's', ...discards })
    expect(world.runUntil(() => a.status.room === undefined, 20_000)).toBe(true)
    a.process.disk.full = true
    expect(world.runUntil(() => a.joinError !== 'pending' && a.status.paused !== undefined, 20_000)).toBe(true)
    expect(joinsOf([a])).toEqual(['QUOTA'])
    expect(a.get('k', 'local')).toBe('old')
    a.process.disk.full = false
    expect(world.runUntil(() => a.status.paused === undefined, 60_000)).toBe(true)
    expect(a.join({ room: 's', ...discards })).toBeUndefined()
    expect(a.get('k')).toBe('s')
  })

  /** Its join waits for the next peer to start. */
  function startingOver(): { world: World; a: Host } {
    const { world, all } = members(24, 2)
    const [a, b] = all as [Host, Host]
    a.leave()
    b.crash('kept')
    founder(world, 'r')
    const { peer } = a
    a.startJoin(discards)
    expect(world.runUntil(() => peer.status().room === undefined, 20_000)).toBe(true)
    expect(a.joinError).toBe('pending')
    return { world, a }
  }

  it('answers a join that is ended while it starts over', () => {
    const codes = { leave: 'ABORTED', close: 'CLOSED', lose: 'STORAGE_LOST' } as const
    for (const end of ['leave', 'close', 'lose'] as const) {
      const { world, a } = startingOver()
      const ended: unknown[] = []
      if (end === 'lose') a.lifecycle.lose(new HarmonyError('STORAGE_LOST', 'the lock was taken away'))
      else a.lifecycle[end](error => void ended.push(error))
      world.run(1000)
      expect([joinsOf([a]), ended]).toEqual([[codes[end]], end === 'lose' ? [] : [undefined]])
      if (end === 'leave') expect(a.put('k', 'v')).toBe('ok')
    }
  })

  it('refuses a second join while it starts over, and goes on with the first (LIFE8)', () => {
    const { world, a } = startingOver()
    expect(a.join(discards)).toMatchObject({ code: 'VALIDATION' })
    expect(world.runUntil(() => a.joinError === undefined, 20_000)).toBe(true)
    expect(a.get('k')).toBe('r')
  })
})

describe('a peer that is killed before its join of another room is answered', () => {
  it('can return to its own room after it has left the other one', () => {
    for (const killedMs of [0, 0.1]) {
      const { world, all } = members(71, 2)
      const [a] = all as [Host, Host]
      a.leave()
      founder(world, 's')
      a.startJoin({ room: 's', ...discards })
      const isAdmitted = (): boolean => a.isOpen && a.get('k', 'local') === 's'
      expect(world.runUntil(isAdmitted, 20_000)).toBe(true)
      world.run(killedMs)
      expect(a.joinError).toBe('pending')
      a.crash('kept')
      a.restart()
      expect(a.join(discards)).toMatchObject({ code: 'ROOM_CONFLICT' })
      expect(a.join({ room: 's' })).toBeUndefined()
      a.leave()
      expect(a.join(discards)).toBeUndefined()
      expect(a.get('k')).toBe('old')
    }
  })
})

it('a visitor that was killed before its admission does not create the room', () => {
  for (const hasFound of [false, true]) {
    const world = new World(73)
    const visitor = new Host(world, 'visitor').open()
    const host = hasFound ? founder(world, 'r') : undefined
    visitor.startJoin({ bootstrap: false })
    if (host === undefined) world.run(5000)
    else expect(world.runUntil(() => visitor.status.cluster === host.status.cluster, 20_000)).toBe(true)
    world.run(10)
    expect(visitor.status.raft.configuration.voters).not.toContain(host?.status.id)
    visitor.crash('kept')
    host?.crash('kept')
    visitor.restart()
    expect(visitor.join({ bootstrap: false })).toMatchObject({ code: 'TIMEOUT' })
  }
})

it('a peer that leaves its room at the beginning of its return has left it', () => {
  const { world, all } = members(72, 2)
  const [a] = all as [Host, Host]
  founder(world, 's')
  a.crash('kept')
  a.restart().startJoin()
  expect(a.peer.links.open).toBe(false)
  a.leave()
  expect(a.joinError).toMatchObject({ code: 'ABORTED' })
  expect(world.runUntil(() => a.status.health === 'left', 1000)).toBe(true)
  expect(a.get('k', 'local')).toBe('old')
  expect(a.join({ room: 's', ...discards })).toBeUndefined()
  expect(a.get('k')).toBe('s')
})

it('a peer that has left its room says so after a restart, too', () => {
  const { world, all } = members(72, 3)
  const [a] = all as [Host]
  a.leave()
  a.crash('kept')
  a.restart()
  world.run(3000)
  expect([a.status.health, a.get('k', 'local')]).toEqual(['left', 'old'])
  expect(a.put('k', 'new')).toMatchObject({ code: 'NOT_MEMBER' })
  expect(a.join()).toBeUndefined()
})

it('a peer that finds its disk full while it leaves its room has left it', () => {
  const { world, all } = members(74, 3)
  const [a] = all as [Host]
  founder(world, 's')
  a.process.disk.full = true
  let answer: HarmonyError | undefined | 'pending' = 'pending'
  a.lifecycle.leave(error => {
    answer = error
  })
  expect(world.runUntil(() => answer !== 'pending', 20_000)).toBe(true)
  expect(answer).toBeUndefined()
  expect(world.runUntil(() => a.told.includes('paused QUOTA'), 20_000)).toBe(true)
  a.process.disk.full = false
  a.crash('lost')
  expect(a.restart().join({ room: 's', ...discards })).toBeUndefined()
  expect(a.get('k')).toBe('s')
})

it('a peer whose disk is full can leave its room', () => {
  const { world, all } = members(75, 3)
  const [a] = all as [Host]
  founder(world, 's')
  a.process.disk.full = true
  a.put('k', 'new')
  expect(world.runUntil(() => a.status.paused !== undefined, 20_000)).toBe(true)
  a.leave()
  expect([a.status.health, a.get('k', 'local')]).toEqual(['left', 'old'])
  a.process.disk.full = false
  a.crash('lost')
  expect(a.restart().join({ room: 's', ...discards })).toBeUndefined()
  expect(a.get('k')).toBe('s')
})

describe('members that leave their room together', () => {
  it.each(['fail', 'discard-local'] as const)('find the other database first (%s)', onConflict => {
    for (const seed of [31, 32, 34]) {
      const { world, all } = members(seed, 3)
      founder(world, 's')
      for (const host of all) host.leave()
      for (const host of all) host.startJoin({ room: 's', onConflict })
      expect(world.runUntil(() => all.every(host => host.joinError !== 'pending'), 20_000)).toBe(true)
      const [join, found] = onConflict === 'fail' ? ['ROOM_CONFLICT', 'old'] : ['ok', 's']
      expect(joinsOf(all)).toEqual([join, join, join])
      expect(all.map(host => host.get('k', 'local'))).toEqual([found, found, found])
    }
  })

  it.each([false, true])('can all return, whoever is there (with data: %s)', hasData => {
    for (const seed of [53, 54]) {
      const { world, all } = members(seed, 3)
      let left = 0
      for (const host of all) host.lifecycle.leave(() => void left++)
      expect(world.runUntil(() => left === 3, 30_000)).toBe(true)
      const visitor = new Host(world, 'visitor').open()
      expect(visitor.join()).toBeUndefined()
      if (hasData) expect(visitor.put('k', 'visitor')).toBe('ok')
      for (const host of all) {
        host.startJoin()
        world.run(1500)
      }
      expect(world.runUntil(() => all.every(host => host.joinError !== 'pending'), 20_000)).toBe(true)
      expect(joinsOf(all)).toEqual(['ok', 'ok', 'ok'])
      expect(all.map(host => host.get('k'))).toEqual(['old', 'old', 'old'])
    }
  })

  it('return without creating the room again, if the last one has its data', () => {
    const { world, all } = members(24, 2)
    for (const host of all) {
      host.leave()
      world.run(1000)
    }
    for (const host of all) host.startJoin({ bootstrap: false, background: true })
    expect(world.runUntil(() => all.every(host => host.status.health === 'ok'), 20_000)).toBe(true)
    expect(all.map(host => host.get('k'))).toEqual(['old', 'old'])
  })
})

it('members can be restarted one after the other in a new room that a visitor has created', () => {
  const { world, all } = members(25, 3)
  for (const host of all) host.crash('kept')
  const visitor = new Host(world, 'visitor').open()
  expect(visitor.join({ room: 'n' })).toBeUndefined()
  for (const host of all) {
    host.restart().startJoin({ room: 'n' })
    world.run(7000)
  }
  expect(world.runUntil(() => visitor.status.cluster === all[0]!.status.cluster, 20_000)).toBe(true)
  expect(joinsOf(all)).toEqual(['ok', 'ok', 'ok'])
  expect(visitor.get('k')).toBe('old')
})

it('members can be restarted in a new room, however long it takes until the next one is there', () => {
  const { world, all } = members(26, 3)
  for (const host of all) host.crash('kept')
  for (const host of all) {
    host.restart().startJoin({ room: 'n' })
    world.run(70_000)
  }
  expect(joinsOf(all)).toEqual(['ok', 'ok', 'ok'])
  expect(all[2]!.get('k')).toBe('old')
})

it('a join is answered with what has ended it, also while the answer waits for the disk', () => {
  const codes = { leave: 'ABORTED', close: 'CLOSED', lose: 'STORAGE_LOST' } as const
  for (const end of ['leave', 'close', 'lose'] as const) {
    const { world, all } = members(61, 2)
    const [a] = all as [Host]
    a.leave()
    a.startJoin()
    const { superblock } = a.lifecycle.store
    expect(world.runUntil(() => decodeHome(superblock.home).status === 'member', 20_000)).toBe(true)
    expect(a.joinError).toBe('pending')
    if (end === 'lose') a.lifecycle.lose(new HarmonyError('STORAGE_LOST', 'the lock was taken away'))
    else a.lifecycle[end](() => {})
    world.run(5000)
    expect(joinsOf([a])).toEqual([codes[end]])
  }
})

it('the creator of a room that has no data yet goes on there, without creating it again', () => {
  for (const leaves of [false, true]) {
    const world = new World(71)
    const [a, b] = hosts(world, 2) as [Host, Host]
    expect(a.join({ bootstrap: true })).toBeUndefined()
    if (leaves) a.leave()
    world.run(1000)
    a.crash('kept')
    a.restart().startJoin({ bootstrap: false, background: true })
    expect(world.runUntil(() => a.status.health === 'ok', 20_000)).toBe(true)
    expect(a.put('k', 'first')).toBe('ok')
    expect(b.join({ bootstrap: false })).toBeUndefined()
    expect(b.get('k')).toBe('first')
  }
})

describe('a peer whose founder vanishes before it is admitted', () => {
  function forgotten(): { world: World; late: Host } {
    const world = new World(6)
    const [founder, late] = hosts(world, 2) as [Host, Host]
    expect(founder.join()).toBeUndefined()
    late.startJoin()
    expect(world.runUntil(() => late.status.cluster === founder.status.cluster, 20_000)).toBe(true)
    founder.crash('kept')
    return { world, late }
  }

  it('is a new peer once its join has ended, alone or in another room', () => {
    for (const leaves of [false, true]) {
      for (const joins of [false, true]) {
        const { world, late } = forgotten()
        if (leaves) late.leave()
        expect(world.runUntil(() => late.joinError !== 'pending', 90_000)).toBe(true)
        expect(joinsOf([late])).toEqual([leaves ? 'ABORTED' : 'NO_QUORUM'])
        if (joins) expect(late.join({ room: 's' })).toBeUndefined()
        expect(late.put('k', 'v')).toBe('ok')
        late.crash()
        late.restart()
        expect(late.get('k')).toBe('v')
      }
    }
  })

  it('can be used again, also if it had given up its data for the room', () => {
    for (const isRestarted of [false, true]) {
      const { world, all } = members(27, 2)
      const [a, b] = all as [Host, Host]
      a.leave()
      b.crash('kept')
      const host = founder(world, 's')
      a.startJoin({ room: 's', ...discards })
      expect(world.runUntil(() => a.status.cluster === host.status.cluster, 20_000)).toBe(true)
      host.crash('kept')
      if (isRestarted) a.crash('kept')
      if (isRestarted) a.restart()
      else a.leave()
      expect(a.put('k', 'v')).toBe('ok')
    }
  })

  it('is a new peer after a restart, alone or in the room', () => {
    for (const joins of [false, true]) {
      const { late } = forgotten()
      late.crash('kept')
      late.restart()
      if (joins) expect(late.join()).toBeUndefined()
      expect(late.put('k', 'v')).toBe('ok')
      late.crash()
      late.restart()
      expect(late.get('k')).toBe('v')
    }
  })
})

it('ROOM12 a peer that had begun to copy the data of one room can be the first in another', () => {
  for (const end of ['leave', 'crash'] as const) {
    const world = new World(8, { network: { bytesPerMs: 10 } })
    const [old, next] = hosts(world, 2, undefined, small) as [Host, Host]
    expect(old.join()).toBeUndefined()
    for (let n = 0; n < 50; n++) old.put(`key ${n}`, 'x'.repeat(2000))
    next.startJoin()
    expect(world.runUntil(() => (next.status.receivedBytes ?? 0) > 5000, 20_000)).toBe(true)
    if (end === 'leave') next.leave()
    else {
      next.crash('kept')
      next.restart()
    }
    const beganMs = world.nowMs
    expect(next.join({ room: 's' })).toBeUndefined()
    expect(world.nowMs - beganMs).toBeLessThan(5000)
    expect([next.put('k', 'new'), next.get('k'), next.get('key 0')]).toEqual(['ok', 'new', undefined])
    next.leave()
    expect(next.join({ onConflict: 'discard-local' })).toBeUndefined()
    expect([next.get('k'), old.get('key 0')]).toEqual([undefined, 'x'.repeat(2000)])
  }
})

it('a peer whose job throws has stopped, and can be closed', () => {
  const world = new World(9)
  founder(world, 'r')
  const late = new Host(world, 'late').open()
  late.lifecycle.store.engine.reset = () => {
    throw new Error('a bug')
  }
  expect(late.join()).toMatchObject({ code: 'STORAGE_LOST', message: expect.stringContaining('a bug') })
  late.close()
})
