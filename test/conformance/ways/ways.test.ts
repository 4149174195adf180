import { describe, test } from 'vitest'
import { seedsOf } from '../../support/seeds.ts'
import { nodeWays, withWitness } from './node-ways.ts'
import { isLeftToSoak } from './repetitions.ts'
import { rulesOf, runOver } from './suite.ts'

for (const name of Object.keys(nodeWays) as (keyof typeof nodeWays)[]) {
  describe(name, () => {
    for (const rule of rulesOf(name, seedsOf(2, 50)))
      if (!isLeftToSoak(name, rule)) test(rule.title, () => runOver(nodeWays[name], rule))
  })
}

// A witness changes who commits, and not what a call does. Locks depend on both.
describe('device with a witness', () => {
  for (const rule of rulesOf('device with a witness', []).filter(({ title }) => title.startsWith('WAY10')))
    test(rule.title, () => runOver(withWitness, rule))
})
