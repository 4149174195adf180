import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { seededRandom } from '../../../src/base/random.ts'
import { FreeSpace } from '../../../src/engine/storage/page-file/free-space.ts'

/** The search as its description says it, sector by sector. */
function lowestRun(taken: ReadonlySet<number>, first: number, count: number): number {
  let from = first
  for (let at = first; at < from + count; at++) if (taken.has(at)) from = at + 1
  return from
}

describe('free space', () => {
  it('finds the lowest run that is long enough, after any takes and releases', async () => {
    await fc.assert(
      fc.property(fc.nat(), fc.constantFrom(1, 20, 2048), (seed, longest) => {
        const random = seededRandom(seed)
        const first = random.below(70)
        const space = new FreeSpace(first, longest)
        const runs = new Map<number, number>()
        const taken = new Set<number>()
        for (let step = 0; step < 400; step++) {
          const count = 1 + random.below(Math.min(longest, random.chance(0.1) ? 1500 : 20))
          const grows = random.chance(step < 200 ? 0.8 : 0.3)
          if (grows || runs.size === 0) {
            const at = random.chance(0.05) ? first + random.below(100_000) : space.find(count)
            const isFree = Array.from({ length: count }, (_, i) => at + i).every(sector => !taken.has(sector))
            expect(space.take(at, count)).toBe(isFree)
            if (!isFree) continue
            runs.set(at, count)
            for (let i = 0; i < count; i++) taken.add(at + i)
          } else {
            const [at, length] = random.pick([...runs])
            runs.delete(at)
            space.release(at, length)
            for (let i = 0; i < length; i++) taken.delete(at + i)
          }
          const wanted = 1 + random.below(longest)
          expect(space.find(wanted)).toBe(lowestRun(taken, first, wanted))
          expect(space.taken).toBe(taken.size)
        }
        expect(space.end).toBe(Math.max(first, ...[...taken].map(sector => sector + 1)))
        expect(space.take(first - 1, 1)).toBe(false)
      }),
      { numRuns: 40 },
    )
  })
})
