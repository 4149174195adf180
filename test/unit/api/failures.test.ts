/** What each error means to a loop that could repeat its step. */
import { expect, test } from 'vitest'
import { withDetails } from '../../../src/base/error-details.ts'
import { type ErrorCode, errorCodes, type Failure, failureOf, HarmonyError } from '../../../src/base/errors.ts'
import { isOutage } from '../../../src/kv/database/patience.ts'

type Row = readonly [neither: Failure, retryable: Failure, maybeCommitted: Failure, both: Failure]

const unknown = 'unknown-outcome'
/** Every other code is final, whatever its flags. */
const rows: Partial<Record<ErrorCode, Row>> = {
  NO_QUORUM: ['final', 'outage', unknown, unknown],
  TIMEOUT: ['final', 'outage', unknown, unknown],
  CLOSED: ['final', 'outage', 'final', unknown],
  TOO_LARGE: ['final', 'throttled', 'final', unknown],
  CONFLICT: ['final', 'race', 'final', unknown],
  DEADLOCK: ['race', 'race', unknown, unknown],
  SNAPSHOT_TOO_OLD: ['race', 'race', unknown, unknown],
  COMMIT_UNKNOWN: [unknown, unknown, unknown, unknown],
}

const overLimit = (code: ErrorCode, maybeCommitted = false) =>
  withDetails(new HarmonyError(code, 'too much', { maybeCommitted }), { limit: 'any' })

test.each(errorCodes)('%s has a kind with any flags', code => {
  const kinds = [false, true].flatMap(maybeCommitted =>
    [false, true].map(retryable => failureOf(new HarmonyError(code, 'failed', { retryable, maybeCommitted }))),
  )
  expect(kinds).toEqual(rows[code] ?? Array(4).fill('final'))
})

test('a rate limit throttles, and a quota is final', () => {
  const errors = [overLimit('TIMEOUT'), overLimit('TIMEOUT', true), overLimit('QUOTA')]
  expect(errors.map(failureOf)).toEqual(['throttled', unknown, 'final'])
})

test("the app's own errors, and unknown codes, are final", () => {
  const newer = new HarmonyError('NEWER' as ErrorCode, 'failed', { retryable: true })
  for (const error of [undefined, 'TIMEOUT', new Error('own'), { code: 'TIMEOUT', retryable: true }, newer])
    expect(failureOf(error)).toBe('final')
})

test('STAY8 a call without a time limit waits for a rate limit, but not for a full backlog', () => {
  const backlog = new HarmonyError('TOO_LARGE', 'too many calls wait', { retryable: true })
  expect([overLimit('TIMEOUT'), backlog].map(isOutage)).toEqual([true, false])
})
