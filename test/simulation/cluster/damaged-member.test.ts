/**
 * Pitfall 16: a member with damaged files does not vote and does not guess. It rejoins as a new
 * member, and gets everything from the others.
 */
import { describe, expect, it } from 'vitest'
import { World } from '../../../platform/simulation/world.ts'
import { HarmonyError } from '../../../src/base/errors.ts'
import { openStore } from '../../../src/engine/recovery/store.ts'
import { type Host, hosts } from '../hosts/simulated-host.ts'
import { agree, expectWhole, leftBehind, rows } from '../left-behind.ts'

const deep = process.env.DEEP === '1'

function three(seed: number, checkpointBytes = 64 * 1024): { world: World; all: Host[]; victim: Host; others: Host[] } {
  const world = new World(seed)
  const all = hosts(world, 3, undefined, { checkpointBytes })
  for (const host of all) expect(host.join()).toBeUndefined()
  for (let i = 0; i < 60; i++) expect(all[i % 3]!.put(`key ${i}`, `value ${i}`.repeat(5))).toBe('ok')
  expect(world.runUntil(() => all.every(({ status }) => status.raft.configuration.voters.length === 3), 30_000)).toBe(
    true,
  )
  const victim = all[seed % 3]!
  return { world, all, victim, others: all.filter(host => host !== victim) }
}

const file = (host: Host, name: string) => host.process.disk.contents().find(one => one.name === name)!

function expectBegunAnew(world: World, all: readonly Host[], victim: Host, old: string): void {
  expect(victim.told.some(text => text.includes('rejoins as the new member'))).toBe(true)
  expect(victim.peer.id).not.toBe(old)
  expect(victim.status.raft.configuration.voters).not.toContain(victim.peer.id)
  // It serves nothing before its first catch-up (pitfall 29).
  expect(victim.peer.clients.localReady).toBe(false)
  expect(victim.join()).toBeUndefined()
  expect(world.runUntil(() => agree(all), 60_000)).toBe(true)
  for (let i = 0; i < 60; i++) expect(victim.get(`key ${i}`)).toBe(`value ${i}`.repeat(5))
}

