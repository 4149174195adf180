import { expect, it } from 'vitest'
import { HarmonyError, isHarmonyError, withoutStack } from '../../../../src/base/errors.ts'

it('an error without a stack keeps its message, and the next error has a stack', () => {
  const limit = Error.stackTraceLimit
  const error = withoutStack(() => new HarmonyError('CONFLICT', 'gone'))
  expect(isHarmonyError(error, 'CONFLICT')).toBe(true)
  expect(String(error)).toBe('HarmonyError: gone')
  expect(error.stack).not.toContain('errors.test')
  expect(Error.stackTraceLimit).toBe(limit)
  expect(new HarmonyError('CONFLICT', 'gone').stack).toContain('errors.test')
  expect(() =>
    withoutStack(() => {
      throw new Error('while it was made')
    }),
  ).toThrow('while it was made')
  expect(Error.stackTraceLimit).toBe(limit)
})

it('an error has its stack if the realm does not allow the limit to change', () => {
  const limit = Error.stackTraceLimit
  Object.defineProperty(Error, 'stackTraceLimit', { writable: false })
  try {
    expect(withoutStack(() => new HarmonyError('CONFLICT', 'gone')).stack).toContain('errors.test')
  } finally {
    Object.defineProperty(Error, 'stackTraceLimit', { writable: true, value: limit })
  }
})

it('JSON has what an error says, and not its stack', () => {
  const json = JSON.stringify({ error: new HarmonyError('CONFLICT', 'gone', { cause: new Error('inner') }) })
  const told = { name: 'HarmonyError', code: 'CONFLICT', message: 'gone', retryable: false, maybeCommitted: false }
  expect(JSON.parse(json)).toEqual({ error: { ...told, issues: [] } })
})
