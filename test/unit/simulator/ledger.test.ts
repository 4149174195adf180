import { expect, it } from 'vitest'
import { Allowance } from '../../../tools/runs/lifetime/oracle/allowance.ts'
import { History, type LedgerCall } from '../../../tools/runs/lifetime/oracle/history.ts'
import { faultOfLedger } from '../../../tools/runs/lifetime/oracle/ledger.ts'

const append = (madeMs: number, atMs: number, list: number[]): LedgerCall => ({
  type: 'append',
  device: 'ada',
  madeMs,
  answer: { list, atMs },
})
const read = (...given: Parameters<typeof append>): LedgerCall => ({ ...append(...given), type: 'read', device: 'bob' })
const unanswered = { type: 'append', device: 'ada', madeMs: 0 } as const
function faultOf(facts: Partial<History>) {
  const history = Object.assign(new History(), { events: new Set(['witness-put-back']) }, facts)
  return faultOfLedger(history, new Allowance(history))
}
const stale = [append(1, 2, [0]), read(5, 6, [])]

it.each([
  ['a stale read', stale, 'lacks the earlier'],
  ['a read that goes back', [unanswered, read(1, 2, [0]), read(3, 4, [])], 'lacks the earlier'],
  ['a lost update', [append(1, 3, [0]), append(2, 4, [1])], 'contradicts'],
  ['commits against real time', [append(1, 2, [1, 0]), append(3, 4, [1])], 'has 1'],
  ['a commit that ran twice', [append(1, 2, [0, 0])], 'has 0'],
  ['a refused commit', [{ ...unanswered, isRefused: true }, read(1, 2, [0])], 'has 0'],
])('the ledger shows %s', (_, ledger, fault) => expect(faultOf({ ledger })).toContain(fault))

it('calls that overlap may take either order', () => {
  expect(faultOf({ ledger: [append(1, 4, [1, 0]), append(2, 5, [1]), read(3, 6, [])] })).toBeUndefined()
})

it('only a reported rollback to before a commit excuses its loss', () => {
  const loss = { fromMs: 0, atMs: 4, untilMs: 4 }
  const facts = { ledger: stale, losses: [loss], notices: [{ device: 'ada', atMs: 9 }] }
  expect(faultOf(facts)).toBeUndefined()
  for (const change of [
    { notices: [] },
    { losses: [{ ...loss, fromMs: 3 }] },
    { losses: [{ ...loss, device: 'ada' }] },
  ])
    expect(faultOf({ ...facts, ...change })).toContain('lacks the earlier')
})
