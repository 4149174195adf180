/**
 * Transactions across spaces over a network that loses, repeats and reorders messages, while
 * clients and leaders die. The state machine, the coordinator and the leaders' half are the real
 * ones.
 */
import { expect, it } from 'vitest'
import { seedsOf } from '../../../support/seeds.ts'
import { runModel } from './run.ts'

const seeds = seedsOf(60, 2000)

it(`pitfall 33, 35: they are strictly serializable (${seeds.length} seeds)`, {
  timeout: 300_000 + 500 * seeds.length,
}, async () => {
  let committed = 0
  let across = 0
  for (const seed of seeds) {
    const run = await runModel(seed)
    expect(run.violations, `seed ${seed}`).toEqual([])
    committed += run.committed
    across += run.across
  }
  if (seeds.length === 1) return
  expect(committed).toBeGreaterThan(seeds.length * 10)
  expect(across).toBeGreaterThan(seeds.length * 3)
})
