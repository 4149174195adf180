/**
 * ADOPT11: a new tab finds the data of its room, however soon the old ones are closed, and
 * also if they are frozen.
 */
import { describe, expect, it } from 'vitest'
import { World } from '../../../platform/simulation/world.ts'
import { codeOfJoin, Host, type HostOptions } from '../hosts/simulated-host.ts'
import { options as small } from '../left-behind.ts'

const tab = (world: World, name: string, options: HostOptions = {}): Host =>
  new Host(world, name, 'browser', { adopts: true, ...options }).open()

/** A tab that is alone in the room `r`, and has written there. */
function owner(world: World, options?: HostOptions): Host {
  const old = tab(world, 'old', options)
  expect(old.join()).toBeUndefined()
  expect(old.put('k', 'old')).toBe('ok')
  world.run(3000)
  return old
}

/** A new tab that has left while it looked for the data of a closed one. */
function leftWhileLooking(ms: number): { world: World; next: Host } {
  const world = new World(8)
  const next = tab(world, 'next')
  owner(world).crash('kept')
  next.startJoin()
  world.run(ms)
  next.leave()
  return { world, next }
}

it('a new tab has the data of one that is closed, or killed, before they have met', () => {
  for (const end of ['close', 'crash'] as const)
    for (const afterMs of [0, 10, 50, 100]) {
      const world = new World(7)
      const old = owner(world)
      const next = tab(world, 'next').startJoin()
      world.run(afterMs)
      if (end === 'close') old.close()
      old.crash('kept')
      expect(world.runUntil(() => next.joinError !== 'pending', 20_000)).toBe(true)
      expect([next.joinError, next.get('k'), next.put('k', 'next')]).toEqual([undefined, 'old', 'ok'])
      expect(old.restart().join()).toBeUndefined()
      expect(old.get('k')).toBe('next')
    }
})

it('a new tab has the data of one that is still closing its files', () => {
  const world = new World(8, { disk: { syncMsMin: 2000, syncMsMax: 2000 } })
  const next = tab(world, 'next')
  const old = owner(world)
  let isClosed = false
  old.adoption.close(() => {
    isClosed = true
  })
  next.startJoin()
  world.run(1200)
  expect(isClosed).toBe(false)
  expect(world.runUntil(() => next.joinError !== 'pending', 60_000)).toBe(true)
  expect([next.joinError, next.get('k')]).toEqual([undefined, 'old'])
})

it('a new tab has the data of one that a failure of its storage has stopped, once that one is closed', () => {
  const world = new World(8)
  const next = tab(world, 'next')
  const old = owner(world)
  old.process.disk.failNextSync(1)
  old.put('k', 'lost')
  expect(old.told).toEqual(['error STORAGE_LOST'])
  next.startJoin()
  world.run(10_000)
  expect([next.joinError, next.told]).toEqual(['pending', ['error TIMEOUT']])
  old.close()
  expect(world.runUntil(() => next.joinError !== 'pending', 20_000)).toBe(true)
  expect([next.joinError, next.get('k')]).toEqual([undefined, expect.stringMatching(/old|lost/)])
})

describe('a new tab beside one that waits for disk space', () => {
  function besideFull(): { world: World; old: Host; next: Host } {
    const world = new World(8)
    const next = tab(world, 'next')
    const old = owner(world)
    old.process.disk.full = true
    old.put('k', 'lost')
    next.startJoin()
    world.run(10_000)
    expect([old.told, next.joinError, next.told]).toEqual([['paused QUOTA'], 'pending', ['error TIMEOUT']])
    return { world, old, next }
  }

  it('has its data once there is space, or once that one is closed', () => {
    for (const end of ['space', 'close'] as const) {
      const { world, old, next } = besideFull()
      old.process.disk.full = false
      if (end === 'close') old.close()
      expect(world.runUntil(() => next.joinError !== 'pending', 60_000)).toBe(true)
      expect([next.joinError, next.get('k'), next.put('k', 'next')]).toEqual([undefined, 'old', 'ok'])
    }
  })

  it('creates the room if that one leaves it', () => {
    const { world, old, next } = besideFull()
    old.leave()
    expect(world.runUntil(() => next.joinError !== 'pending', 5000)).toBe(true)
    expect([next.joinError, next.get('k')]).toEqual([undefined, undefined])
  })
})

