/**
 * Joining in the background, as `open({ cluster })` does: a peer is of use before it reaches
 * others.
 */
import { describe, expect, it } from 'vitest'
import { World } from '../../../platform/simulation/world.ts'
import { answerOrCode } from '../../support/errors.ts'
import type { Host } from '../hosts/simulated-host.ts'
import { hosts } from '../hosts/simulated-host.ts'

const background = { background: true } as const

/** Starts a join and returns how long its caller waited. */
function open(host: Host, options: Parameters<Host['join']>[0] = {}): number {
  const { nowMs } = host.world
  expect(host.join({ ...background, ...options })).toBeUndefined()
  return host.world.nowMs - nowMs
}

describe('a former member without a network', () => {
  it('is open at once, reads locally, refuses writes, and joins when the network is back', () => {
    const world = new World(1)
    const [a, b, c] = hosts(world, 3) as [Host, Host, Host]
    for (const host of [a, b, c]) expect(host.join()).toBeUndefined()
    expect(a.put('k', '1')).toBe('ok')
    world.run(1000)
    world.network.partition(['h2'], ['h0', 'h1'])
    world.network.signaling.setDown(true)
    c.crash('kept')
    c.restart()
    expect(open(c)).toBeLessThan(200)
    expect(c.get('k', 'local')).toBe('1')
    expect(answerOrCode(c.put('k', '2'))).toBe('NO_QUORUM')
    world.run(120_000)
    expect(c.status.room).toBe('r')
    world.network.signaling.setDown(false)
    world.network.heal()
    expect(world.runUntil(() => c.status.health === 'ok', 60_000)).toBe(true)
    expect(c.put('k', '3')).toBe('ok')
    expect(a.get('k')).toBe('3')
  })

  it('waits with its first calls until it has joined, if the others are there', () => {
    const world = new World(2)
    const [a, b, c] = hosts(world, 3) as [Host, Host, Host]
    for (const host of [a, b, c]) expect(host.join()).toBeUndefined()
    c.crash('kept')
    expect(a.put('k', '1')).toBe('ok')
    c.restart()
    expect(open(c)).toBeLessThan(200)
    expect(c.get('k')).toBe('1')
    expect(c.put('k', '2')).toBe('ok')
  })

  it('is open after a second if it founded the room and was alone', () => {
    const world = new World(3)
    const [a] = hosts(world, 1) as [Host]
    expect(a.join()).toBeUndefined()
    expect(a.put('k', '1')).toBe('ok')
    a.crash('kept')
    world.network.signaling.setDown(true)
    a.restart()
    expect(open(a)).toBeLessThan(1500)
    expect(a.get('k')).toBe('1')
    expect(a.put('k', '2')).toBe('ok')
  })
})

describe('a newcomer that may not found the room', () => {
  it('is open at once, refuses writes, and finds its room later', () => {
    const world = new World(4)
    const [late, a] = hosts(world, 2) as [Host, Host]
    expect(open(late, { bootstrap: false })).toBeLessThan(200)
    expect(answerOrCode(late.put('k', 'mine'))).toBe('NO_QUORUM')
    expect(answerOrCode(late.get('k'))).toBe('NO_QUORUM')
    world.run(120_000)
    expect(late.status).toMatchObject({ health: 'no-quorum', hasData: false, room: 'r' })
    expect(a.join()).toBeUndefined()
    expect(a.put('k', "the room's")).toBe('ok')
    expect(world.runUntil(() => late.status.health === 'ok', 60_000)).toBe(true)
    expect(late.get('k')).toBe("the room's")
    expect(late.put('k', 'ours')).toBe('ok')
  })

  it('waits with its first write until it has found the room', () => {
    const world = new World(5)
    const [late, a] = hosts(world, 2) as [Host, Host]
    expect(a.join()).toBeUndefined()
    expect(open(late, { bootstrap: false })).toBeLessThan(200)
    expect(late.put('k', '1')).toBe('ok')
    expect(a.get('k')).toBe('1')
  })
})

describe('a room', () => {
  it('has no name after leaving while the log is replayed', () => {
    const world = new World(6)
    const [a] = hosts(world, 1) as [Host]
    for (let n = 0; n < 50; n++) expect(a.put(`k${n}`, 'x'.repeat(5000))).toBe('ok')
    a.crash('kept')
    a.restart().startJoin()
    const isReplaying = !a.peer.links.open
    a.leave()
    expect([isReplaying, a.status.room]).toEqual([true, undefined])
  })

  it('refuses a wrong secret also in the background, if the caller still waits', () => {
    const world = new World(8)
    const [a, b] = hosts(world, 2) as [Host, Host]
    expect(a.join()).toBeUndefined()
    expect(answerOrCode(b.join({ ...background, secret: 'hs1_anothersecretanothersecretxx' }))).toBe('UNAUTHORIZED')
  })

  it('reports a wrong secret once', () => {
    const world = new World(7)
    const [a, b] = hosts(world, 2) as [Host, Host]
    expect(a.join()).toBeUndefined()
    expect(answerOrCode(b.join({ secret: 'hs1_anothersecretanothersecretxx' }))).toBe('UNAUTHORIZED')
    expect(b.told).toEqual(['error UNAUTHORIZED'])
  })
})
