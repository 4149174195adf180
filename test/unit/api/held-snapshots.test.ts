import { expect, it } from 'vitest'
import { groupId, index } from '../../../src/base/ids.ts'
import { prepareOf } from '../../../src/engine/cluster/clients/commit-requests.ts'
import type { Lifecycle } from '../../../src/engine/cluster/lifecycle/driver.ts'
import type { EngineSnapshot } from '../../../src/engine/storage/engine.ts'
import { readDefaults } from '../../../src/kv/options/options.ts'
import { HeldSnapshots, type HeldState } from '../../../src/kv/peer/reads/held-snapshots.ts'
import { openLoneCore } from '../../support/lone-core.ts'

/** Of a state that stays the present one. */
function snapshotOf(released: string[], name: string): EngineSnapshot {
  return {
    applied: index(1),
    status: () => 'present',
    peek: () => undefined,
    read: () => {},
    release: () => released.push(name),
  }
}

it('a late release of an evicted snapshot does not release a newer one of the same state', () => {
  let nowMs = 0
  const held = new HeldSnapshots(
    () => nowMs,
    () => ({ keptBytes: 0, dataBytes: 0, cacheBytes: 0 }),
  )
  const released: string[] = []
  const first = held.take('state', snapshotOf(released, 'first'), '1', 'users')
  nowMs += 600_001
  held.expire()
  expect(released).toEqual(['first'])
  const second = held.take('state', snapshotOf(released, 'second'), '1', 'users')
  held.releaseNamed(first.name)
  expect(held.use(second.name)).toBe(second)
  expect(() => held.use(first.name)).toThrowError(expect.objectContaining({ code: 'SNAPSHOT_TOO_OLD' }))
  // Two readers that ask at the same time share it.
  expect(held.take('state', snapshotOf(released, 'third'), '1', 'scans')).toBe(second)
  expect(released).toEqual(['first', 'third'])
  held.releaseNamed(second.name)
  held.release(second, 'scans')
  expect(released).toEqual(['first', 'third', 'second'])
})

it('evicts what scans have left to their cursors before it takes a quarter of the cache', () => {
  const released: string[] = []
  const bytesEach = 10
  const held = new HeldSnapshots(
    () => 0,
    () => ({ keptBytes: (5 - released.length) * bytesEach, dataBytes: 1_000, cacheBytes: 120 }),
  )
  const take = (name: string): HeldState => held.take(name, snapshotOf(released, name), '1', 'scans')
  const [busy, a, b, c, d] = ['busy', 'a', 'b', 'c', 'd'].map(take) as [
    HeldState,
    HeldState,
    HeldState,
    HeldState,
    HeldState,
  ]
  for (const state of [a, b, c, d]) held.leaveToCursor(state)
  take('newest')
  expect(released).toEqual(['a', 'b'])
  expect(() => held.use(a.name)).toThrowError(expect.objectContaining({ code: 'SNAPSHOT_TOO_OLD' }))
  // A scan that continues from a cursor, and ends, leaves the snapshot to the cursor.
  held.release(held.resume(d.name), 'scans')
  expect(held.use(d.name)).toBe(d)
  held.release(busy, 'scans')
  expect(released).toEqual(['a', 'b', 'busy'])
})

it('of a scan that goes on outlive any number that others have left to their cursors', () => {
  const released: string[] = []
  const held = new HeldSnapshots(
    () => 0,
    () => ({ keptBytes: 0, dataBytes: 0, cacheBytes: 0 }),
  )
  const take = (name: string): HeldState => held.take(name, snapshotOf(released, name), '1', 'scans')
  const slow = take('slow')
  for (let i = 0; i < 200; i++) held.leaveToCursor(take(`${i}`))
  expect(held.use(slow.name)).toBe(slow)
  expect(released.length).toBeGreaterThan(100)
})

it('are shared only by readers that wait for the same undecided transactions', async () => {
  const core = await openLoneCore()
  const { peer } = (core as unknown as { readonly lifecycle: Lifecycle }).lifecycle
  const ops = [{ type: 'put', key: Uint8Array.of(40), value: Uint8Array.of(1) }] as const
  const join = prepareOf('7'.repeat(32), groupId(0), { group: groupId(0), checks: [], ranges: [], ops })
  await new Promise<void>(resolve => {
    peer.clients.write(join, 5000, () => resolve())
  })
  const local = await core.snapshot({ ...readDefaults, consistency: 'local' })
  const linearizable = await core.snapshot(readDefaults)
  expect(linearizable.version).toBe(local.version)
  expect(linearizable.name).not.toBe(local.name)
  await core.close()
})
