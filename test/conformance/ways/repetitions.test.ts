/** The rules of idempotency keys, over the ways for which the gate has no time. */
import { describe, test } from 'vitest'
import { nodeWays } from './node-ways.ts'
import { isLeftToSoak } from './repetitions.ts'
import { rulesOf, runOver } from './suite.ts'

for (const name of Object.keys(nodeWays) as (keyof typeof nodeWays)[]) {
  const rules = rulesOf(name, []).filter(rule => isLeftToSoak(name, rule))
  describe.runIf(rules.length > 0)(name, () => {
    for (const rule of rules) test(rule.title, () => runOver(nodeWays[name], rule))
  })
}
