/**
 * The rows in which a host stores its users' idempotency keys, as far as other peers handle them.
 * `hosting/sync/server/call-results.ts` reads and writes them.
 *
 *   60 000d 01 | who.id | 00 | key        of a `db.call`
 *   60 000d 01 | who.id | 00 | key | ff   of a write. No text has that byte.
 *
 * The two are apart, because a request's id may serve as the key of both.
 */

import { type ByteRange, concatBytes } from '../../base/bytes.ts'
import { isHarmonyError, unwrap } from '../../base/errors.ts'
import { decodeText, encodeText } from '../../base/text.ts'
import { decodeValue } from '../encoding/value-decode.ts'
import { encodeValue } from '../encoding/value-encode.ts'
import type { EntryReader } from '../ports/entries.ts'
import { decodeRecord, encodeRecord, guestResultRows, rankOf, withoutResult } from './result-rows.ts'

export interface GuestKey {
  readonly idempotencyKey: string
  readonly user: string
  readonly of: 'call' | 'write'
}

const writeMark = 0xff

export const guestResultRow = ({ idempotencyKey, user, of }: GuestKey): Uint8Array =>
  concatBytes(
    guestResultRows.from,
    encodeText(`${user}\0${idempotencyKey}`),
    Uint8Array.from(of === 'write' ? [writeMark] : []),
  )

export function guestResultRowsOf(user: string): ByteRange {
  const bound = (end: string) => concatBytes(guestResultRows.from, encodeText(user + end))
  return { from: bound('\0'), to: bound('\x01') }
}

export const isOfWrite = (row: Uint8Array): boolean => row.at(-1) === writeMark

export function guestKeyIn(row: Uint8Array): GuestKey {
  const of = isOfWrite(row) ? 'write' : 'call'
  const text = decodeText(row.subarray(guestResultRows.from.length, of === 'write' ? -1 : undefined))!
  const end = text.indexOf('\0')
  return { idempotencyKey: text.slice(end + 1), user: text.slice(0, end), of }
}

/** The rank of a write's row, and its value after its result was swept (ONCE7). */
export function withoutGuestResult(row: EntryReader, idsBytes: number): { rank: number; value: Uint8Array } {
  const stored = unwrap(decodeValue(row.bytes, row.valueFrom, row.valueTo)) as { call: Uint8Array; at?: number }
  const call = shortened(stored.call, idsBytes)
  const value = encodeValue({ at: row.timestamp(), ...stored, call, result: new Uint8Array() })
  return { rank: rankOf(stored, row.timestamp()), value }
}

function shortened(record: Uint8Array, idsBytes: number): Uint8Array {
  try {
    return encodeRecord(withoutResult(decodeRecord(record), idsBytes))
  } catch (error) {
    // A guest may send anything as its record.
    if (isHarmonyError(error)) return new Uint8Array()
    throw error
  }
}