it('a tab that was never in the room finds the data of a closed one', () => {
  const world = new World(8)
  const lobby = tab(world, 'lobby')
  owner(world).crash('kept')
  expect(lobby.join()).toBeUndefined()
  expect(lobby.get('k')).toBe('old')
})

it('a tab founds another room beside a closed one', () => {
  const world = new World(9)
  owner(world).crash('kept')
  const beganMs = world.nowMs
  expect(tab(world, 'next').join({ room: 's' })).toBeUndefined()
  expect(world.nowMs - beganMs).toBeLessThan(2000)
})

it.each(['closed', 'frozen'])('a tab with data of its own founds no room that a %s one has', state => {
  const world = new World(9)
  const [old, next] = [owner(world), tab(world, 'next')]
  if (state === 'closed') old.crash('kept')
  else old.process.freeze()
  expect(next.put('k', 'own')).toBe('ok')
  expect(next.join()).toMatchObject({ code: 'TIMEOUT', message: expect.stringContaining('another tab') })
  expect(next.get('k')).toBe('own')
})

it('of several closed tabs, one with data counts', () => {
  const world = new World(10)
  const empty = tab(world, 'empty')
  expect(empty.join()).toBeUndefined()
  empty.crash('kept')
  // It runs no replicas, so it founds the room again.
  const old = new Host(world, 'old', 'browser').open()
  expect(old.join()).toBeUndefined()
  expect(old.put('k', 'old')).toBe('ok')
  old.crash('kept')
  const next = tab(world, 'next')
  expect(next.join()).toBeUndefined()
  expect(next.get('k')).toBe('old')
})

it('a tab that was alone in another room, and has left it, finds the data of a closed one', () => {
  // The replica runs when the tab looks after those that it has.
  for (const ms of [540, 1560]) {
    const world = new World(8)
    const next = tab(world, 'next')
    expect(next.join({ room: 's' })).toBeUndefined()
    next.leave()
    owner(world).crash('kept')
    world.run(ms)
    expect(next.join()).toBeUndefined()
    expect(next.get('k')).toBe('old')
    expect(next.told).toHaveLength(1)
  }
})

it('a tab that leaves while it looks for closed ones runs none of them afterwards', () => {
  for (const ms of [601, 602, 604]) {
    const { world, next } = leftWhileLooking(ms)
    const told = next.told.length
    world.run(3000)
    expect(next.told.slice(told).filter(event => event.startsWith('adopted'))).toEqual([])
  }
})

it('a tab that was in another room before finds the data of one that was closed by then', () => {
  const world = new World(8)
  const next = tab(world, 'next')
  owner(world).crash('kept')
  expect(next.join({ room: 's' })).toBeUndefined()
  world.run(15_000)
  next.leave()
  expect(next.join()).toBeUndefined()
  expect(next.get('k')).toBe('old')
})

it('a tab that leaves while it looks for closed ones, and returns, finds their data', () => {
  for (const ms of [604, 610, 650]) {
    const { next } = leftWhileLooking(ms)
    expect(next.join()).toBeUndefined()
    expect(next.get('k')).toBe('old')
  }
})

it('a tab that takes long to meet the replica of a closed one gets its data', () => {
  const world = new World(8)
  const next = tab(world, 'next')
  owner(world).crash('kept')
  world.network.cut('next', 'next')
  next.startJoin()
  world.run(9000)
  world.network.heal()
  expect(world.runUntil(() => next.joinError !== 'pending', 20_000)).toBe(true)
  expect([next.joinError, next.get('k')]).toEqual([undefined, 'old'])
})

it('a replica of a closed tab runs until a new one has copied its data, however long that takes', () => {
  for (const isClosedFirst of [true, false]) {
    const world = new World(8, { network: { bytesPerMs: 10 } })
    const next = tab(world, 'next', small)
    const old = owner(world, small)
    for (let n = 0; n < 100; n++) old.put(`key ${n}`, 'x'.repeat(2000))
    if (isClosedFirst) old.crash('kept')
    next.startJoin()
    expect(world.runUntil(() => (next.status.receivedBytes ?? 0) > 5000, 20_000)).toBe(true)
    if (!isClosedFirst) old.crash('kept')
    expect(world.runUntil(() => next.joinError !== 'pending', 100_000)).toBe(true)
    expect([next.joinError, next.get('k'), next.told.length]).toEqual([undefined, 'old', 1])
  }
})

