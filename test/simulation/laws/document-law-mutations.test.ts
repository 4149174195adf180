/** Shows that the laws Effect, Selection and Cause can fail: see docs/internals/simulation.md. */
import * as fc from 'fast-check'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { bundle, expectToApply, type Mutation, removeBundles } from '../../support/mutated-bundle.ts'
import { type Build, thisBuild } from '../releases/mixed-builds.ts'
import { cases } from './draw/cases.ts'
import type { Law } from './judge.ts'
import { play } from './scenario.ts'
import { preload } from './site.ts'

interface Fault extends Mutation {
  readonly name: string
  readonly law: Law
  /** The law alone would prove too little, because any crash counts against Cause. */
  readonly finding: string
}

const faults: readonly Fault[] = [
  {
    name: 'increment ignores the stored number',
    law: 'Effect',
    finding: 'what is stored differs from the model',
    file: 'src/app/collections/schema/operators.ts',
    edits: [['const sum = (found as number) + (operand as number)', 'const sum = operand as number']],
  },
  {
    name: 'gte leaves out its bound',
    law: 'Selection',
    finding: 'differs from the model',
    file: 'src/app/collections/query/where.ts',
    edits: [['gte: order => order >= 0', 'gte: order => order > 0']],
  },
  {
    name: 'a taken id is reported as invalid input',
    law: 'Cause',
    finding: 'the code does not say that the id is taken',
    file: 'src/app/collections/write/edits.ts',
    edits: [["new HarmonyError('EXISTS'", "new HarmonyError('VALIDATION'"]],
  },
]

beforeAll(() => preload(thisBuild))
afterAll(removeBundles)

describe.each(faults)('if $name', fault => {
  test('the mutation still applies', () => expectToApply(fault))

  test(`${fault.law} fails`, async () => {
    const mutated: Build = await import(await bundle('test/simulation/releases/build-parts.ts', fault))
    await preload(mutated)
    for (const drawn of await fc.sample(cases, { seed: 1, numRuns: 300 })) {
      // A host runs this build, and not the bundle.
      const alone = { ...drawn, role: 'alone' } as const
      const { violation } = await play(alone, [mutated, mutated])
      if (violation?.law !== fault.law) continue
      expect(violation.finding).toContain(fault.finding)
      return expect((await play(alone, [thisBuild, thisBuild])).violation).toBeUndefined()
    }
    expect.unreachable('no case has found it')
  })
})
