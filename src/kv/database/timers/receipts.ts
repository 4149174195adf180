/**
 * A receipt records that a timer has finished, or that a host has run a guest's draft. A merge of
 * two histories uses them to avoid running a timer twice. Receipts form a hash table of fixed size
 * in which the newer entry wins. So writing one needs no read, and none is ever cleaned up.
 *
 *   60 000b 02 | u16 slot   a `Receipt`, as an encoded value
 *
 * TIME7  A draft or a job that runs in two histories gives equal timers the same key in both.
 */
import { sha256 } from '@noble/hashes/sha2.js'
import { concatBytes } from '../../../base/bytes.ts'
import { hexEncode } from '../../../base/hex.ts'
import { encodeText } from '../../../base/text.ts'
import { encodeValue } from '../../encoding/value-encode.ts'
import type { CoreOp } from '../../ports/ports.ts'
import { receiptRows } from '../../rows/timer-rows.ts'

export interface Receipt {
  /** Identifies what has run. For a timer, it is `TimerRow.key`. */
  readonly key: string
  readonly atMs: number
  /** The id of the timer, if that is not its key. */
  readonly id?: string
}

export const digestOf = (text: string): Uint8Array => sha256(encodeText(text)).slice(0, 16)

/** The key of the row for this receipt, which is one of 4,096 slots. */
export function receiptRow(key: string): Uint8Array {
  const [high, low] = digestOf(key)
  return Uint8Array.of(...receiptRows.from!, high! & 0x0f, low!)
}

export const receiptOf = ({ id, key }: { readonly id: string; readonly key: string }, atMs: number): CoreOp => ({
  type: 'put',
  key: receiptRow(key),
  value: encodeValue({ key, atMs, ...(id !== key && { id }) } satisfies Receipt),
})

/**
 * Returns `TransactionDefaults.timerKey` for one run. It derives each key from the origin and the
 * timer's content, so another run of the same origin gets the same keys (TIME7).
 * @param origin Identifies the draft or the job.
 */
export function timerKeys(origin: string): (timer: Uint8Array) => string {
  const counts = new Map<string, number>()
  return timer => {
    const digest = hexEncode(sha256(concatBytes(digestOf(origin), timer)))
    const count = counts.get(digest) ?? 0
    counts.set(digest, count + 1)
    return hexEncode(digestOf(`${digest} ${count}`))
  }
}
