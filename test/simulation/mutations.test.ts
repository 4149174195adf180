/**
 * Mutation testing: would a simulation find a bug? Consensus with a deliberate bug is built and
 * run, seed by seed, until an invariant or an assertion fails. By default a third of the mutations
 * of the consensus core and a few of whole clusters; `DEEP=1` runs all.
 */
import { afterAll, describe, expect, it } from 'vitest'
import type * as Runs from '../../tools/runs/run.ts'
import { bundle, expectToApply, removeBundles } from '../support/mutated-bundle.ts'
import type * as Network from '../unit/raft/network-run.ts'
import { elusive, type NamedMutation, ofClusters, ofConsensus } from './mutations.ts'
import { firstBroken } from './seeds.ts'

const deep = process.env.DEEP === '1'
const seedsMax = 500
/** The first seeds find these. */
const usual = ['terms and votes are not written', 'closing tabs may vote beside a server']

afterAll(removeBundles)

async function inConsensus(mutation: NamedMutation): ReturnType<typeof firstBroken> {
  const { runNetwork } = (await import(await bundle('test/unit/raft/network-run.ts', mutation))) as typeof Network
  const run = (seed: number): string[] => {
    runNetwork(seed)
    return []
  }
  return firstBroken(seedsMax, run, mutation.seed)
}

async function inClusters(mutation: NamedMutation): ReturnType<typeof firstBroken> {
  const { runCluster } = (await import(await bundle('tools/runs/run.ts', mutation))) as typeof Runs
  return firstBroken(seedsMax, seed => runCluster(seed).violations, mutation.seed)
}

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

  it.runIf(deep).each(elusive)('$name: looked for', async mutation => {
    for (const [where, search] of Object.entries({ inConsensus, inClusters })) {
      const { what, seed } = await search(mutation)
      console.log(`${mutation.name}: ${where} ${what === undefined ? `not in ${seed} seeds` : `seed ${seed}, ${what}`}`)
    }
  })
})
