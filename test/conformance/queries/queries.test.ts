import { describe, test } from 'vitest'
import { seedsOf } from '../../support/seeds.ts'
import { nodeWays } from '../ways/node-ways.ts'
import { runOver } from '../ways/suite.ts'
import { postsApp } from './app.ts'
import { randomQueries } from './random-queries.ts'

describe.each(Object.entries(nodeWays))('%s', (_, open) => {
  for (const seed of [...seedsOf(1, 30)]) {
    const title = `queries, totals and live results equal the model, SEED=${seed}`
    test(title, () => runOver(() => open(postsApp), { title, run: way => randomQueries(way, seed) }))
  }
})
