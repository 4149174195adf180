import { describe, test } from 'vitest'
import { seedsOf } from '../../support/seeds.ts'
import { localWays } from './node-ways.ts'
import { rulesOf, runOver } from './suite.ts'

for (const name of Object.keys(localWays) as (keyof typeof localWays)[]) {
  describe(name, () => {
    for (const rule of rulesOf(name, seedsOf(2, 50))) test(rule.title, () => runOver(localWays[name], rule))
  })
}
