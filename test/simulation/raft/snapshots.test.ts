/**
 * Peers that were away for longer than the others keep their logs, and get a snapshot instead of
 * the entries.
 */
import { describe, expect, it } from 'vitest'
import { encodeText } from '../../../src/base/text.ts'
import { isDeep, seedsOf } from '../../support/seeds.ts'
import { Host } from '../hosts/simulated-host.ts'
import { agree, expectWhole, fill, leftBehind, options, rows } from '../left-behind.ts'

describe('a peer that was away for longer than the logs are kept', () => {
  it('gets a snapshot in pieces while writes go on, and continues with the log after it', () => {
    for (const seed of seedsOf(2, 50)) {
      const { world, all } = leftBehind(seed)
      world.network.heal()
      expect(world.runUntil(() => all[2]!.status.receivedBytes !== undefined, 30_000)).toBe(true)
      fill(all[1]!, rows, 100)
      expectWhole(world, all, rows + 100)
      expect(all[2]!.snapshots).toBeGreaterThan(0)
      expect(all[2]!.status.raft.firstIndex).toBeGreaterThan(1)
      all[2]!.close()
      all[2]!.crash('kept')
      all[2]!.restart()
      all[2]!.join()
      expectWhole(world, all, rows + 100)
      expect(all[2]!.snapshots).toBe(1)
    }
  })

  it('a broken link loses no piece that was written', () => {
    const { world, all } = leftBehind(7)
    world.network.heal()
    const received = (): number => all[2]!.status.receivedBytes ?? 0
    for (let cut = 1; cut <= 3; cut++) {
      const before = received()
      expect(world.runUntil(() => received() > before + 5000, 30_000)).toBe(true)
      const there = received()
      world.network.partition(['h2'], ['h0', 'h1'])
      world.run(3000)
      expect(received()).toBeGreaterThanOrEqual(there)
      world.network.heal()
      let least = received()
      expect(
        world.runUntil(() => {
          least = Math.min(least, received())
          return received() > there
        }, 30_000),
      ).toBe(true)
      expect(least).toBeGreaterThanOrEqual(there)
    }
    expectWhole(world, all, rows)
    expect(all[2]!.snapshots).toBe(1)
  })

  it('another leader sends another snapshot', () => {
    const { world, all } = leftBehind(8)
    world.network.heal()
    expect(world.runUntil(() => (all[2]!.status.receivedBytes ?? 0) > 5000, 30_000)).toBe(true)
    const leader = all.find(host => host.status.raft.role === 'leader')!
    leader.crash()
    const others = all.filter(host => host !== leader)
    expect(world.runUntil(() => agree(others), 60_000)).toBe(true)
    expect(all[2]!.snapshots).toBe(1)
    leader.restart()
    leader.join()
    expectWhole(world, all, rows)
  })

  it('a newcomer gets a snapshot, too', () => {
    const { world, all } = leftBehind(9)
    world.network.heal()
    expectWhole(world, all, rows)
    const newcomer = new Host(world, 'h3', undefined, options).open()
    expect(newcomer.join()).toBeUndefined()
    expectWhole(world, [...all, newcomer], rows)
    expect(newcomer.snapshots).toBe(1)
  })

  it("a receiver that takes too long restarts with a newer one, so that the leader's log stays within its limit", () => {
    const { world, all } = leftBehind(10, { count: 200 })
    const lead = all.find(host => host.status.raft.role === 'leader')!
    const replica = lead.peer['replica']!
    const { wal, engine } = lead.peer['store']
    const asker = all[2]!.status.id
    let base = 0
    /** Largest size of the log for each retained snapshot. */
    const largest: number[] = []
    for (let round = 0; round < 60; round++) {
      // Repeats the same request.
      replica.snapshotAsked(asker, { snapshot: 1, after: encodeText('key 1') })
      world.run(100)
      const held = replica['exchange']?.source.holds?.index ?? base
      if (held !== base) largest.push(0)
      base = held
      fill(lead, 0, 100)
      world.run(2000)
      largest.push(Math.max(largest.pop()!, wal.endLsn - wal.startLsn))
    }
    expect(largest.length).toBeGreaterThan(2)
    const bound = Math.max(8 * options.checkpointBytes, 4 * engine.status().bytes)
    // On top comes what is written in one round, and until the next checkpoint.
    const slack = 6 * options.checkpointBytes
    for (const [n, bytes] of largest.entries()) expect(bytes).toBeLessThan(2 ** n * bound + slack)
    world.network.heal()
    expectWhole(world, all, 200)
  })

  it('a power failure at any write or sync leaves the old state or the new one, and the rest is sent again', () => {
    const operationsOf = (): number => {
      const { world, all } = leftBehind(11)
      const { disk } = all[2]!.process
      const before = disk.operations
      world.network.heal()
      expectWhole(world, all, rows)
      return disk.operations - before
    }
    const operations = operationsOf()
    expect(operations).toBeGreaterThan(40)
    for (let place = 1; place <= operations; place += isDeep ? 1 : 10) {
      const { world, all } = leftBehind(11)
      const late = all[2]!
      const told = late.status.raft.commit
      late.process.disk.strike(place, 'powerLoss')
      world.network.heal()
      world.runUntil(() => late.process.disk.powerLost, 30_000)
      expect(late.process.disk.powerLost, `place ${place}`).toBe(true)
      late.crash('lost')
      late.restart()
      expect(late.status.raft.commit, `place ${place}`).toBeGreaterThanOrEqual(
        Math.min(told, late.status.raft.lastIndex),
      )
      late.join()
      expectWhole(world, all, rows)
    }
  })
})
