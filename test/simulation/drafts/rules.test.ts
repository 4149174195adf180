/**
 * The rules of live queries and drafts. Each holds in its run, and the same run without the rule
 * breaks it. L4 and D2 have tests of their own: `unit/live/documents.test.ts` and
 * `lifetime-mutations.test.ts`.
 */
import { afterAll, beforeAll, expect, it } from 'vitest'
import { bundle, type Mutation, removeBundles } from '../../support/mutated-bundle.ts'
import type * as Runs from './rules-run.ts'
import { runs } from './rules-run.ts'

/** In the bundle, `without` names the rule that is left out. */
const without = (rule: string): string => `(globalThis as { without?: string }).without === '${rule}'`

const mutations: readonly Mutation[] = [
  {
    file: 'src/app/live/live-page.ts',
    edits: [
      [
        'LivePage => new Page(deps)',
        `LivePage => ${without('L1')} ? { use: result => new Page(deps).use(result), shows() {}, untilCurrent() {} } : new Page(deps)`,
      ],
    ],
  },
  {
    file: 'src/app/drafts/screen/driver.ts',
    edits: [['core.snapshot(local)', `core.snapshot(${without('L6')} ? readOptions({}) : local)`]],
  },
  {
    file: 'src/app/collections/live/selection.ts',
    edits: [['if (plan === undefined || this', `if (${without('L2')} || plan === undefined || this`]],
  },
  {
    file: 'src/app/live/function-query.ts',
    edits: [['new RangeSet(state.ranges)', `new RangeSet(${without('L3')} ? [] : state.ranges)`]],
  },
  {
    file: 'src/kv/database/live/live-query-registry.ts',
    edits: [['if (page === undefined) return writing', `if (${without('L5')} || page === undefined) return writing`]],
  },
  {
    file: 'src/app/drafts/outbox/file-outbox.ts',
    edits: [
      [
        'await sync(loaded.file)\n        // Only now',
        `if (!(${without('D1')})) await sync(loaded.file)\n        // Only now`,
      ],
    ],
  },
  {
    file: 'src/app/drafts/send/pipeline.ts',
    edits: [
      ['of found)', `of ${without('D3')} ? [...found].reverse() : found)`],
      [': outbox.refuse(', `: ${without('D4')} || outbox.refuse(`],
      [
        'draft.reason === undefined',
        `draft.reason === undefined && (this.deps.lifecycle.state.drafts.get(draft.id)?.isSendable || !(${without('D7')}))`,
      ],
    ],
  },
  {
    file: 'src/app/drafts/drafts.ts',
    edits: [['live(deps.core === core', `live(!(${without('D5')}) && deps.core === core`]],
  },
  {
    file: 'src/app/drafts/preview/drafted-state.ts',
    edits: [
      [
        'onWrite([...sums, ...ops])',
        `onWrite([...sums, ...ops])\nif (${without('D6')}) await this.core.write({ ops, checks: [], idempotencyKey: undefined, timeoutMs: 1000 })`,
      ],
    ],
  },
]

const rules = {
  L1: 'a commit crosses once, however many results show it',
  L2: 'a commit changes a list without a read',
  L3: 'a function runs again when something changes that it has read',
  L5: 'the screen shows what was awaited',
  L6: 'live results need no quorum',
  D1: 'a draft that is kept survives a power failure',
  D3: 'drafts are sent in order, and a refusal concerns one of them',
  D4: 'a refusal is stored before it is shown',
  D5: 'live results include what drafts would write',
  D6: 'nothing else sees drafts',
  D7: 'a draft waits for code that knows its mutator, and those after it wait, too',
} as const

let mutated: typeof Runs
beforeAll(async () => {
  mutated = (await import(await bundle('test/simulation/drafts/rules-run.ts', ...mutations))) as typeof Runs
})
afterAll(removeBundles)

it.each(Object.entries(rules))('%s %s', async rule => {
  expect(await runs[rule]!()).toBe(undefined)
  Object.assign(globalThis, { without: rule })
  expect(await mutated.runs[rule]!().finally(() => Object.assign(globalThis, { without: undefined }))).toBeTypeOf(
    'string',
  )
})