describe('pitfall 16: a member whose store is damaged', () => {
  for (const seed of [1, 2, 3, 4]) {
    it(`seed ${seed}: a damaged log: it rejoins as a new member, keeps the damaged files, and gets its old seat back`, () => {
      const { world, all, victim, others } = three(seed)
      const { id } = victim.peer
      victim.crash('kept')
      const { start, end } = file(victim, 'log')
      victim.process.disk.rot('log', start + Math.floor((end - start) / 3), 3)
      expect(world.runUntil(() => others.some(host => host.status.raft.role === 'leader'), 10_000)).toBe(true)
      victim.restart()
      expectBegunAnew(world, all, victim, id)
      expect(file(victim, 'log').end).toBe(end)
      const seated = (): boolean => {
        const { voters } = others[0]!.status.raft.configuration
        return voters.includes(victim.peer.id) && !voters.includes(id)
      }
      expect(world.runUntil(seated, 120_000)).toBe(true)
      // And a second time: the files kept from the first time make room. (Later syncs prove that
      // this is damage, not a torn end.)
      for (let i = 0; i < 60; i++) expect(others[0]!.put(`key ${i}`, `value ${i}`.repeat(5))).toBe('ok')
      expect(world.runUntil(() => agree(all), 60_000)).toBe(true)
      const second = victim.peer.id
      victim.crash('kept')
      const log = file(victim, 'log-2')
      victim.process.disk.rot('log-2', log.start + Math.floor((log.end - log.start) / 3), 3)
      victim.restart()
      expectBegunAnew(world, all, victim, second)
      expect(
        victim.process.disk
          .contents()
          .map(({ name }) => name)
          .sort(),
      ).toEqual(['log-2', 'log-3', 'pages-2', 'pages-3'])
      // A start finds the newest store.
      const third = victim.peer.id
      victim.crash('lost')
      victim.restart()
      expect(victim.peer.id).toBe(third)
      expect(victim.join()).toBeUndefined()
      expect(world.runUntil(() => agree(all), 60_000)).toBe(true)
    })
  }

  it('pages that rot while it runs: it stops serving, rejoins the same room as a new member, and reports that', () => {
    const { world, all, victim } = three(5, 4096)
    const { id } = victim.peer
    for (let i = 0; i < 400; i++) expect(all[0]!.put(`more ${i}`, `${i} `.repeat(60))).toBe('ok')
    world.run(5000)
    const { end } = file(victim, 'pages')
    for (let at = 16 * 1024; at < end; at += 512) victim.process.disk.rot('pages', at + 100, at % 8)
    for (let i = 0; i < 400 && victim.peer.id === id; i++) victim.get(`more ${i}`, 'local')
    expect(victim.told).toContain('paused CORRUPT')
    expect(world.runUntil(() => victim.peer.id !== id && agree(all), 60_000)).toBe(true)
    expect(victim.told.some(text => text.includes('rejoins as the new member'))).toBe(true)
    for (let i = 0; i < 400; i += 7) expect(victim.get(`more ${i}`)).toBe(`${i} `.repeat(60))
    expect(victim.status.room).toBe('r')
  })

  it('pages that rot in the last survivor: it keeps the rest, and becomes a new member once the others are back', () => {
    const { world, all, victim, others } = three(10, 4096)
    for (let i = 0; i < 400; i++) expect(all[0]!.put(`more ${i}`, `${i} `.repeat(60))).toBe('ok')
    world.run(5000)
    for (const host of others) host.crash('kept')
    expect(world.runUntil(() => victim.peer.links.adverts.size === 0, 20_000)).toBe(true)
    const { id } = victim.peer
    const { end } = file(victim, 'pages')
    for (let at = 16 * 1024; at < end; at += 4096) victim.process.disk.rot('pages', at + 100, at % 8)
    const read = () => Array.from({ length: 400 }, (_, i) => victim.get(`more ${i}`, 'local'))
    const kinds = new Set(read().map(value => (value instanceof HarmonyError ? value.code : typeof value)))
    expect([...kinds].sort()).toEqual(['CORRUPT', 'string'])
    expect([victim.peer.id, victim.told]).toEqual([id, []])
    for (const host of others) host.restart().startJoin()
    expect(world.runUntil(() => victim.status.health === 'ok', 20_000)).toBe(true)
    read()
    expect(world.runUntil(() => victim.peer.id !== id && agree(all), 60_000)).toBe(true)
  })

  it('a replaced member waits for the others, however long they are away', () => {
    const { world, all, victim, others } = three(11, 4096)
    for (let i = 0; i < 200; i++) expect(all[0]!.put(`more ${i}`, `${i} `.repeat(60))).toBe('ok')
    world.run(5000)
    const { end } = file(victim, 'pages')
    for (let at = 16 * 1024; at < end; at += 512) victim.process.disk.rot('pages', at + 100, at % 8)
    for (let i = 0; i < 200 && !victim.told.includes('paused CORRUPT'); i++) victim.get(`more ${i}`, 'local')
    for (const host of others) host.crash('kept')
    world.run(90_000)
    expect(victim.told.filter(text => text.startsWith('error'))).toEqual([])
    for (const host of others) host.restart().startJoin()
    expect(world.runUntil(() => agree(all), 60_000)).toBe(true)
  })

  it('a replaced member that enters another room before its data came keeps the damaged files', () => {
    const { world, victim, others } = three(12)
    for (const host of others) host.crash('kept')
    victim.crash('kept')
    const { start, end } = file(victim, 'log')
    victim.process.disk.rot('log', start + Math.floor((end - start) / 3), 3)
    victim.restart().startJoin()
    world.run(1000)
    victim.leave()
    expect(victim.join({ room: 's' })).toBeUndefined()
    expect(victim.put('k', 'new')).toBe('ok')
    const names = () => victim.process.disk.contents().map(({ name }) => name)
    expect([file(victim, 'log').end, names().sort()]).toEqual([end, ['log', 'log-4', 'pages', 'pages-4']])
    victim.crash('kept')
    expect(victim.restart().lifecycle.store.isReplacement).toBe(false)
    expect(victim.get('k')).toBe('new')
  })

  it('damaged pages of a leader that has to send a snapshot: another peer leads and sends one', () => {
    // More than the cache holds, so that the leader has to read its file.
    const { world, all } = leftBehind(9, { count: 2 * rows })
    const leader = all.find(({ status }) => status.raft.role === 'leader')!
    world.run(5000)
    const { end } = file(leader, 'pages')
    for (let at = 16 * 1024; at < end; at += 512) leader.process.disk.rot('pages', at + 100, at % 8)
    world.network.heal()
    expectWhole(world, all, 2 * rows)
    expect(leader.told).toContain('paused CORRUPT')
    expect(all[2]!.snapshots).toBeGreaterThan(0)
  })

  it('a power failure at any write or sync of rejoining: it starts again or continues', () => {
    const broken = () => {
      const found = three(6)
      found.victim.crash('kept')
      const { start, end } = file(found.victim, 'log')
      found.victim.process.disk.rot('log', start + Math.floor((end - start) / 2), 1)
      return found
    }
    const { victim: counted } = broken()
    const before = counted.process.disk.operations
    counted.restart()
    const count = counted.process.disk.operations - before
    expect(count).toBeGreaterThan(8)
    for (let place = 1; place <= count; place += deep ? 1 : 3) {
      const { world, all, victim } = broken()
      victim.process.disk.strike(place, 'powerLoss')
      try {
        victim.restart()
      } catch {
        // It never opened.
      }
      victim.crash('lost')
      victim.restart()
      expect(victim.join(), `place ${place}`).toBeUndefined()
      expect(
        world.runUntil(() => agree(all), 60_000),
        `place ${place}`,
      ).toBe(true)
      expect(victim.get('key 7'), `place ${place}`).toBe('value 7'.repeat(5))
    }
  })

  it('the only voter: it does not open, because no other member could lead and admit it again', () => {
    const world = new World(9)
    const all = hosts(world, 2, undefined, { checkpointBytes: 64 * 1024 })
    for (const host of all) expect(host.join()).toBeUndefined()
    for (let i = 0; i < 60; i++) expect(all[i % 2]!.put(`key ${i}`, `value ${i}`.repeat(5))).toBe('ok')
    world.run(5000)
    const { voters } = all[0]!.status.raft.configuration
    expect(voters).toHaveLength(1)
    const voter = all.find(({ peer }) => peer.id === voters[0])!
    const other = all.find(host => host !== voter)!
    voter.crash('kept')
    const { start, end } = file(voter, 'log')
    voter.process.disk.rot('log', start + Math.floor((end - start) / 3), 3)
    expect(() => voter.restart()).toThrow(expect.objectContaining({ code: 'CORRUPT' }))
    expect(file(voter, 'log').end).toBe(end)
    expect(world.runUntil(() => other.status.health === 'no-quorum', 10_000)).toBe(true)
    let recovered: unknown
    other.lifecycle.recover(result => {
      recovered = result
    })
    expect(world.runUntil(() => recovered !== undefined && other.status.health === 'ok', 10_000)).toBe(true)
    expect(other.get('key 7')).toBe('value 7'.repeat(5))
  })

  it('a read-only tool reports CORRUPT and changes nothing', () => {
    const { victim } = three(8)
    victim.crash('kept')
    const { start, end } = file(victim, 'log')
    victim.process.disk.rot('log', start + Math.floor((end - start) / 3), 3)
    const before = victim.process.disk.contents()
    victim.process.restart()
    const { platform, directory } = victim.process
    let code: string | undefined
    openStore({ directory, platform, cacheBytes: 65_536, refuseDamaged: true }, store => {
      code = store.ok ? 'opened' : store.error.code
    })
    expect(victim.world.runUntil(() => code !== undefined, 5000)).toBe(true)
    expect(code).toBe('CORRUPT')
    expect(victim.process.disk.contents()).toEqual(before)
  })

  it('a peer without a cluster does not replace its store: CORRUPT, and all files stay', () => {
    const world = new World(7)
    const [host] = hosts(world, 1) as [Host]
    for (let i = 0; i < 60; i++) expect(host.put(`key ${i}`, `value ${i}`)).toBe('ok')
    host.crash('kept')
    host.process.disk.rot('log', 400, 2)
    const before = host.process.disk.contents()
    expect(() => host.restart()).toThrow(expect.objectContaining({ code: 'CORRUPT' }))
    expect(host.process.disk.contents()).toEqual(before)
  })
})
