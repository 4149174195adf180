import { expect, test } from 'vitest'
import { defaultLimits } from '../../../src/sync/rules/limits.ts'
import { type Allowance, Allowances } from '../../../src/sync/server/quotas.ts'

function setUp() {
  const clock = { nowMs: 0, now: () => clock.nowMs, after: () => () => {} }
  const allowances = new Allowances(clock, defaultLimits)
  function connect(id: string, tab = id) {
    const spender = {
      tab,
      held: () => ({ watches: 1, requests: 0 }),
      end: () => void allowance.spenders.delete(spender),
    }
    const allowance: Allowance = allowances.join(id, spender)
    return { allowance, end: spender.end }
  }
  return { clock, allowances, connect }
}

test('an allowance is kept until it has refilled, and no longer', () => {
  const { clock, allowances, connect } = setUp()
  const debtor = connect('debtor')
  debtor.allowance.requests.spend(0, 1_000_000)
  debtor.end()
  for (let i = 0; i < 1_000; i++) {
    clock.nowMs += 20
    const { allowance, end } = connect(`visitor ${i}`)
    allowance.requests.take(clock.nowMs)
    end()
  }
  expect(allowances.size).toBeLessThan(10)
  expect(connect('debtor').allowance).toBe(debtor.allowance)
})

test('a tab that connects again does not compete with its lost connection', () => {
  const { connect } = setUp()
  connect('ada', 'one')
  connect('ada', 'two')
  expect(connect('ada', 'one').allowance.held('watches')).toBe(2)
})
