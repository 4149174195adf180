/**
 * Several groups in the log, the page file and the tree of each peer, and bugs that would mix them
 * up: the runs must find each of them.
 */
import { afterAll, describe, expect, it } from 'vitest'
import { bundle, expectToApply, removeBundles } from '../../support/mutated-bundle.ts'
import { fewerSeeds, firstBroken } from '../seeds.ts'
import { groupsMutations } from './groups-mutations.ts'
import type * as Runs from './groups-run.ts'
import { runGroups } from './groups-run.ts'

const deep = process.env.DEEP === '1'
const seedsMax = 500

afterAll(removeBundles)

it('every group keeps its own state through crashes, lost majorities and removed neighbours', () => {
  let installed = 0
  for (const seed of fewerSeeds(8)) installed += runGroups(seed).installed
  if (process.env.SEED === undefined) expect(installed).toBeGreaterThan(0)
}, 600_000)

describe('mutations of shared stores', () => {
  it.each(groupsMutations)('$name: still applies', expectToApply)

  it.each(groupsMutations)('$name: found', async mutation => {
    const run = (await import(await bundle('test/simulation/spaces/groups-run.ts', mutation))) as typeof Runs
    const broken = (one: number): string[] => {
      run.runGroups(one)
      return []
    }
    const { what, seed } = await firstBroken(seedsMax, broken, mutation.seed)
    if (deep) console.log(`${mutation.name}: seed ${seed}, ${what?.slice(0, 200)}`)
    expect(what, `not within ${seedsMax} seeds`).toBeDefined()
  })
})
