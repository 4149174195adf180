/** The laws of writes and queries, on drawn schemas: see docs/internals/simulation.md. */

import * as fc from 'fast-check'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { seedsOf } from '../../support/seeds.ts'
import { type Build, thisBuild } from '../releases/mixed-builds.ts'
import { assertLaw } from './assert-law.ts'
import { cases, casesOverRenames, casesOverValues, casesWithUpserts } from './draw/cases.ts'
import { checkLaws } from './laws.ts'
import { loadReleased } from './released.ts'
import { preload } from './site.ts'
import { Tally } from './tally.ts'

const casesPerSeed = 100
const tally = new Tally()
let released: Build

beforeAll(async () => {
  released = await loadReleased()
  await preload(thisBuild)
})

afterAll(() => void process.stdout.write(`${tally.text()}\n`))

test.each(seedsOf(1, 5000))('the laws hold for the cases of seed %i', async seed => {
  const property = fc.property(cases, async drawn => tally.add(drawn, await checkLaws(drawn, released)))
  await assertLaw(property, { seed, numRuns: casesPerSeed })
  // A generator whose calls are mostly refused would test little.
  expect(tally.refusedShare).toBeLessThan(0.25)
})

test.each(seedsOf(1, 5000))('the laws hold over the conditional renames of seed %i', async seed => {
  const property = fc.property(casesOverRenames, async drawn => void (await checkLaws(drawn, released)))
  await assertLaw(property, { seed, numRuns: casesPerSeed })
})

test.each(seedsOf(1, 5000))('the laws hold over the newer enum values of seed %i', async seed => {
  const property = fc.property(casesOverValues, async drawn => void (await checkLaws(drawn, released)))
  await assertLaw(property, { seed, numRuns: casesPerSeed })
})

test.each(seedsOf(1, 5000))('the laws hold for the upserts of seed %i', async seed => {
  const property = fc.property(casesWithUpserts, async drawn => void (await checkLaws(drawn, released)))
  await assertLaw(property, { seed, numRuns: casesPerSeed })
})

/** Each of these has found a fault: a seed, and the position of the case in it. */
const kept = [
  [71100001, 32],
  [71100015, 3],
  [71100015, 88],
  [71100017, 3],
  [71100044, 17],
  [71100083, 40],
  [71100109, 87],
  [71100145, 37],
  [71100147, 21],
  [71100160, 31],
  [71100177, 94],
  [71100185, 13],
  [71910006, 22],
  [71920016, 38],
  [71920046, 60],
  [71920088, 28],
  [71920115, 54],
  [71920141, 46],
  [71920201, 9],
  [71930015, 22],
  [71930016, 49],
  [71930017, 46],
  [71930036, 58],
  [71930142, 13],
  [71930143, 21],
  [71930179, 44],
  [71940055, 62],
  [71940062, 12],
  [71940098, 75],
  [71940108, 28],
  [71940139, 14],
  [71950028, 61],
  [71950052, 89],
  [71950128, 4],
  [71960003, 94],
  [71960027, 39],
  [71960048, 67],
  [71970090, 84],
  [71971007, 44],
  [71971032, 83],
  [71971106, 29],
  [71973525, 84],
  [71974511, 21],
  [71975515, 0],
  [71977059, 99],
  [75100016, 75],
  [80100002, 16],
  [80110046, 14],
  [80110103, 1],
  [80110126, 89],
  [80120008, 23],
  [80130017, 67],
]

test.each(kept)('the laws hold for a kept case: seed %i, case %i', async (seed, at) => {
  expect(await checkLaws((await fc.sample(cases, { seed, numRuns: casesPerSeed }))[at]!, released)).not.toEqual([])
})

test.each([
  [4, 23],
  [80100001, 6],
  [80100085, 74],
])('the laws hold for a kept case over renames: seed %i, case %i', async (seed, at) => {
  expect(
    await checkLaws((await fc.sample(casesOverRenames, { seed, numRuns: casesPerSeed }))[at]!, released),
  ).not.toEqual([])
})
