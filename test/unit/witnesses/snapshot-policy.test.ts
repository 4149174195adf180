/** When a leader uploads a snapshot, and when it deletes parts. */
import { expect, it } from 'vitest'
import { abandonedParts } from '../../../src/engine/cluster/traffic/upload-plan.ts'
import { isReplayLong, isSnapshotDue, type Usage } from '../../../src/engine/cluster/witness/quota.ts'
import { partKey, partRowOf } from '../../../src/engine/raft-group/part-rows.ts'

/** The snapshot has 7 MB of documents in 700 kB. */
const usage = (entryBytes: number, growth: number): Usage => ({
  ...{ allowedBytes: 1e8, reserveBytes: 1e7, dataBytes: 7e6, growth },
  log: { snapshotBytes: 7e5, entryBytes, terms: 1, base: { index: 10 } } as Usage['log'],
})

it.each([
  ['a new photo', usage(3e6, 3e6), true, false],
  ['a photo that is not applied yet', usage(3e6, 0), false, false],
  ['a photo that was deleted again', usage(3e6, 0), true, true],
  ['the deletion of a tenth', usage(5e4, -7e5), true, false],
  ['the deletion of most', usage(3e5, -5e6), true, true],
])('a snapshot is due only with garbage: %s', (_, used, isApplied, isDue) => {
  expect(isSnapshotDue(used, isApplied)).toBe(isDue)
})

it('a snapshot ends a long run of deltas over a photo', () => {
  const entries = Array.from({ length: 1500 }, (_, n) => n + 1)
  expect(entries.filter(n => isReplayLong(usage(0, 0), 10 + n, 400_000))).toEqual([1024])
})

it('parts go after a week, and the oldest beyond 64 MiB', () => {
  const dayMs = 86_400_000
  const part = (day: number, mib: number) =>
    partRowOf(partKey(new Uint8Array(16), mib * 2 ** 20, day * dayMs, { done: 0, total: 0 }))
  expect(abandonedParts([part(1, 1), part(3, 1)], 9 * dayMs, false)).toEqual([part(1, 1)])
  expect(abandonedParts([part(8, 40), part(7, 40)], 9 * dayMs, false)).toEqual([part(7, 40)])
})
