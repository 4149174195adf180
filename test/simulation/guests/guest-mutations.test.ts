/**
 * Mutation testing: would the tests of guests notice a guard that is missing? By default a few
 * mutations; `DEEP=1` runs all.
 */
import { afterAll, describe, expect, it } from 'vitest'
import { bundle, expectToApply, removeBundles } from '../../support/mutated-bundle.ts'
import { isDeep } from '../../support/seeds.ts'
import { firstBroken } from '../seeds.ts'
import { guestMutations } from './guest-mutations.ts'
import type * as Runs from './guest-runs.ts'

const seedsMax = isDeep ? 500 : 30
/** The first seeds find these. */
const usual = [
  "the guest skips the host's proof",
  'checks need no read access',
  'what a rule reads is not checked',
  'USER3 a member gets commits without the rule at their version',
]

afterAll(removeBundles)

describe('guards against guests', () => {
  it.each(guestMutations)('$name: still applies', expectToApply)

  const tried = guestMutations.filter(({ name }) => isDeep || usual.includes(name))
  it.each(tried)('$name: found', async mutation => {
    const { guestRuns } = (await import(await bundle('test/simulation/guests/guest-runs.ts', mutation))) as typeof Runs
    const { what, seed } = await firstBroken(seedsMax, guestRuns[mutation.run])
    if (isDeep) console.log(`${mutation.name}: seed ${seed}, ${what?.slice(0, 200)}`)
    expect(what, `not within ${seedsMax} seeds`).toBeDefined()
  })
})
