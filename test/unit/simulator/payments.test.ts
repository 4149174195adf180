/** The oracle of the lifetime simulation notices each way in which a payment can go wrong. */
import { expect, it } from 'vitest'
import { Allowance } from '../../../tools/runs/lifetime/oracle/allowance.ts'
import { History, type Payment, type Receipt, type Viewer } from '../../../tools/runs/lifetime/oracle/history.ts'
import { faultsOfPayments } from '../../../tools/runs/lifetime/oracle/payments.ts'

type End = NonNullable<Payment['end']>

const first = { payment: 0, run: 1, place: 1 }
const paid: End = { type: 'paid', receipt: first, atMs: 2 }
const failed = (code: string, maybeCommitted: boolean, ...events: string[]): End => ({
  type: 'failed',
  code,
  maybeCommitted,
  isByApp: false,
  events,
})

function faultsOf(end: End, receipts: readonly Receipt[], count = receipts.length): string {
  const history = new History()
  history.payments.push({ viewer: { name: 'ada' } as Viewer, madeMs: 1, end })
  history.end = { room: {}, items: [], stocked: [], screens: [], jobRuns: {}, till: { count, receipts } }
  return [...faultsOfPayments(history, new Allowance(history))].join()
}

it.each<[string, End, Receipt[], number?]>([
  ['twice', paid, [first, { ...first, run: 2, place: 2 }]],
  ['not that of run 2', paid, [{ ...first, run: 2 }]],
  ['has no effect', paid, []],
  ['counted 2', paid, [first], 2],
  ['was refused', failed('QUOTA', false), [first]],
  ['fails with NO_QUORUM', failed('NO_QUORUM', false, 'offline'), []],
  ['fails with COMMIT_UNKNOWN', failed('COMMIT_UNKNOWN', true, 'host-kill'), []],
  ['but the code TIMEOUT', failed('TIMEOUT', true, 'recover'), []],
])('it reports "%s"', (fault, end, receipts, count) => expect(faultsOf(end, receipts, count)).toContain(fault))

it('it accepts a payment with its receipt, and an unknown outcome after a recovery', () => {
  expect(faultsOf(paid, [first])).toBe('')
  expect(faultsOf(failed('COMMIT_UNKNOWN', true, 'recover'), [first])).toBe('')
})
