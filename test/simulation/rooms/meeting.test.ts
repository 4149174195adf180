/** Two clusters of one room that were founded apart and meet later. */
import { describe, expect, it } from 'vitest'
import { World } from '../../../platform/simulation/world.ts'
import { Host, hosts } from '../hosts/simulated-host.ts'

/**
 * Both are told to found the room. They hear each other over signalling, but no connection opens.
 */
function apart(seed: number, minutes = 0): { world: World; a: Host; b: Host } {
  const world = new World(seed)
  const [a, b] = hosts(world, 2, 'browser') as [Host, Host]
  world.network.partition(['h0'], ['h1'])
  for (const host of [a, b]) host.startJoin({ bootstrap: true })
  expect(world.runUntil(() => a.joinError === undefined && b.joinError === undefined, 60_000)).toBe(true)
  world.run(minutes * 60_000)
  expect(a.status.cluster).not.toBe(b.status.cluster)
  return { world, a, b }
}

describe('two clusters of one room', () => {
  it.each([0, 1, 5])('report the conflict as soon as they can meet, after %i minutes apart', minutes => {
    const { world, a, b } = apart(1, minutes)
    expect([a.put('seat', 'a'), b.put('seat', 'b')]).toEqual(['ok', 'ok'])
    world.network.heal()
    const told = () => [a, b].every(host => host.told.includes('error ROOM_CONFLICT'))
    world.runUntil(told, 20_000)
    expect(told()).toBe(true)
  })

  it.each([0, 1, 5])('merge as soon as they can meet if one has no data, after %i minutes apart', minutes => {
    const { world, a, b } = apart(2, minutes)
    expect(a.put('seat', 'a')).toBe('ok')
    world.network.heal()
    world.runUntil(() => b.status.cluster === a.status.cluster, 20_000)
    expect(b.get('seat')).toBe('a')
  })

  it('report the conflict again after a reload', () => {
    const { world, a, b } = apart(3)
    expect([a.put('seat', 'a'), b.put('seat', 'b')]).toEqual(['ok', 'ok'])
    world.network.heal()
    world.run(20_000)
    b.crash('kept')
    expect(b.restart().join()).toMatchObject({ code: 'ROOM_CONFLICT' })
    expect([a.get('seat'), b.get('seat')]).toEqual(['a', 'b'])
  })
})

describe('a cluster that meets a stranger with other data', () => {
  /** A host that founded the room `r` apart from all others, and wrote. */
  function stranger(world: World, others: readonly Host[]): Host {
    const host = new Host(world, 'stranger', 'elsewhere').open()
    const names = others.map(other => other.name)
    world.network.partition([host.name], names)
    expect(host.join({ bootstrap: true })).toBeUndefined()
    expect(host.put('seat', 'stranger')).toBe('ok')
    world.network.heal()
    return host
  }

  it('takes its own member back', () => {
    const world = new World(4)
    const [a, b] = hosts(world, 2) as [Host, Host]
    for (const host of [a, b]) expect(host.join()).toBeUndefined()
    expect(a.put('seat', 'a')).toBe('ok')
    stranger(world, [a, b])
    world.run(5000)
    b.crash('kept')
    expect(b.restart().join()).toBeUndefined()
    expect(b.get('seat')).toBe('a')
    expect(world.runUntil(() => b.told.includes('error ROOM_CONFLICT'), 20_000)).toBe(true)
  })

  it('keeps the room of a server that was alone and restarts', () => {
    const world = new World(5)
    const shop = new Host(world, 'shop').open()
    expect(shop.join({ server: true })).toBeUndefined()
    expect(shop.put('seat', 'shop')).toBe('ok')
    shop.crash('kept')
    const visitor = stranger(world, [shop])
    expect(shop.restart().join({ server: true })).toBeUndefined()
    expect(world.runUntil(() => shop.told.includes('error ROOM_CONFLICT'), 20_000)).toBe(true)
    expect(visitor.told).toContain('error ROOM_CONFLICT')
    const next = new Host(world, 'next', 'another').open()
    expect(next.join()).toBeUndefined()
    expect(next.get('seat')).toBe('shop')
  })
})

