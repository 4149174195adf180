import { expect, test } from 'vitest'
import { Backoff, backoffMs } from '../../../../src/base/backoff.ts'

test('delays double up to their limit, and start anew after a reset', () => {
  const backoff = new Backoff({ minMs: 100, maxMs: 500 })
  expect(Array.from({ length: 5 }, () => backoff.nextMs())).toEqual([100, 200, 400, 500, 500])
  backoff.reset()
  expect(backoff.nextMs()).toBe(100)
})

test('the limit holds when the power overflows', () => {
  expect([2, 5000].map(retries => backoffMs({ minMs: 1, maxMs: 99, factor: 4 }, retries))).toEqual([16, 99])
})
