/** Would the tests of the witness notice a broken rule? By default a few; `DEEP=1` tries all. */
import { afterAll, expect, test } from 'vitest'
import { expectToApply, removeBundles } from '../../support/mutated-bundle.ts'
import { failureOf, isGolden } from '../../support/mutated-tests.ts'
import { isDeep } from '../../support/seeds.ts'
import { witnessMutations } from './witness-mutations.ts'

afterAll(removeBundles)

test.each(witnessMutations)('$name: still applies', expectToApply)

test('without a mutation, the bundled tests pass', async () => {
  expect(await failureOf(['golden/witness/witness', '.txt'])).toBeUndefined()
  expect(await failureOf(['simulation/witnesses/witness-cases', 'WIT4'])).toBeUndefined()
})

const tried = witnessMutations.filter(({ name, foundBy }) => isDeep || isGolden(foundBy[0]) || /^WIT[126]/.test(name))

test.each(tried)('$name: found', async mutation => {
  const failure = await failureOf(mutation.foundBy, mutation)
  if (isDeep) console.log(`${mutation.name}: ${failure?.slice(0, 160)}`)
  expect(failure).toMatch(/^(AssertionError|HarmonyError|Error: promise resolved)/)
})