describe('a peer that has left its room', () => {
  /** A server with data comes back to visitors that have founded a cluster with data meanwhile. */
  function visited(seed: number, count: number): { world: World; shop: Host; visitors: Host[] } {
    const world = new World(seed)
    const shop = new Host(world, 'shop').open()
    expect(shop.join({ server: true })).toBeUndefined()
    expect(shop.put('seat', 'shop')).toBe('ok')
    shop.crash('kept')
    const visitors = hosts(world, count)
    for (const visitor of visitors) expect(visitor.join()).toBeUndefined()
    expect(visitors[0]!.put('seat', 'visitor')).toBe('ok')
    expect(shop.restart().join({ server: true })).toBeUndefined()
    const told = () => visitors.every(visitor => visitor.told.includes('error ROOM_CONFLICT'))
    expect(world.runUntil(told, 20_000)).toBe(true)
    return { world, shop, visitors }
  }

  it.each([2, 3])('gets to the cluster of the server if it may discard its data, as %i visitors do', count => {
    for (const isTogether of [false, true]) {
      const { shop, visitors } = visited(6, count)
      if (isTogether) for (const visitor of visitors) visitor.leave()
      for (const visitor of visitors) {
        if (!isTogether) visitor.leave()
        expect(visitor.join({ onConflict: 'discard-local' })).toBeUndefined()
        expect(visitor.get('seat')).toBe('shop')
        expect(visitor.status.cluster).toBe(shop.status.cluster)
      }
    }
  })

  it('returns to its own cluster otherwise, with all data', () => {
    const { shop, visitors } = visited(7, 2)
    const [ada, bob] = visitors as [Host, Host]
    ada.leave()
    expect(ada.join()).toBeUndefined()
    expect(ada.get('seat')).toBe('visitor')
    const { cluster } = shop.status
    const guest = new Host(shop.world, 'guest').open()
    expect(guest.join()).toBeUndefined()
    expect(guest.status.cluster).toBe(cluster)
    guest.leave()
    expect(guest.join({ onConflict: 'discard-local' })).toBeUndefined()
    expect([guest.status.cluster, guest.get('seat')]).toEqual([cluster, 'shop'])
    expect(bob.get('seat')).toBe('visitor')
  })

  /** `a` has left, and `b` is gone. */
  function deserted(seed: number): { world: World; a: Host; b: Host } {
    const world = new World(seed)
    const [a, b] = hosts(world, 2) as [Host, Host]
    for (const host of [a, b]) expect(host.join()).toBeUndefined()
    expect(a.put('seat', 'a')).toBe('ok')
    a.leave()
    world.run(2000)
    b.crash('kept')
    return { world, a, b }
  }

  it('is told if nobody is there to take it back, and keeps its data', () => {
    const { a, b } = deserted(8)
    expect(a.join()).toMatchObject({ code: 'TIMEOUT' })
    expect([a.status.health, a.get('seat', 'local')]).toEqual(['left', 'a'])
    a.crash('kept')
    expect(a.restart().join()).toMatchObject({ code: 'TIMEOUT' })
    expect(b.restart().join()).toBeUndefined()
    expect(a.join()).toBeUndefined()
    expect(a.get('seat')).toBe('a')
  })

  it('is open at once if it joins in the background, and waits for the others', () => {
    const { world, a, b } = deserted(9)
    a.startJoin({ background: true })
    expect(world.runUntil(() => a.joinError === undefined, 100)).toBe(true)
    world.run(120_000)
    expect([a.status.health, a.get('seat', 'local')]).toEqual(['no-quorum', 'a'])
    expect(b.restart().join()).toBeUndefined()
    expect(world.runUntil(() => a.status.health === 'ok', 20_000)).toBe(true)
    expect(a.get('seat')).toBe('a')
  })

  it('counts as a member again once it has recovered the room from its own data', () => {
    const { world, a } = deserted(11)
    a.startJoin({ background: true })
    world.run(10_000)
    let isRecovered = false
    a.lifecycle.recover(() => {
      isRecovered = true
    })
    expect(world.runUntil(() => isRecovered && a.status.health === 'ok', 20_000)).toBe(true)
    const others = ['c', 'd'].map(name => new Host(world, name).open())
    for (const other of others) expect(other.join()).toBeUndefined()
    expect(world.runUntil(() => a.status.raft.configuration.voters.length === 3, 20_000)).toBe(true)
    for (const host of [a, ...others]) host.crash('kept')
    a.restart().startJoin()
    world.run(60_000)
    expect(a.joinError).toBe('pending')
    for (const other of others) other.restart().startJoin()
    expect(world.runUntil(() => a.joinError === undefined, 20_000)).toBe(true)
    expect(a.get('seat')).toBe('a')
  })

  it.each([false, true])('is refused by a new database in its room, which goes on (with data: %s)', hasData => {
    const { world, a } = deserted(10)
    const next = new Host(world, 'next').open()
    expect(next.join()).toBeUndefined()
    if (hasData) expect(next.put('seat', 'next')).toBe('ok')
    expect(a.join()).toMatchObject({ code: 'ROOM_CONFLICT' })
    expect(a.get('seat', 'local')).toBe('a')
    expect(next.put('seat', 'next')).toBe('ok')
    expect(a.join({ onConflict: 'discard-local' })).toBeUndefined()
    expect(a.get('seat')).toBe('next')
  })
})
