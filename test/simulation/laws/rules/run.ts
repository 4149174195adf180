/** The cases of one seed. Tests also bundle this file with a planted flaw. */
import * as fc from 'fast-check'
import { thisBuild } from '../../releases/mixed-builds.ts'
import { assertLaw } from '../assert-law.ts'
import { preload } from '../site.ts'
import { ruleCases } from './draw.ts'
import { checkRuleLaws } from './laws.ts'
import type { Verdict } from './model.ts'

const casesPerSeed = 15

/** Returns the model's verdict on each write. @throws Violation */
export async function checkSeed(seed: number, options: { endOnFailure?: boolean } = {}): Promise<Verdict[]> {
  await preload(thisBuild)
  const verdicts: Verdict[] = []
  const property = fc.property(ruleCases, async drawn => {
    verdicts.push(...(await checkRuleLaws(drawn)))
  })
  await assertLaw(property, { ...options, seed, numRuns: casesPerSeed, plugins: [fc.unbiased()] })
  return verdicts
}
