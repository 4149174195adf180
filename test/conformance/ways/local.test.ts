import { describe, expect, test } from 'vitest'
import { insideOf } from '../../../integrations/devtools/source/place.ts'
import { seedsOf } from '../../support/seeds.ts'
import { localWays } from './node-ways.ts'
import { rulesOf, runOver } from './suite.ts'

for (const name of Object.keys(localWays) as (keyof typeof localWays)[]) {
  describe(name, () => {
    for (const rule of rulesOf(name, seedsOf(2, 50))) test(rule.title, () => runOver(localWays[name], rule))
  })
}

test.each(Object.entries(localWays))('%s generates the keys of its commits at random', async (_, open) => {
  const way = await open()
  const { random } = insideOf(way.db).layers
  await way.close()
  expect(random).toBeDefined()
})
