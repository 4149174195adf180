/** A cell under faults (`cell-run.ts`). */
import { describe, expect, it } from 'vitest'
import { seedsOf } from '../../support/seeds.ts'
import { runCell } from './cell-run.ts'

/** A room is deleted between two reads of a host that catches up in it. */
const kept = [75500006]

describe('a cell under faults', () => {
  it.each([...seedsOf(3, 200), ...kept])(
    'seed %i: is strictly serializable, runs each job once, and has no empty room',
    async seed => {
      const { violations, faults, commits } = await runCell(seed)
      expect(violations, `SEED=${seed} npx vitest run cell-faults (${faults.join(', ')})`).toEqual([])
      expect(commits).toBeGreaterThan(5)
    },
  )
})
