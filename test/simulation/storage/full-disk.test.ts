/**
 * Pitfall 17: a full disk never stops a database for good. Its data can be read, the other peers
 * continue, and it recovers by itself.
 */
import { describe, expect, it } from 'vitest'
import { World } from '../../../platform/simulation/world.ts'
import { type Host, hosts } from '../hosts/simulated-host.ts'
import { agree, leftBehind } from '../left-behind.ts'
import { someOf } from '../seeds.ts'

const leaderOf = (all: readonly Host[]): Host | undefined => all.find(host => host.status.raft.role === 'leader')

function three(seed: number): { world: World; all: Host[] } {
  const world = new World(seed)
  const all = hosts(world, 3, undefined, { checkpointBytes: 16 * 1024 })
  for (const host of all) expect(host.join()).toBeUndefined()
  for (let i = 0; i < 30; i++) expect(all[i % 3]!.put(`key ${i}`, `value ${i}`)).toBe('ok')
  world.run(2000)
  return { world, all }
}

/** Writes until the peer has noticed that its disk is full. */
function fillUp(host: Host): void {
  host.process.disk.full = true
  expect(host.world.runUntil(() => host.told.includes('paused QUOTA'), 30_000)).toBe(true)
  expect(host.world.runUntil(() => host.status.paused !== undefined, 5000)).toBe(true)
}

