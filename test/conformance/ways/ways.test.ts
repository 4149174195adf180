import { describe, test } from 'vitest'
import { seedsOf } from '../../support/seeds.ts'
import { nodeWays } from './node-ways.ts'
import { rulesOf, runOver } from './suite.ts'

for (const name of Object.keys(nodeWays) as (keyof typeof nodeWays)[]) {
  describe(name, () => {
    for (const rule of rulesOf(name, seedsOf(2, 50))) test(rule.title, () => runOver(nodeWays[name], rule))
  })
}
