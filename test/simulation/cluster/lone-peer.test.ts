/** A peer without other members: what it writes at its start, and when it stops ticking. */
import { expect, it } from 'vitest'
import { World } from '../../../platform/simulation/world.ts'
import { HarmonyError } from '../../../src/base/errors.ts'
import type { LockAnswer } from '../../../src/engine/locks/locks.ts'
import { Host, type HostOptions } from '../hosts/simulated-host.ts'

function reopened(world: World, options: HostOptions = {}): Host {
  const host = new Host(world, 'a', undefined, options).open()
  expect(host.put('x', '1')).toBe('ok')
  host.close()
  host.crash()
  return host.restart()
}

it('LONE1: a restart repeats the election that was not written, and keeps the one that a write followed', () => {
  const host = reopened(new World(1))
  const placeOf = (): number[] => {
    expect(host.get('x')).toBe('1')
    return [host.status.raft.term, host.status.raft.lastIndex]
  }
  const place = placeOf()
  host.world.run(60_000)
  host.crash()
  host.restart()
  expect(placeOf()).toEqual(place)
  expect(host.put('y', '2')).toBe('ok')
  host.crash()
  host.restart()
  expect([host.get('y'), placeOf()[0]]).toEqual(['2', place[0]! + 1])
})

it('LONE1: after a crash, no read waits for the election to be written; the commit index follows', () => {
  const host = new Host(new World(5), 'a').open()
  expect(host.put('x', '1')).toBe('ok')
  host.crash()
  host.restart()
  const { wal, restored } = host.lifecycle.store
  expect(restored.log.hardState.commit).toBeLessThan(restored.log.lastIndex)
  expect([host.get('x'), wal.counters.syncs]).toEqual(['1', 0])
  host.world.run(200)
  host.crash()
  const { hardState, lastIndex } = host.restart().lifecycle.store.restored.log
  expect([hardState.commit, lastIndex]).toEqual([restored.log.lastIndex + 1, restored.log.lastIndex + 1])
})

it('LONE2: a newcomer gets no message of a term that is not durable', () => {
  const world = new World(2)
  const durableAtSending: number[] = []
  const host: Host = reopened(world, {
    trace: () => void (host.isOpen && durableAtSending.push(host.lifecycle.store.wal.durableLsn)),
  })
  expect(host.get('x')).toBe('1')
  const { durableLsn, endLsn } = host.lifecycle.store.wal
  expect(durableLsn).toBeLessThan(endLsn)
  expect(host.join()).toBeUndefined()
  const newcomer = new Host(world, 'b').open()
  expect([newcomer.join(), newcomer.get('x')]).toEqual([undefined, '1'])
  expect(durableAtSending[0]).toBeGreaterThanOrEqual(endLsn)
})

it('stops ticking as soon as its work is done', () => {
  const world = new World(3)
  const host = reopened(world)
  const eventsIn = (ms: number): number => {
    const before = world.events
    world.run(ms)
    return world.events - before
  }
  expect(host.get('x')).toBe('1')
  world.run(200)
  expect(eventsIn(15_000)).toBe(0)
  expect(host.put('x', '2')).toBe('ok')
  world.run(200)
  expect(host.lifecycle.store.wal.bufferedBytes).toBe(0)
  expect(eventsIn(15_000)).toBe(0)
  // Much log is followed by a checkpoint, which takes seconds of ticks.
  expect(host.put('large', 'x'.repeat(1_100_000))).toBe('ok')
  world.run(8000)
  expect(host.lifecycle.store.engine.uncheckpointedBytes).toBe(0)
})

it('ends the wait for a lock in time, though it had stopped ticking', () => {
  const world = new World(4)
  const { peer } = reopened(world)
  world.run(1000)
  const answers: LockAnswer[] = []
  const spans = [{ from: 'a', to: 'b' }]
  const parameters = { mode: 'exclusive', policy: 'detect', isAcross: false, startOrder: 0, spans } as const
  for (const transaction of [1, 2])
    peer.clients.lock({ ...parameters, transaction }, 500, answer => answers.push(answer))
  world.run(1000)
  expect(answers.map(answer => answer instanceof HarmonyError)).toEqual([false, true])
})
