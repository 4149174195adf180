/**
 * Would the model find a bug in commits across spaces? By default a few deliberate ones; `DEEP=1`
 * tries all. Each run has a short memory of rollbacks, so that what is forgotten matters.
 */
import { afterAll, expect, it } from 'vitest'
import { firstBroken } from '../../../simulation/seeds.ts'
import { bundle, expectToApply, removeBundles } from '../../../support/mutated-bundle.ts'
import { commitMutations, shortMemory } from './mutations.ts'
import type * as Model from './run.ts'

const deep = process.env.DEEP === '1'
const seedsMax = deep ? 500 : 40
const usual = ['a participant rolls back by itself', 'a read does not wait for a decision']

afterAll(removeBundles)

async function firstBrokenWith(...mutations: Parameters<typeof expectToApply>[0][]) {
  const { runModel } = (await import(
    await bundle('test/unit/transactions/two-phase-commit/run.ts', shortMemory, ...mutations)
  )) as typeof Model
  return firstBroken(seedsMax, async seed => (await runModel(seed)).violations)
}

it('a home may forget rollbacks', { timeout: 600_000 }, async () => {
  expect(await firstBrokenWith()).toMatchObject({ what: undefined })
})

it.each(commitMutations)('$name: still applies', expectToApply)

const tried = commitMutations.filter(({ name }) => deep || usual.includes(name))
it.each(tried)('$name: found', { timeout: 1_800_000 }, async mutation => {
  const { what, seed } = await firstBrokenWith(mutation)
  if (deep) console.log(`${mutation.name}: seed ${seed}, ${what?.slice(0, 200)}`)
  expect(what, `not within ${seedsMax} seeds`).toBeDefined()
})
