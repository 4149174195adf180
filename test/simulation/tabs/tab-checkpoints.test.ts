/** A tab is ended without closing, so it makes checkpoints sooner than a process of Node. */
import { expect, it } from 'vitest'
import { World } from '../../../platform/simulation/world.ts'
import { unwrap } from '../../../src/base/errors.ts'
import { decodeCheckpointMetadata } from '../../../src/engine/raft-group/state-machine/checkpoint-metadata.ts'
import { Host } from '../hosts/simulated-host.ts'

const tab = (): Host => new Host(new World(1), 'tab', 'profile').open()
const checkpointsOf = ({ lifecycle }: Host): number => lifecycle.store.engine.status().pages.checkpoints
const entriesToReplay = ({ lifecycle }: Host): number => {
  const { restored, engine } = lifecycle.store
  return (
    restored.log.lastIndex -
    (engine.metadata === undefined ? 0 : unwrap(decodeCheckpointMetadata(engine.metadata)).machine.applied)
  )
}

function write(host: Host, count: number, pauseMs = 0): void {
  for (let n = 0; n < count; n++) {
    expect(host.put(`key ${n % 50}`, 'x'.repeat(500))).toBe('ok')
    host.world.run(pauseMs)
  }
}

it('leaves nothing to replay after a short pause, where Node keeps its log', () => {
  const found = [tab(), new Host(new World(1), 'node').open()].map(host => {
    write(host, 40)
    host.world.run(1000)
    host.crash()
    return entriesToReplay(host.restart())
  })
  expect(found).toEqual([0, 42])
})

it('does not replay the same log at every reload', () => {
  const host = tab()
  write(host, 40)
  host.crash()
  expect(entriesToReplay(host.restart())).toBeGreaterThan(40)
  host.world.run(1000)
  host.crash()
  expect([entriesToReplay(host.restart()), host.get('key 29')]).toEqual([0, 'x'.repeat(500)])
})

it('keeps the last 256 KiB of its log, for the watches of the tabs that take over', () => {
  const host = tab()
  write(host, 1000)
  host.world.run(1000)
  host.crash()
  const { base, lastIndex } = host.restart().lifecycle.store.restored.log
  expect(entriesToReplay(host)).toBe(0)
  // An entry has 500 bytes of value, and less than 150 beside them.
  expect(lastIndex - base.index).toBeGreaterThan((256 * 1024) / 650)
  expect(lastIndex - base.index).toBeLessThan((256 * 1024) / 500)
})

it('makes none for a few writes, and stops ticking', () => {
  const host = tab()
  write(host, 10)
  host.world.run(5000)
  const { events } = host.world
  host.world.run(10_000)
  expect([checkpointsOf(host), host.world.events]).toEqual([0, events])
})

it('makes some beside a steady writer, which take a small part of the time', () => {
  const host = tab()
  const { clock } = host.process.platform
  const beganMs = clock.now()
  write(host, 600, 10)
  expect(checkpointsOf(host)).toBeGreaterThan(2)
  const { checkpointMs } = host.lifecycle.store.engine
  expect(checkpointsOf(host) * checkpointMs).toBeLessThan((clock.now() - beganMs) / 20)
})

it('leaves nothing to replay if it is warned of its end, also during another checkpoint', () => {
  for (const isDuringOne of [false, true]) {
    const host = tab()
    const { checkpoints } = host.lifecycle.peer
    const { engine } = host.lifecycle.store
    write(host, 40)
    if (isDuringOne) checkpoints.make(() => {})
    expect(host.put('last', 'x'.repeat(20_000))).toBe('ok')
    expect(engine.checkpointing).toBe(isDuringOne)
    checkpoints.makeAtOnce()
    host.world.runUntil(() => !engine.checkpointing)
    host.crash()
    expect([entriesToReplay(host.restart()), host.get('last')]).toEqual([0, 'x'.repeat(20_000)])
  }
})

it('makes none for a few writes when it is warned', () => {
  const host = tab()
  write(host, 10)
  host.lifecycle.peer.checkpoints.makeAtOnce()
  host.world.run(1000)
  expect(checkpointsOf(host)).toBe(0)
})
