/**
 * The lines of a text backup that hold idempotency keys. Their values are those of the rows
 * (`kv/rows/result-rows.ts`), and are not meant to be edited.
 *
 *   {"idempotencyKey":…,"value":…}                         a write of a peer
 *   {"idempotencyKey":…,"user":…,"of":"write","value":…}   a write of a guest or a member
 *   {"idempotencyKey":…,"user":…,"of":"call","value":…}    such a user's `db.call`
 */
import { HarmonyError, unwrap } from '../../base/errors.ts'
import { jsonOf, valueFromJson } from '../../kv/database/text/tagged-json.ts'
import { decodeValue } from '../../kv/encoding/value-decode.ts'
import { encodeValue } from '../../kv/encoding/value-encode.ts'
import { idempotencyKeyOf } from '../../kv/options/options.ts'
import type { EntryReader } from '../../kv/ports/entries.ts'
import { guestKeyIn, guestResultRow } from '../../kv/rows/guest-result-rows.ts'
import { decodeRecord, idempotencyKeyIn, isResultRow, resultRow, withCallVersion } from '../../kv/rows/result-rows.ts'

export interface KeyLine {
  readonly idempotencyKey: string
  readonly user?: unknown
  readonly of?: unknown
  readonly value: unknown
}

export function keyLineOf(row: EntryReader): KeyLine {
  const key = row.key()
  const stored = withCallVersion(key, row.bytes.subarray(row.valueFrom, row.valueTo), row.timestamp())
  const named = isResultRow(key) ? { idempotencyKey: idempotencyKeyIn(key) } : guestKeyIn(key)
  return { ...named, value: jsonOf(unwrap(decodeValue(stored))) }
}

/** @throws CORRUPT, VALIDATION, INVALID_VALUE */
export function rowOfKeyLine(line: KeyLine): {
  readonly type: 'put'
  readonly key: Uint8Array
  readonly value: Uint8Array
} {
  const { user, of } = line
  const idempotencyKey = idempotencyKeyOf(line)!
  const given = unwrap(valueFromJson(line.value))
  const value = encodeValue(given)
  if (user === undefined) {
    decodeRecord(value)
    return { type: 'put', key: resultRow(idempotencyKey), value }
  }
  const { day, call, result } = (given ?? {}) as Record<string, unknown>
  const isSound = typeof day === 'number' && call instanceof Uint8Array && result instanceof Uint8Array
  if (!isSound || typeof user !== 'string' || (of !== 'write' && of !== 'call'))
    throw new HarmonyError('CORRUPT', "the record of a user's idempotency key is damaged")
  return { type: 'put', key: guestResultRow({ idempotencyKey, user, of }), value }
}
