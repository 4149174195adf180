/** The laws Batch and Index, on drawn rules: see docs/internals/laws.md. */
import fc from 'fast-check'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { seedsOf } from '../../support/seeds.ts'
import { thisBuild } from '../releases/mixed-builds.ts'
import { ruleCases } from './rules/draw.ts'
import { checkRuleLaws } from './rules/laws.ts'
import type { Verdict } from './rules/model.ts'
import { preload } from './site.ts'

const casesPerSeed = 25
const writes: Partial<Record<Verdict, number>> = {}

beforeAll(() => preload(thisBuild))

afterAll(() => void process.stdout.write(`writes, by the model's verdict: ${JSON.stringify(writes)}\n`))

test.each(seedsOf(1, 300))('the laws hold for the rules of seed %i', async seed => {
  const property = fc.asyncProperty(ruleCases, async drawn => {
    for (const verdict of await checkRuleLaws(drawn)) writes[verdict] = (writes[verdict] ?? 0) + 1
  })
  const { failed, errorInstance } = await fc.check(property, { seed, numRuns: casesPerSeed, unbiased: true })
  // The transcript of the shrunk case says more than its seeds.
  if (failed) throw errorInstance
  // A generator that draws no such write would not test Batch.
  expect(writes['refused in every order']).toBeGreaterThan(0)
})
