/** The oracle of the lifetime simulation notices each way in which a repeated call can go wrong. */
import { expect, it } from 'vitest'
import { Allowance } from '../../../tools/runs/lifetime/oracle/allowance.ts'
import { faultsOfBills } from '../../../tools/runs/lifetime/oracle/bills.ts'
import { type Attempt, History } from '../../../tools/runs/lifetime/oracle/history.ts'

const paid = (madeMs: number, trace: string | undefined): Attempt => ({
  page: 'ada',
  madeMs,
  answer: { result: trace ?? 'paid already', trace, atMs: madeMs + 1 },
})

/** In each history, an import at 20 ms brings back the data of 10 ms. */
function faultsOf(attempts: Attempt[], found: readonly string[], hasMerge = false): string {
  const history = new History()
  history.events.add('large-import')
  history.losses.push({ fromMs: 10, atMs: 20, untilMs: 25 })
  if (hasMerge) history.merging.add('bob')
  history.bills.push({ device: 'ada', user: undefined, isApart: false, attempts })
  const traces = found.map(trace => ({ bill: 0, trace }))
  history.end = { room: {}, items: [], stocked: [], screens: [], jobRuns: {}, traces }
  return [...faultsOfBills(history, new Allowance(history))].join()
}

it.each<[string, Attempt[], string[], boolean?]>([
  ['and then b', [paid(1, 'a'), paid(30, 'b')], ['a']],
  ['and then c', [paid(12, 'a'), paid(15, 'c')], []],
  ['and then d', [paid(1, 'a'), paid(30, 'd')], ['a', 'd'], true],
  ['2 times', [paid(15, 'a'), paid(30, 'b')], ['a', 'b']],
  ['lacks that effect', [paid(15, 'a'), paid(30, 'a')], []],
  ['has returned paid already', [{ page: 'ada', madeMs: 1 }, paid(30, undefined)], ['a']],
  ['has returned paid already', [paid(15, 'a'), paid(30, undefined)], ['a'], true],
  ['was refused', [{ page: 'ada', madeMs: 1, isRefused: true }], ['a']],
])('it reports "%s"', (fault, attempts, found, hasMerge) =>
  expect(faultsOf(attempts, found, hasMerge)).toContain(fault),
)

it('it accepts an equal result, a replay of an undone call, and a merge of two that have paid', () => {
  expect(faultsOf([paid(1, 'a'), paid(30, 'a')], ['a'])).toBe('')
  expect(faultsOf([paid(15, 'a'), paid(30, 'b')], ['b'])).toBe('')
  expect(faultsOf([paid(15, 'a'), paid(30, 'b')], ['a', 'b'], true)).toBe('')
})
