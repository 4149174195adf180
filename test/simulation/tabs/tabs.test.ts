/**
 * The workload `tabs` is clean, and finds deliberate bugs. By default it tries a few of them;
 * `DEEP=1` tries all.
 */
import { afterAll, describe, expect, test } from 'vitest'
import * as Runs from '../../../tools/runs/workloads/run.ts'
import { bundle, expectToApply, removeBundles } from '../../support/mutated-bundle.ts'
import { isDeep, seedsOf } from '../../support/seeds.ts'
import { firstBroken } from '../seeds.ts'
import { tabMutations } from './tab-mutations.ts'

const run = ({ runWorkload, drawWorkloadPlan }: typeof Runs, seed: number) =>
  runWorkload(drawWorkloadPlan(seed), 'tabs', 'serializable')

test.each(seedsOf(6, 500))('seed %i is clean', async seed => {
  const { violations, answered } = await run(Runs, seed)
  expect(violations, `harmonydb simulate --workload tabs --isolation serializable --seed ${seed}`).toEqual([])
  expect(answered).toBeGreaterThan(10)
})

test('a run repeats exactly from its seed', async () => {
  expect(await run(Runs, 5)).toEqual(await run(Runs, 5))
})

afterAll(removeBundles)

describe('mutations of shared tabs', () => {
  test.each(tabMutations)('$name: still applies', expectToApply)

  const usual = ['a repeated write gets a new serial', 'a watch goes on from now']
  test.each(tabMutations.filter(({ name }) => isDeep || usual.includes(name)))('$name: found', async mutation => {
    const mutated = (await import(await bundle('tools/runs/workloads/run.ts', mutation))) as typeof Runs
    const { what, seed } = await firstBroken(100, async one => (await run(mutated, one)).violations, mutation.seed)
    if (isDeep) console.log(`${mutation.name}: seed ${seed}, ${what?.slice(0, 200)}`)
    expect(what, 'not within 100 seeds').toBeDefined()
  })
})
