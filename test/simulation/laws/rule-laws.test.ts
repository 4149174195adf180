/**
 * The laws Batch and Index, on drawn rules: see docs/internals/simulation.md.
 *
 * A guest or member writes several documents at once. By the model in `rules/`, the write commits
 * exactly if each operation passes at the start, and after the earlier ones. The drawn rules have
 * one schema, and use no keys, `change.all` or `read.after`.
 */
import { afterAll, describe, expect, test } from 'vitest'
import { bundle, expectToApply, type Mutation, removeBundles } from '../../support/mutated-bundle.ts'
import { isDeep, seedsOf } from '../../support/seeds.ts'
import * as ruleRun from './rules/run.ts'

const file = (name: string): string => `src/hosting/sync/rules/strict/${name}.ts`

const mutations: readonly (Mutation & { readonly name: string })[] = [
  {
    name: 'include does not count',
    file: file('traced-reads'),
    edits: [['if (include === undefined) return read', 'if (true) return read']],
  },
  { name: 'get does not count', file: file('traced-reads'), edits: [['this.noteEach(name, [id])', '']] },
  { name: 'the last turn is left out', file: file('write-judge'), edits: [['turn <= last', 'turn < last']] },
]

afterAll(removeBundles)

test.each(seedsOf(1, 300))('U20 the laws hold for the rules of seed %i', async seed => {
  const verdicts = await ruleRun.checkSeed(seed)
  // A generator that draws no such writes would not test Batch and Cause.
  expect(verdicts).toContain('refused in its turn')
  expect(verdicts).toContain('allowed')
})

describe.each(mutations)('if $name', mutation => {
  test('the mutation still applies', () => expectToApply(mutation))

  test.runIf(isDeep)('Batch fails', async () => {
    const path = await bundle('test/simulation/laws/rules/run.ts', mutation)
    const { checkSeed } = (await import(path)) as typeof ruleRun
    const search = async (): Promise<void> => {
      for (let seed = 1; seed <= 20; seed++) await checkSeed(seed, { endOnFailure: true })
    }
    await expect(search()).rejects.toThrow('a write has passed that is refused in its turn')
  })
})
