/**
 * Mutation testing: would a simulation find a bug? Consensus with a deliberate bug is built and
 * run, seed by seed, until an invariant or an assertion fails. By default a third of the mutations
 * of the consensus core and a few of whole clusters; `DEEP=1` runs all.
 */
import { afterAll, describe, expect, it } from 'vitest'
import { expectToApply, removeBundles } from '../../support/mutated-bundle.ts'
import { failureOf } from '../../support/mutated-tests.ts'
import type { firstBroken } from '../seeds.ts'
import { inClusters, inConsensus, seedsMax } from './mutation-searches.ts'
import { elusive, missedByWorkloads, type NamedMutation, ofClusters, ofConsensus } from './mutations.ts'

const deep = process.env.DEEP === '1'
/** The first seeds find these. */
const usual = ['terms and votes are not written', 'closing tabs may vote beside a server']

afterAll(removeBundles)

function expectFound(mutation: NamedMutation, { what, seed }: Awaited<ReturnType<typeof firstBroken>>): void {
  if (deep) console.log(`${mutation.name}: seed ${seed}, ${what}`)
  expect(what, `not within ${seedsMax} seeds`).toBeDefined()
}

describe('mutations of consensus', () => {
  it.each([...ofConsensus, ...ofClusters, ...elusive])('$name: still applies', expectToApply)

  it.each(ofConsensus.filter((_, at) => deep || at % 3 === 0))('$name: found', async mutation => {
    expectFound(mutation, await inConsensus(mutation))
  })

  const tried = ofClusters.filter(({ name }) => deep || usual.includes(name))
  it.each(tried)('$name: found by clusters', async mutation => {
    expectFound(mutation, await inClusters(mutation))
  })

  it.each([...elusive, ...missedByWorkloads])('$name: found by a test of its own', async mutation => {
    expect(await failureOf(mutation.foundBy)).toBeUndefined()
    expect(await failureOf(mutation.foundBy, mutation)).toBeDefined()
  })
})
