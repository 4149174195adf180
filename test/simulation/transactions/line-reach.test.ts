/**
 * The runs under faults say nothing about the line unless they get there. So this test builds them
 * with counters in the line's code, and expects each counter to rise.
 */
import { afterAll, expect, test } from 'vitest'
import type * as Runs from '../../../tools/runs/workloads/run.ts'
import { bundle, type Mutation, removeBundles } from '../../support/mutated-bundle.ts'
import type * as HotLists from './hot-lists.ts'

const folder = 'src/kv/database/transaction'
const count = (what: string): string => `globalThis.lineCounts.${what}++`

const counters: readonly Mutation[] = [
  {
    file: `${folder}/line.ts`,
    edits: [['this.waiting.add(', `${count('waited')}, this.waiting.add(`]],
  },
  {
    file: `${folder}/transaction.ts`,
    edits: [
      [
        '    this.partBody?.end()\n',
        `if (this.wasSpared) ${count('readPending')}
        if (this.wasSpared && this.core.statusSnapshot().cluster.role !== 'leader') ${count('deposed')}
        this.partBody?.end()\n`,
      ],
    ],
  },
]

/** Runs seeds until each counter has risen. Returns the counters that have not. */
async function unreached(seedsMax: number, run: (seed: number) => Promise<unknown>): Promise<string[]> {
  const lineCounts = { waited: 0, readPending: 0, deposed: 0 }
  Object.assign(globalThis, { lineCounts })
  const left = () => Object.entries(lineCounts).flatMap(([what, times]) => (times === 0 ? what : []))
  for (let seed = 1; seed <= seedsMax && left().length > 0; seed++) await run(seed)
  return left()
}

afterAll(removeBundles)

test.each(['counter', 'list-append'] as const)(
  'the workload %s reaches the line, also at a leader that is then replaced',
  async workload => {
    const runs: typeof Runs = await import(await bundle('tools/runs/workloads/run.ts', ...counters))
    // Only even seeds have crowds.
    const run = (seed: number) => runs.runWorkload(runs.drawWorkloadPlan(2 * seed), workload, 'serializable')
    expect(await unreached(10, run)).toEqual([])
  },
)

test('so do the hot lists', async () => {
  const lists: typeof HotLists = await import(await bundle('test/simulation/transactions/hot-lists.ts', ...counters))
  expect(await unreached(4, lists.runInLine)).toEqual([])
})
