/** Runs the tests of another file over mutated sources. */
import { dirname, join } from 'node:path'
import { expect } from 'vitest'
import type * as Collected from './collected-tests.ts'
import { bundle, type Mutation } from './mutated-bundle.ts'

/** A test file below `test/` without its ending, and a part of the titles. */
export type NamedTests = readonly [file: string, title: string]

export const isGolden = (file: string): boolean => file.startsWith('golden/')

/** The error of the first of these tests that fails. */
export async function failureOf([name, part]: NamedTests, ...mutations: readonly Mutation[]) {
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
