/** What the lifetime oracle demands even of a run in which any commit may be lost. */
import { describe, expect, it } from 'vitest'
import {
  type Edit,
  History,
  type Outcome,
  type Screen,
  type Values,
} from '../../../tools/runs/lifetime/oracle/history.ts'
import { judge } from '../../../tools/runs/lifetime/oracle/verdict.ts'

const viewer = {
  ...{ name: 'a page', device: 'ada', user: undefined, isGuest: false },
  ...{ store: 'ada', queue: 'ada', release: [], hidden: [], openedMs: 0 },
}

const edit = (number: number, writes: Values): Edit => ({
  ...{ number, text: 'put', device: 'bob', user: undefined, queue: 'bob', aim: undefined, release: [], writes },
  ...{ isApart: false, madeMs: 0, exposedMs: 0, keptMs: 0, outcome: { type: 'committed', atMs: 1 } },
  excuses: new Set(),
})

const screen = (atMs: number, shown: Screen['shown'], store = 'ada'): Screen => ({
  ...{ viewer: { ...viewer, store }, atMs, shown, items: [], code: undefined, excuse: undefined },
  ...{ delays: [], doubted: [], isMerging: false, isAway: false },
})

const notes = { 'a.amount': 1, 'b.amount': 2 }

function violationsOf(facts: Partial<History>, room: Values = notes): readonly string[] {
  const history = Object.assign(new History(), {
    events: new Set(['move-forced']),
    edits: [edit(1, { 'a.amount': 1 }), edit(2, { 'b.amount': 2 })],
    screens: [screen(2, notes)],
    losses: [{ fromMs: 0, atMs: 3, untilMs: Number.POSITIVE_INFINITY }],
    notices: [{ device: 'ada', atMs: 3 }],
    end: { room, items: [], stocked: [], screens: [], jobRuns: {} },
  })
  return judge(Object.assign(history, facts)).violations
}

const lookups = [{ viewer, call: 'a get', madeMs: 4, atMs: 5, isFound: false }]

it.each([
  ['a read', { lookups }],
  ['a screen', { screens: [screen(2, notes), screen(4, {})] }],
])('%s of a device that had data must not find nothing, unless its app discards them', (_, facts) => {
  expect(violationsOf(facts)).toEqual([expect.stringContaining('finds nothing, but its device had data')])
  expect(violationsOf({ ...facts, discarding: new Set(['ada']) })).toEqual([])
})

it('a store that has shown no data may find none', () => {
  expect(violationsOf({ lookups, screens: [screen(2, notes, 'before the eviction')] })).toEqual([])
})

describe('a waiting upsert shows its note on a device without data', () => {
  const upsert: Edit = {
    ...edit(3, { 'a.amount': 3 }),
    ...{ text: 'draft upsert of a', device: 'ada', queue: 'ada', madeMs: 2, exposedMs: 2, keptMs: 2 },
  }
  const ending = (outcome: Outcome): Edit[] => [
    ...[edit(1, { 'a.amount': 1 }), edit(2, { 'b.amount': 2 })],
    { ...upsert, outcome },
  ]
  const screens = [screen(3, { 'a.amount': 3 })]

  it.each([
    [9, 0],
    [2, 1],
  ])('which proves data only after its commit at %d ms', (atMs, count) => {
    const found = violationsOf({ edits: ending({ type: 'committed', atMs }), screens, lookups })
    expect(found.filter(one => one.includes('finds nothing'))).toHaveLength(count)
  })

  it('and a conversion may refuse it only there, or if it was not kept', () => {
    const reason = 'needs "visibility" as the former schema would store it, which the draft has not recorded'
    const refused = { type: 'refused', code: 'VALIDATION', reason, hasArguments: true, atMs: 9 } as const
    const unexplained = (facts: Partial<History>) =>
      violationsOf({ events: new Set(['release']), ...facts }).filter(one => one.includes('nothing explains')).length
    const withData = [screen(1, notes)]
    const { keptMs: _, ...unkept } = { ...upsert, outcome: refused }
    expect([
      unexplained({ edits: ending(refused), screens: [screen(1, {})] }),
      unexplained({ edits: [...ending(refused).slice(0, 2), unkept], screens: withData }),
      unexplained({ edits: ending(refused), screens: withData }),
      unexplained({ edits: ending({ ...refused, reason: 'invalid' }), screens: [screen(1, {})] }),
    ]).toEqual([0, 0, 1, 1])
  })
})

it('a merge must not repeat a deletion from another room', () => {
  const deletedElsewhere = new Set(['b'])
  expect(violationsOf({ deletedElsewhere })).toEqual([])
  expect(violationsOf({ deletedElsewhere }, { 'a.amount': 1 })).toEqual([expect.stringContaining('deleted the note b')])
})

it('a commit of the old room reaches the new one only by a merge', () => {
  const inOldRoom = new Set([edit(2, { 'b.amount': 2 })])
  expect(violationsOf({ inOldRoom })).toEqual([expect.stringContaining('no app has asked for a merge')])
  expect(violationsOf({ inOldRoom, merging: new Set(['bob']) })).toEqual([])
})
