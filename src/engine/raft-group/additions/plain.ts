/**
 * Turns a write with additions to counters (`addition.ts`) into a plain one, which peers of older
 * releases can apply, too. The leader guesses what each key will hold when the write is applied
 * (`forecast.ts`). If it expects 10 at version 7, then "add 5 to x" becomes "if x is at version 7,
 * put 15". The client translates the outcome back with `meaningOf`.
 *
 * Below, a *number* is a key that the write adds to. An addition is *refused* if the sum would pass
 * a bound, or is no safe integer. *Checks* and *ranges* are a write's conditions on single keys and
 * on ranges of keys. Its *serial* identifies it, so that it is executed once
 * (`state-machine/sessions.ts`).
 *
 * ADD4  Each number becomes a put of its sum, and a check of the version that was added to. So a
 *       wrong guess changes nothing, and the client repeats the write under a new serial.
 * ADD5  A refusal goes through the log, too. The write gets a last condition that cannot hold, the
 *       marker. If the write fails there, then its own conditions held, the numbers were as
 *       guessed, and no other copy of the write was or will be executed.
 *
 *   checks  its own | one for each number | [marker, if it has no ranges]
 *   ranges  its own | [marker, if it has ranges: they are validated after all checks]
 *   ops     one for each number | its own. None if it is refused.
 *   marker  a key that is never stored: 0f ff | u8 reason | varint position of the refused addition
 */
import { ByteReader, ByteWriter } from '../../../base/byte-codec.ts'
import { keySuccessor } from '../../../base/bytes.ts'
import { type Timestamp, timestamp } from '../../../base/ids.ts'
import { noOps, type Write, type WriteOp } from '../state-machine/command.ts'
import type { Outcome } from '../state-machine/sessions.ts'
import {
  type Addition,
  byKey,
  type Integer,
  isRefused,
  opOfSum,
  type RefusedAddition,
  refusalReasons,
  sumOf,
} from './addition.ts'

/** What a key is expected to hold. */
export interface Guess {
  /** 0 if it is absent. */
  readonly at: Timestamp
  /** Undefined if it holds something else. */
  readonly number: Integer | undefined
}

/** Outcomes that only the client knows. Neither write was executed. */
export type AdditionOutcome =
  | ({ readonly type: 'refusedAddition' } & RefusedAddition)
  /** A number had another version than guessed. The write needs a new serial. */
  | { readonly type: 'outdated' }

/** What the marker of a write says. */
export interface Marker {
  readonly reason: RefusedAddition['reason']
  readonly position: number
}

const markerPrefix = [0x0f, 0xff] as const

export function plainWrite(write: Write, guess: (key: Uint8Array) => Guess): Write {
  const { serial, idempotencyKey, ranges, phase, additions } = write
  if (additions === undefined) return write
  const numbers = byKey(additions)
  const checks = write.checks.slice()
  const sums: WriteOp[] = []
  let refused: RefusedAddition | undefined
  for (const ofKey of numbers) {
    const { key } = ofKey[0]
    const { at, number } = guess(key)
    checks.push({ key, at })
    const sum = sumOf(number, ofKey)
    if (isRefused(sum)) refused ??= sum
    else sums.push(opOfSum(ofKey[0], sum))
  }
  if (refused === undefined) {
    const ops = write.ops.length === 0 ? sums : sums.concat(write.ops)
    return { serial, idempotencyKey, checks, ranges, ops, phase }
  }
  const key = markerKey(refused.reason, numbers.flat().indexOf(refused.addition))
  const at = timestamp(1)
  if (ranges.length === 0)
    return { serial, idempotencyKey, checks: [...checks, { key, at }], ranges, ops: noOps, phase }
  const marker = { from: key, to: keySuccessor(key), at, count: 1 }
  return { serial, idempotencyKey, checks, ranges: [...ranges, marker], ops: noOps, phase }
}

const markerKey = (reason: Marker['reason'], position: number): Uint8Array =>
  new ByteWriter(8).u8(markerPrefix[0]).u8(markerPrefix[1]).u8(refusalReasons.indexOf(reason)).varint(position).finish()

/** Undefined unless the condition at this position is a marker. */
export function markerAt({ checks, ranges }: Write, check: number): Marker | undefined {
  const key = checks[check]?.key ?? ranges[check - checks.length]?.from
  if (key?.[0] !== markerPrefix[0] || key[1] !== markerPrefix[1]) return undefined
  const reader = new ByteReader(key, markerPrefix.length)
  const reason = refusalReasons[reader.u8()]
  return reason && { reason, position: reader.varint() }
}

/**
 * What a conflict of the plain write means for the write that the client has sent.
 * @param marker Undefined also if only the outcome is known, from the session. A refused write is
 *   then repeated to learn the reason.
 */
export function meaningOf(
  { checks, ranges }: Pick<Write, 'checks' | 'ranges'>,
  additions: readonly Addition[],
  conflict: Extract<Outcome, { type: 'conflict' }>,
  marker: Marker | undefined,
): Outcome | AdditionOutcome {
  if (conflict.check < checks.length) return conflict
  const numbers = byKey(additions)
  const range = conflict.check - checks.length - numbers.length
  if (range >= 0 && range < ranges.length) return { ...conflict, check: checks.length + range }
  const addition = marker && numbers.flat()[marker.position]
  if (marker === undefined || addition === undefined) return { type: 'outdated' }
  return { type: 'refusedAddition', addition, reason: marker.reason }
}
