/**
 * The keys of the rows in which a host stores its users' idempotency keys. Their values are in
 * `hosting/sync/server/call-results.ts`.
 *
 *   60 000d 01 | who.id | 00 | key        of a `db.call`
 *   60 000d 01 | who.id | 00 | key | ff   of a write. No text has that byte.
 *
 * The two are apart, because a request's id may serve as the key of both.
 */
import { concatBytes } from '../../base/bytes.ts'
import { decodeText, encodeText } from '../../base/text.ts'
import { guestResultRows } from './result-rows.ts'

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

export function guestKeyIn(row: Uint8Array): GuestKey {
  const of = row.at(-1) === writeMark ? 'write' : 'call'
  const text = decodeText(row.subarray(guestResultRows.from.length, of === 'write' ? -1 : undefined))!
  const end = text.indexOf('\0')
  return { idempotencyKey: text.slice(end + 1), user: text.slice(0, end), of }
}
