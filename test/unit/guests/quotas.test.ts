import { expect, test } from 'vitest'
import { defaultLimits } from '../../../src/hosting/sync/rules/limits.ts'
import { type Quota, Quotas } from '../../../src/hosting/sync/server/quotas.ts'

function setUp() {
  const clock = { nowMs: 0, now: () => clock.nowMs, after: () => () => {} }
  const quotas = new Quotas(clock, defaultLimits)
  function connect(id: string, tab = id) {
    const spender = {
      tab,
      held: () => ({ watches: 1, requests: 0 }),
      end: () => void quota.spenders.delete(spender),
    }
    const quota: Quota = quotas.join(id, spender)
    return { quota, end: spender.end }
  }
  return { clock, quotas, connect }
}

test('a quota is kept until it has refilled, and no longer', () => {
  const { clock, quotas, connect } = setUp()
  const debtor = connect('debtor')
  debtor.quota.requests.spend(0, 1_000_000)
  debtor.end()
  for (let i = 0; i < 1_000; i++) {
    clock.nowMs += 20
    const { quota, end } = connect(`visitor ${i}`)
    quota.requests.take(clock.nowMs)
    end()
  }
  expect(quotas.size).toBeLessThan(10)
  expect(connect('debtor').quota).toBe(debtor.quota)
})

test('a tab that connects again does not compete with its lost connection', () => {
  const { connect } = setUp()
  connect('ada', 'one')
  connect('ada', 'two')
  expect(connect('ada', 'one').quota.held('watches')).toBe(2)
})
