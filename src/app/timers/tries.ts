/**
 * Defines the outcomes of one try of a job or action. For a failure, it computes the timer's next
 * row, and the event for the app.
 *
 * TIME5  A job or action that throws is tried again with growing pauses. After ten tries it is kept
 *       as failed.
 */

import type { TimerFailure } from '../../api/timer-types.ts'
import * as advice from '../../base/advice.ts'
import { backoffMs } from '../../base/backoff.ts'
import { shown } from '../../kv/options/options.ts'
import type { TimerRow } from '../../kv/rows/timer-rows.ts'

export const triesMax = 10
const firstPauseMs = 1000
const messageLengthMax = 1000

/**
 * - `done`: it has taken effect, and its row is gone.
 * - `changed`: its row was not the listed one any more.
 * - `early`: it was not tried, because it is not due by the leader's clock.
 * - `postponed`: it was not tried, or the try does not count. The row may be unchanged.
 * - a failure: the row has recorded it.
 */
export type Outcome = 'done' | 'changed' | 'early' | 'postponed' | TimerFailure

/** The row after its try number `tries` has failed. */
export function afterFailure({ claim: _, ...row }: TimerRow, tries: number, cause: unknown, nowMs: number): TimerRow {
  const failed = { ...row, tries, error: textOf(cause) }
  return tries >= triesMax
    ? { ...failed, isFailed: true }
    : { ...failed, atMs: nowMs + backoffMs({ minMs: firstPauseMs }, tries - 1) }
}

export function failedTry(
  { id, name }: { readonly id: string; readonly name: string },
  tries: number,
  cause: unknown,
): TimerFailure {
  const isFinal = tries >= triesMax
  const next = isFinal ? `it is kept until ${advice.endTimer}` : 'it will be tried again'
  const message = `try ${tries} of "${name}" (timer ${shown(id)}) has failed: ${textOf(cause)}; ${next}`
  return { type: 'timerFailed', id, name, tries, isFinal, message, cause }
}

/** An application may throw anything. */
function textOf(thrown: unknown): string {
  const message = typeof thrown === 'object' && thrown !== null ? (thrown as Partial<Error>).message : thrown
  return (typeof message === 'string' && message !== '' ? message : shown(thrown)).slice(0, messageLengthMax)
}