it('a tab that may not create the room finds the data of one that was closed before they met', () => {
  for (const background of [true, false])
    for (const isReloaded of [true, false]) {
      const world = new World(8)
      const next = tab(world, 'next')
      const old = owner(world)
      next.startJoin({ bootstrap: false, background })
      old.crash('kept')
      if (isReloaded) {
        world.run(500)
        next.crash('kept')
        next.restart().startJoin({ bootstrap: false, background })
      }
      expect(world.runUntil(() => next.joinError === undefined && next.status.hasData, 20_000)).toBe(true)
      expect([next.get('k'), next.put('k', 'next')]).toEqual(['old', 'ok'])
      expect(old.restart().join()).toBeUndefined()
      expect(old.get('k')).toBe('next')
    }
})

describe('ADOPT11 a new tab beside a frozen one', () => {
  function beside(options?: HostOptions): { world: World; old: Host; next: Host } {
    const world = new World(11)
    const old = owner(world)
    old.process.freeze()
    return { world, old, next: tab(world, 'next', options) }
  }

  it('waits until that one answers', () => {
    const { world, old, next } = beside()
    next.startJoin()
    world.run(10_000)
    expect([codeOfJoin(next), next.told]).toEqual(['pending', ['error TIMEOUT']])
    old.process.thaw()
    expect(world.runUntil(() => next.joinError !== 'pending', 5000)).toBe(true)
    expect([codeOfJoin(next), next.get('k'), next.told.length, old.told]).toEqual(['ok', 'old', 1, []])
  })

  it('has its data once that one is closed, whoever else waits', () => {
    for (const adopts of [true, false]) {
      const { world, old, next } = beside({ adopts })
      const third = tab(world, 'third', { adopts })
      for (const one of [next, third]) one.startJoin()
      world.run(22_000)
      expect([next, third].map(codeOfJoin)).toEqual(['pending', 'pending'])
      old.crash('kept')
      expect(world.runUntil(() => [next, third].every(one => one.joinError !== 'pending'), 5000)).toBe(true)
      expect([next, third].map(codeOfJoin)).toEqual(['ok', 'ok'])
      expect([next.get('k'), third.get('k')]).toEqual(adopts ? ['old', 'old'] : [undefined, undefined])
    }
  })

  it('has its data once that one is closed, also if it may not create the room', () => {
    for (const background of [true, false]) {
      const { world, old, next } = beside()
      next.startJoin({ bootstrap: false, background })
      world.run(40_000)
      old.crash('kept')
      expect(world.runUntil(() => next.joinError !== 'pending' && next.status.hasData, 20_000)).toBe(true)
      expect([codeOfJoin(next), next.get('k')]).toEqual(['ok', 'old'])
      expect(next.told.filter(event => event.startsWith('error'))).toEqual(['error TIMEOUT'])
    }
  })

  it('waits without a limit, or can be told to found the room', () => {
    for (const background of [true, false]) {
      const { world, old, next } = beside()
      next.startJoin({ background })
      world.run(70_000)
      expect([codeOfJoin(next), next.told]).toEqual(['pending', ['error TIMEOUT']])
      old.process.thaw()
      expect(world.runUntil(() => next.joinError !== 'pending', 5000)).toBe(true)
      expect([codeOfJoin(next), next.get('k')]).toEqual(['ok', 'old'])
    }
    const { next } = beside()
    next.startJoin().leave()
    expect(next.join({ bootstrap: true })).toBeUndefined()
  })

  it('does not wait if others answer, or if that one has no data or has left', () => {
    const joinsSoon = (world: World, next: Host): void => {
      const beganMs = world.nowMs
      expect(next.join()).toBeUndefined()
      expect(world.nowMs - beganMs).toBeLessThan(3000)
    }
    const world = new World(12)
    const [old, other] = [owner(world), tab(world, 'other')]
    expect(other.join()).toBeUndefined()
    const leader = [old, other].find(host => host.status.raft.role === 'leader')!
    for (const host of [old, other]) if (host !== leader) host.process.freeze()
    joinsSoon(world, tab(world, 'next'))

    for (const hasLeft of [true, false]) {
      const empty = new World(13)
      const idle = hasLeft ? owner(empty) : tab(empty, 'idle')
      if (hasLeft) idle.leave()
      else expect(idle.join()).toBeUndefined()
      idle.process.freeze()
      joinsSoon(empty, tab(empty, 'next'))
    }
  })
})
