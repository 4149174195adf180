/**
 * Mutation testing: would the simulation find a bug in transactions? They are built with a
 * deliberate bug and run, seed by seed, until a violation is found. By default a few mutations;
 * `DEEP=1` runs all.
 */
import { afterAll, describe, expect, it } from 'vitest'
import type * as Runs from '../../../tools/runs/workloads/run.ts'
import { bundle, expectToApply, removeBundles } from '../../support/mutated-bundle.ts'
import { firstBroken } from '../seeds.ts'
import { transactionMutations } from './transaction-mutations.ts'

const deep = process.env.DEEP === '1'
const seedsMax = deep ? 500 : 30
/** The first seeds find these. */
const usual = [
  'ranges that were read are not validated',
  'the first committer does not win',
  'a write ignores prepared transactions',
  'a transaction that only read in several spaces is not checked at its end',
]

afterAll(removeBundles)

describe('mutations of transactions', () => {
  it.each(transactionMutations)('$name: still applies', expectToApply)

  const tried = transactionMutations.filter(({ name }) => deep || usual.includes(name))
  it.each(tried)('$name: found', async mutation => {
    const { workload, isolation } = mutation
    const script = await bundle('tools/runs/workloads/run.ts', mutation)
    const { runWorkload, drawWorkloadPlan } = (await import(script)) as typeof Runs
    const { what, seed } = await firstBroken(
      seedsMax,
      async one => (await runWorkload(drawWorkloadPlan(one), workload, isolation)).violations,
    )
    if (deep) console.log(`${mutation.name}: seed ${seed}, ${what?.slice(0, 200)}`)
    expect(what, `not within ${seedsMax} seeds`).toBeDefined()
  })
})
