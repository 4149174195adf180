/** What a user waits for when a page is opened or reloaded, or a program is started. */
import { describe, expect, it } from 'vitest'
import { World } from '../../../platform/simulation/world.ts'
import { Host, hosts } from '../hosts/simulated-host.ts'

describe('the creator of a room, opened again without creating it', () => {
  /** @param value What it had written there. */
  function reopened(value: string | undefined, isOnline: boolean): { world: World; host: Host } {
    const world = new World(71)
    const host = new Host(world, 'creator').open()
    expect(host.join({ bootstrap: true })).toBeUndefined()
    if (value !== undefined) expect(host.put('k', value)).toBe('ok')
    world.run(1000)
    host.crash('kept')
    world.network.signaling.setDown(!isOnline)
    const { nowMs } = world
    host.restart().startJoin({ bootstrap: false, background: true })
    expect(world.runUntil(() => host.joinError !== 'pending', 60_000)).toBe(true)
    expect([host.joinError, world.nowMs - nowMs < 100]).toEqual([undefined, true])
    return { world, host }
  }

  it('has its data at once, and can write, without a network, too', () => {
    for (const isOnline of [true, false]) {
      const { host } = reopened('v', isOnline)
      expect([host.get('k'), host.put('k', 'w')]).toEqual(['v', 'ok'])
    }
  })

  it('writes nothing to an empty room before it knows that nobody else is there', () => {
    expect(reopened(undefined, true).host.put('k', 'v')).toBe('ok')
    const { world, host } = reopened(undefined, false)
    expect(host.put('k', 'v')).toMatchObject({ code: 'NO_QUORUM' })
    world.network.signaling.setDown(false)
    expect(world.runUntil(() => host.status.health === 'ok', 20_000)).toBe(true)
    expect(host.put('k', 'v')).toBe('ok')
  })
})

it('a newcomer asks for admission as soon as its disk knows the room', () => {
  for (const seed of [6, 7, 9]) {
    const world = new World(seed)
    const [founder, next] = hosts(world, 2) as [Host, Host]
    expect(founder.join()).toBeUndefined()
    expect(founder.put('k', 'v')).toBe('ok')
    world.run(3000)
    next.startJoin()
    expect(world.runUntil(() => next.status.cluster === founder.status.cluster, 20_000)).toBe(true)
    // Less than the time between two requests.
    const isAdmitted = (): boolean => founder.status.raft.configuration.learners.includes(next.status.id)
    expect(world.runUntil(isAdmitted, 150)).toBe(true)
  }
})

it('a peer that has left commits nothing to data that it may discard a moment later', () => {
  for (const isOnline of [true, false]) {
    const world = new World(1)
    const all = hosts(world, 2)
    for (const host of all) expect(host.join()).toBeUndefined()
    expect(all[0]!.put('k', 'old')).toBe('ok')
    world.run(3000)
    const leader = all.find(({ status }) => status.raft.role === 'leader')!
    for (const host of all) if (host !== leader) host.crash('kept')
    world.run(10_000)
    leader.leave()
    leader.crash('kept')
    const server = new Host(world, 'server').open()
    expect(server.join({ server: true })).toBeUndefined()
    expect(server.put('k', 'new')).toBe('ok')
    world.network.signaling.setDown(!isOnline)
    leader.restart().startJoin({ background: true, bootstrap: false, onConflict: 'discard-local' })
    expect(world.runUntil(() => leader.joinError !== 'pending', 100)).toBe(true)
    // Offline, it can go on alone.
    expect(leader.put('draft', 'mine')).toEqual(isOnline ? expect.objectContaining({ maybeCommitted: false }) : 'ok')
    if (isOnline) expect(world.runUntil(() => leader.status.health === 'ok', 20_000)).toBe(true)
    expect(leader.get('k')).toBe(isOnline ? 'new' : 'old')
  }
})
