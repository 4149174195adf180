/**
 * Collections with two versions of an app at once. Each rule of `src/app/collections/` also has a
 * control: the same run without the rule has to break it.
 */
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { bundle, expectToApply, type Mutation, removeBundles } from '../../support/mutated-bundle.ts'
import { isDeep, seedsOf } from '../../support/seeds.ts'
import { firstBroken } from '../seeds.ts'
import type * as Run from './collections-run.ts'
import { runMigration, runTakeOver, runVersions } from './collections-run.ts'

/** In the bundle, `without` names the rule that is left out. */
const without = (rule: string): string => `(globalThis as { without?: string }).without === '${rule}'`

const mutations: readonly Mutation[] = [
  {
    file: 'src/app/collections/space.ts',
    edits: [
      [
        'request = { ops, checks,',
        `request = { ops, checks: checks.filter((_, i) => !(i === 0 && ${without('K1')}) && !(i === 1 && ${without('K2')})),`,
      ],
    ],
  },
  {
    file: 'src/app/collections/write/change.ts',
    edits: [
      ["if (index.state === 'building') {", `if (index.state === 'building' && !(${without('K3')})) {`],
      ['if (!index.unique) continue', `if (!index.unique || ${without('K4')}) continue`],
    ],
  },
  {
    file: 'src/app/collections/revision/changed-document.ts',
    edits: [['parsed = yield* validatedChange(', `parsed = ${without('K5')} ? input : yield* validatedChange(`]],
  },
  {
    file: 'src/app/collections/write/edits.ts',
    edits: [
      ['const made = yield* validatedChange(', `const made = ${without('K5')} ? given : yield* validatedChange(`],
    ],
  },
  {
    file: 'src/app/collections/revision/unknown-fields.ts',
    edits: [['|| isRemoved) continue', `|| isRemoved || ${without('K6')}) continue`]],
  },
  {
    file: 'src/app/collections/query/access.ts',
    edits: [
      ["if (state === 'ready') return", `if (state === 'ready' || (stored !== undefined && ${without('K7')})) return`],
    ],
  },
]

/** With what the run reports if the rule is left out. */
const rules = [
  ['K1', 'each write checks the version of the catalog', /^K1/],
  ['K2', 'a write checks the version of the document that it replaces', /^K[13]/],
  ['K3', 'entries are deleted only where there are any', /^K[13]/],
  ['K4', 'a unique entry is added only where there is none', /^K[13]/],
  ['K5', 'an update is validated as a whole', /^K5/],
  ['K6', 'fields that the schema does not know are kept', /^K6/],
  ['K7', 'queries use an index only once it is ready', /^K7/],
] as const

describe('old and new code at once', () => {
  it.each(seedsOf(2, 500))('seed %i', async seed => {
    expect(await runVersions(seed)).toEqual([])
  })
})

it('another peer finishes an index whose builder has crashed', async () => {
  expect(await runTakeOver(1)).toEqual([])
})

it('newer code migrates all documents while older code writes', async () => {
  expect(await runMigration(1)).toEqual([])
})

describe('without a rule, the run finds a mistake', () => {
  let mutated: typeof Run
  beforeAll(async () => {
    for (const mutation of mutations) expectToApply(mutation)
    mutated = (await import(await bundle('test/simulation/collections/collections-run.ts', ...mutations))) as typeof Run
  })
  afterAll(removeBundles)

  it.each(rules)('%s %s', { timeout: 600_000 }, async (rule, _, report) => {
    const found: string[] = []
    const run = async (seed: number): Promise<readonly string[]> => {
      // A writer may never get past what the mistake has left. Another seed shows the mistake.
      const broken = await mutated.runVersions(seed).catch(error => [`stopped: ${error}`])
      found.push(...broken)
      return broken.filter(text => report.test(text))
    }
    Object.assign(globalThis, { without: rule })
    const { what } = await firstBroken(isDeep ? 100 : 10, run)
    expect(what, found.join('\n')).toMatch(report)
  })
})
