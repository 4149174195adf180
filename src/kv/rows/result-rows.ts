/**
 * The rows that record the calls with an idempotency key (`database/keyed-call.ts`).
 *
 *   60 0007 00         the *undo mark*: the spans of versions whose calls imports have undone
 *                      (ONCE4), as a list of their bounds. The last ends at the row's own version.
 *   60 0007 01 | key   a `CallRecord`, encoded as a list in the order of its fields
 *
 * A host keeps the rows of its guests apart (`hosting/sync/server/call-results.ts`). Both kinds
 * have the version of their call. A row that is written again, as by an import, gets that into its
 * value.
 */

import { type ByteRange, startsWith } from '../../base/bytes.ts'
import { HarmonyError, unwrap } from '../../base/errors.ts'
import { decodeText, encodeTextInto, textBytes } from '../../base/text.ts'
import { rangeOf, systemRows } from '../../engine/raft-group/system-rows.ts'
import { headBytes, timestampOf } from '../../engine/raft-group/versioned.ts'
import type { View } from '../../engine/storage/engine.ts'
import { decodeValue } from '../encoding/value-decode.ts'
import { encodeValue } from '../encoding/value-encode.ts'
import type { CoreWrite } from '../ports/ports.ts'
import type { OwnRow } from './own-row.ts'

export interface CallRecord {
  /** Identifies the run that has committed. */
  readonly run: number
  /** A digest of the kind of call, and of the keys or ids that it has named. */
  readonly target: number
  /** Seconds since 1970, by the caller's clock. */
  readonly time: number
  /** `[result]`, encoded. Undefined if that is too large, cannot be encoded, or was swept. */
  readonly result?: Uint8Array | undefined
  /** For documents: their ids, unless the caller has chosen those. */
  readonly ids?: readonly unknown[] | undefined
  /** For documents: the version of their schema. */
  readonly schema?: number | undefined
  /** The version of the call, if the row has another. */
  readonly at?: number | undefined
}

export const keyedResultRows = rangeOf(systemRows.keyedResults)
export const guestResultRows = rangeOf(systemRows.guestResults)
export const keyedRanges: readonly ByteRange[] = [keyedResultRows, guestResultRows]
export const undoMarkRow = systemRows.undoMark.from

export function resultRow(key: string): Uint8Array {
  const { from } = keyedResultRows
  const row = new Uint8Array(from.length + textBytes(key))
  row.set(from)
  encodeTextInto(key, row, from.length)
  return row
}

export const idempotencyKeyIn = (row: Uint8Array): string => decodeText(row, keyedResultRows.from.length)!
export const isResultRow = (key: Uint8Array): boolean => startsWith(key, keyedResultRows.from)
export const isKeyedRow = (key: Uint8Array): boolean => isResultRow(key) || startsWith(key, guestResultRows.from)

/** Whether this is the write of a `KeyedCall`, which puts its row last. */
export const putsResult = ({ idempotencyKey, ops }: Pick<CoreWrite, 'idempotencyKey' | 'ops'>): boolean =>
  idempotencyKey !== undefined && ops.length > 0 && isResultRow(ops.at(-1)!.key)

export function encodeRecord({ run, target, time, result, ids, schema, at }: CallRecord): Uint8Array {
  const fields = [run, target, time, result, ids, schema, at]
  while (fields.at(-1) === undefined) fields.pop()
  return encodeValue(fields)
}

/** One generated id fits into this. */
export const idsBytesMin = 64

/** @param idsBytes The ids stay if they take no more. */
export function withoutResult({ run, target, time, ids, at }: CallRecord, idsBytes = idsBytesMin): CallRecord {
  return { run, target, time, ids: ids && encodeValue(ids).length <= idsBytes ? ids : undefined, at }
}

const isCount = (field: unknown): boolean => Number.isSafeInteger(field) && (field as number) >= 0

/** @throws CORRUPT, VERSION_MISMATCH */
export function decodeRecord(bytes: Uint8Array, from?: number, to?: number): CallRecord {
  const fields = unwrap(decodeValue(bytes, from, to))
  const [run, target, time, result, ids, schema, at] = Array.isArray(fields) ? fields : []
  const isSound =
    [run, target, time, schema ?? 0, at ?? 0].every(isCount) &&
    (result === undefined || result instanceof Uint8Array) &&
    (ids === undefined || Array.isArray(ids))
  if (!isSound) throw new HarmonyError('CORRUPT', 'the record of an idempotency key is damaged')
  return { run, target, time, result, ids, schema, at }
}

/**
 * The value with which a row moves to another version, so that a repetition still returns that of
 * its call. Rows of other kinds keep their value.
 * @throws CORRUPT, VERSION_MISMATCH
 */
export function withCallVersion(key: Uint8Array, value: Uint8Array, at: number): Uint8Array {
  if (!isKeyedRow(key)) return value
  if (!isResultRow(key)) return encodeValue({ at, ...(unwrap(decodeValue(value)) as object) })
  const record = decodeRecord(value)
  return record.at === undefined ? encodeRecord({ ...record, at }) : value
}

/**
 * The place of a call among those of its space: a later call has a greater one. A version from
 * another history may be ahead of this one, and then counts as that of the row.
 */
export const rankOf = ({ at }: Pick<CallRecord, 'at'>, rowAt: number): number => Math.min(at ?? rowAt, rowAt)

/** ONCE4. Whether an import has undone the call with this version, if the call has no row. */
export const isUndone = (at: number, mark: OwnRow): boolean =>
  at < mark.at && (mark.value as number[]).filter(bound => bound <= at).length % 2 === 1

/** Beyond 16 spans, the oldest become one. */
const undoBoundsMax = 31

/** The value of the next undo mark, whose last span begins at `from`. */
export function undoMarkAfter({ at, value }: OwnRow, from: number): Uint8Array {
  const bounds = at === 0 ? [] : [...(value as number[]), at].filter(bound => bound < from)
  // Otherwise `from` lies in a span, which goes on.
  if (bounds.length % 2 === 0) bounds.push(from)
  return encodeValue(bounds.toSpliced(1, Math.max(0, bounds.length - undoBoundsMax)))
}

export function undoMarkIn(view: View): OwnRow | undefined {
  const stored = view.get(undoMarkRow)
  return stored && { at: timestampOf(stored), value: unwrap(decodeValue(stored, headBytes)) }
}
