/** Would the tests of the witness notice a broken rule? By default a few; `DEEP=1` tries all. */
import { dirname, join } from 'node:path'
import { afterAll, expect, test } from 'vitest'
import type * as Collected from '../support/collected-tests.ts'
import { bundle, expectToApply, type Mutation, removeBundles } from '../support/mutated-bundle.ts'
import { isDeep } from '../support/seeds.ts'
import { type WitnessMutation, witnessMutations } from './witness-mutations.ts'

const isGolden = (file: string): boolean => file.startsWith('golden/')

/** The error of the first of these tests that fails. */
async function failureOf([name, part]: WitnessMutation['foundBy'], ...mutations: readonly Mutation[]) {
  const file = `test/${name}.test.ts`
  const pathOf = (path: string): string => JSON.stringify(join(import.meta.dirname, '..', path))
  const collector = pathOf('support/collected-tests.ts')
  const exported = `; export { collected } from ${collector}`
  const collecting: readonly Mutation[] = isGolden(name)
    ? [
        {
          file: 'test/golden/blocks.ts',
          edits: [
            ["'vitest'", collector],
            ['process.env.UPDATE_GOLDEN', 'undefined'],
          ],
        },
        {
          file,
          edits: [
            ['import.meta.dirname', pathOf(dirname(name))],
            ["blocks.ts'", `blocks.ts'${exported}`],
          ],
        },
      ]
    : [{ file, edits: [["'vitest'", collector + exported]] }]
  // The large sizes of a deep run would find nothing more.
  const small: Mutation = { file: 'test/support/seeds.ts', edits: [['const isDeep =', 'const isDeep = false &&']] }
  const { collected } = (await import(await bundle(file, small, ...collecting, ...mutations))) as typeof Collected
  const tests = collected.filter(({ title }) => title.includes(part))
  expect(tests, part).not.toEqual([])
  try {
    for (const { run } of tests) await run()
    return undefined
  } catch (error) {
    return String(error)
  }
}

afterAll(removeBundles)

test.each(witnessMutations)('$name: still applies', expectToApply)

test('without a mutation, the bundled tests pass', async () => {
  expect(await failureOf(['golden/witness/witness', '.txt'])).toBeUndefined()
  expect(await failureOf(['simulation/witness-cases', 'WIT4'])).toBeUndefined()
})

const tried = witnessMutations.filter(({ name, foundBy }) => isDeep || isGolden(foundBy[0]) || /^WIT[126]/.test(name))

test.each(tried)('$name: found', async mutation => {
  const failure = await failureOf(mutation.foundBy, mutation)
  if (isDeep) console.log(`${mutation.name}: ${failure?.slice(0, 160)}`)
  expect(failure).toMatch(/^(AssertionError|HarmonyError|Error: promise resolved)/)
})
