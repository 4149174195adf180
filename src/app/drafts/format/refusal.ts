/**
 * Decides which errors refuse a draft for good, and derives the refusal's reason and code. A
 * mutator's own errors refuse it, and so do database errors that the same call would meet again.
 * After any other error the draft is kept, and sent again later.
 */

import { detailsOf } from '../../../base/error-details.ts'
import { type ErrorCode, HarmonyError, type Issue, isHarmonyError } from '../../../base/errors.ts'
import { shown } from '../../../kv/options/options.ts'

const refusing: ReadonlySet<ErrorCode> = new Set<ErrorCode>([
  'VALIDATION',
  'UNIQUE',
  'BOUND',
  'EXISTS',
  'ABSENT',
  'REFERENCED',
  'REFUSED',
  'TOO_LARGE',
  'INVALID_KEY',
  'INVALID_VALUE',
])

/** A mutator may wrap an error of the database in its own, several times. */
const causesMax = 8

/** @returns The reason that the user reads, or undefined if the draft may still be committed. */
export const refusalOf = (error: unknown): string | undefined =>
  passingIn(error) === undefined ? textOf(thrownIn(error)) : undefined

/** The error of the database, perhaps a wrapped one, that a later attempt need not meet. */
export function passingIn(error: unknown): HarmonyError | undefined {
  let cause = error
  for (let i = 0; i < causesMax && typeof cause === 'object' && cause !== null; i++) {
    // `tx.abort(reason)` is a way to refuse, too.
    if (isHarmonyError(cause) && cause.code !== 'ABORTED' && (cause.retryable || !refusing.has(cause.code)))
      return cause
    // A large write has given up, although its cause may be a conflict or a timeout.
    if (isHarmonyError(cause, 'TOO_LARGE')) return undefined
    cause = (cause as { readonly cause?: unknown }).cause
  }
  return undefined
}

const thrownIn = (error: unknown): unknown =>
  isHarmonyError(error, 'ABORTED') && error.cause !== undefined ? error.cause : error

const messageIn = (thrown: unknown): unknown =>
  typeof thrown === 'object' && thrown !== null ? (thrown as Partial<Error>).message : thrown

/** The message of what a function has thrown, unless the database has worded it. */
export function ownMessageOf(error: unknown): unknown {
  const thrown = thrownIn(error)
  return isHarmonyError(thrown) ? undefined : messageIn(thrown)
}

/** `DraftRefusal.code`. A mutator that aborts its transaction, or never returns, refuses itself. */
export const codeOf = (error: unknown): ErrorCode =>
  isHarmonyError(error) && error.code !== 'ABORTED' && error.code !== 'TIMEOUT' ? error.code : 'REFUSED'

/** Wraps an error code as the cause of REFUSED, because a guest would retry after most codes. */
export function refusedBy(code: ErrorCode, message: string, issues?: readonly Issue[]): HarmonyError {
  const cause = code === 'REFUSED' ? undefined : new HarmonyError(code, message, { issues })
  return new HarmonyError('REFUSED', message, { issues, cause })
}

/** The name of the host's limit that has caused this TIMEOUT, if any. */
export const limitOf = (error: unknown): string | undefined =>
  isHarmonyError(error, 'TIMEOUT') ? detailsOf(error).limit : undefined

/** The message, or the value that was thrown instead of an error. */
function textOf(thrown: unknown): string {
  const message = messageIn(thrown)
  if (typeof message === 'string' && message !== '') return message
  return thrown instanceof Error ? thrown.name : shown(thrown)
}
