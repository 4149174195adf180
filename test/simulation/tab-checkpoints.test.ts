/** A tab is ended without closing, so it makes checkpoints sooner than a process of Node. */
import { expect, it } from 'vitest'
import { World } from '../../platform/simulation/world.ts'
import { Host } from './simulated-host.ts'

const tab = (): Host => new Host(new World(1), 'tab', 'profile').open()
const checkpointsOf = ({ life }: Host): number => life.store.engine.status().pages.checkpoints
const entriesFound = ({ life }: Host): number => {
  const { base, lastIndex } = life.store.restored.log
  return lastIndex - base.index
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
    return entriesFound(host.restart())
  })
  expect(found).toEqual([0, 42])
})

it('does not replay the same log at every reload', () => {
  const host = tab()
  write(host, 40)
  host.crash()
  expect(entriesFound(host.restart())).toBeGreaterThan(40)
  host.world.run(1000)
  host.crash()
  expect([entriesFound(host.restart()), host.get('key 29')]).toEqual([0, 'x'.repeat(500)])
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
  const { checkpointMs } = host.life.store.engine
  expect(checkpointsOf(host) * checkpointMs).toBeLessThan((clock.now() - beganMs) / 20)
})
