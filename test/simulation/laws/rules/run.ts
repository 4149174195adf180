/** The cases of one seed. Tests also bundle this file with a planted flaw. */
import fc from 'fast-check'
import { thisBuild } from '../../releases/mixed-builds.ts'
import { preload } from '../site.ts'
import { ruleCases } from './draw.ts'
import { checkRuleLaws } from './laws.ts'
import type { Verdict } from './model.ts'

const casesPerSeed = 15

/** Returns the model's verdict on each write. @throws Violation */
export async function checkSeed(seed: number, options: { endOnFailure?: boolean } = {}): Promise<Verdict[]> {
  await preload(thisBuild)
  const verdicts: Verdict[] = []
  const property = fc.asyncProperty(ruleCases, async drawn => {
    verdicts.push(...(await checkRuleLaws(drawn)))
  })
  const { failed, errorInstance } = await fc.check(property, {
    ...options,
    seed,
    numRuns: casesPerSeed,
    unbiased: true,
  })
  // The transcript of the shrunk case says more than its seeds.
  if (failed) throw errorInstance
  return verdicts
}