describe('pitfall 17: a full disk', () => {
  it('of the leader: it transfers leadership, still serves reads, and follows again when there is space', () => {
    for (const seed of someOf(1, 3)) {
      const { world, all } = three(seed)
      const full = leaderOf(all)!
      const others = all.filter(host => host !== full)
      full.process.disk.full = true
      // Some writes are refused or not answered. Acknowledged ones are on the others.
      const began = world.nowMs
      others[0]!.put('key 0', 'while the disk was full')
      expect(world.runUntil(() => leaderOf(others) !== undefined, 30_000)).toBe(true)
      // By a leadership transfer, not by a timeout, which takes at least 600 ms.
      expect(world.nowMs - began).toBeLessThan(500)
      expect(others[1]!.put('key 1', 'other')).toBe('ok')
      expect(world.runUntil(() => full.status.paused !== undefined, 5000)).toBe(true)
      expect(full.get('key 7', 'local')).toBe('value 7')
      expect(full.put('key 7', 'x')).toMatchObject({ code: 'QUOTA', maybeCommitted: false })
      expect(full.get('key 7')).toMatchObject({ code: 'QUOTA' })
      world.run(20_000)
      expect(full.get('key 7', 'local')).toBe('value 7')
      full.process.disk.full = false
      expect(world.runUntil(() => full.status.paused === undefined && agree(all), 60_000)).toBe(true)
      expect(full.get('key 1')).toBe('other')
      expect(full.put('key 2', 'again')).toBe('ok')
      expect(full.told).toEqual(['paused QUOTA', 'repaired: the disk has space again: this peer continues'])
    }
  })

  it('of a follower: the others do not notice', () => {
    for (const seed of someOf(11, 12)) {
      const { world, all } = three(seed)
      const full = all.find(host => host !== leaderOf(all))!
      const others = all.filter(host => host !== full)
      const { term } = others[0]!.status.raft
      full.process.disk.full = true
      for (let i = 0; i < 100; i++) expect(others[i % 2]!.put(`more ${i % 10}`, `${i} `.repeat(100))).toBe('ok')
      expect(full.status.paused?.code).toBe('QUOTA')
      expect(others[0]!.status.raft.term).toBe(term)
      full.process.disk.full = false
      // The entries that it missed are no longer in the others' logs.
      expect(world.runUntil(() => agree(all), 90_000)).toBe(true)
      expect(full.get('more 9')).toBe('99 '.repeat(100))
    }
  })

  it('of a single peer: acknowledged data can be read at once, and writes work again when there is space', () => {
    for (const seed of someOf(21, 24)) {
      const world = new World(seed)
      const [host] = hosts(world, 1, undefined, { checkpointBytes: 16 * 1024 }) as [Host]
      expect(world.runUntil(() => host.status.raft.role === 'leader', 5000)).toBe(true)
      let written = 0
      const random = world.random('full disk')
      host.process.disk.strike(random.between(10, 200), 'full')
      for (; written < 200; written++) if (host.put(`key ${written}`, `value ${written} `.repeat(20)) !== 'ok') break
      expect(written).toBeLessThan(200)
      expect(world.runUntil(() => host.status.paused !== undefined, 5000)).toBe(true)
      for (let i = 0; i < written; i++) expect(host.get(`key ${i}`, 'local')).toBe(`value ${i} `.repeat(20))
      expect(host.put('one more', 'x')).toMatchObject({ code: 'QUOTA' })
      world.run(random.between(100, 20_000))
      expect(host.put('one more', 'x')).toMatchObject({ code: 'QUOTA' })
      host.process.disk.full = false
      expect(world.runUntil(() => host.status.raft.role === 'leader', 60_000)).toBe(true)
      expect(host.put('one more', 'x')).toBe('ok')
      for (let i = 0; i < written; i++) expect(host.get(`key ${i}`)).toBe(`value ${i} `.repeat(20))
      host.close()
      host.crash('lost')
      host.restart()
      expect(host.get('one more')).toBe('x')
    }
  })

  it('of a peer that receives a snapshot: the received file does not prevent its restart', () => {
    for (const seed of someOf(51, 58)) {
      const { world, all } = leftBehind(seed)
      const full = all[2]!
      world.network.heal()
      const met = seed % 2 === 0 ? () => full.status.receivedBytes !== undefined : () => full.snapshots > 0
      expect(world.runUntil(met, 90_000)).toBe(true)
      full.process.disk.full = true
      all[0]!.put('key 0', 'x')
      expect(
        world.runUntil(() => full.told.includes('paused QUOTA'), 30_000),
        `seed ${seed}`,
      ).toBe(true)
      full.process.disk.full = false
      expect(
        world.runUntil(() => full.status.paused === undefined && agree(all), 60_000),
        `seed ${seed}`,
      ).toBe(true)
    }
  })

  it('again, while the peer returns to its room: no error is reported', () => {
    const { world, all } = three(61)
    const full = all.find(host => host !== leaderOf(all))!
    const others = all.filter(host => host !== full)
    full.process.disk.full = true
    others[0]!.put('key 0', 'x')
    for (const count of [1, 2]) {
      const isPaused = () => full.told.filter(text => text === 'paused QUOTA').length === count
      expect(world.runUntil(isPaused, 30_000)).toBe(true)
      full.process.disk.full = false
      expect(world.runUntil(() => full.told.at(-1)!.startsWith('repaired'), 60_000)).toBe(true)
      full.process.disk.full = true
      others[0]!.put('key 0', `${count}`)
    }
    expect(full.told.filter(text => text.startsWith('error'))).toEqual([])
  })

  it('a peer that runs out of space while it leaves gets an answer', () => {
    const { world, all } = three(41)
    const full = leaderOf(all)!
    full.process.disk.full = true
    let left = false
    full.lifecycle.leave(() => {
      left = true
    })
    expect(world.runUntil(() => left, 30_000)).toBe(true)
    full.process.disk.full = false
    full.close()
  })

  it('the database can be closed while the disk is full, and reopened', () => {
    for (const seed of someOf(31, 34)) {
      const { world, all } = three(seed)
      const full = all[seed % 3]!
      full.process.disk.full = true
      all[0]!.put('key 0', 'x')
      if (seed % 2 === 0) fillUp(full)
      else expect(world.runUntil(() => full.told.includes('paused QUOTA'), 30_000)).toBe(true)
      world.run(seed * 30)
      full.close()
      full.process.disk.full = false
      full.crash('kept')
      full.restart()
      expect(full.join()).toBeUndefined()
      expect(world.runUntil(() => agree(all), 60_000)).toBe(true)
    }
  })
})
