/**
 * Stores the results of calls to the app's server functions (USER5). A result is stored in the
 * commit of its call, so a repeated call gets it from any host. Below, `visitor` is the id of a
 * device, and `run` that of one of its tabs or outboxes (queues of offline writes).
 *
 *   60 000d 00 | visitor | run       the last call of a tab or an outbox that returned something
 *   60 000d 01 | who.id | 00 | key   a call with an idempotency key. The version of the row is
 *                                    that of the call.
 *
 * The values are encoded like those of users. A row goes with its tab, or after 30 days
 * (`old-rows.ts`).
 *
 * Results count towards the size of the room. In a full room, a call with an idempotency key
 * therefore fails with `QUOTA`, unless it deletes data. A repeated call must have the same
 * argument, in which up to 64 KiB the order of fields does not matter.
 */

import { sha256 } from '@noble/hashes/sha2.js'
import { ByteWriter } from '../../../base/byte-codec.ts'
import { concatBytes, equalBytes, startsWith } from '../../../base/bytes.ts'
import { HarmonyError } from '../../../base/errors.ts'
import { encodeText } from '../../../base/text.ts'
import { rangeOf, systemRows } from '../../../engine/raft-group/system-rows.ts'
import type { CoreTransaction } from '../../../kv/database/transaction/transaction.ts'
import { decodeValue } from '../../../kv/encoding/value-decode.ts'
import { encodeValue } from '../../../kv/encoding/value-encode.ts'
import { readDefaults } from '../../../kv/options/options.ts'
import { EntryReader } from '../../../kv/ports/entries.ts'
import { nextRow } from '../../../kv/rows/own-row.ts'
import { ForGuest } from '../protocol/errors.ts'
import type { CallRequest } from '../protocol/requests.ts'

export const resultRows = rangeOf(systemRows.callResults)
const prefix = resultRows.from

export const tabResultRow = (visitor: string, run: string): Uint8Array =>
  concatBytes(prefix, Uint8Array.of(0), encodeText(visitor + run))
const keyResults = concatBytes(prefix, Uint8Array.of(1))
export const isKeyResult = (key: Uint8Array): boolean => startsWith(key, keyResults)
export const keyResultRow = (id: string, key: string): Uint8Array =>
  concatBytes(keyResults, encodeText(id), Uint8Array.of(0), encodeText(key))

export interface StoredResult {
  /** Days since 1970. */
  readonly day: number
  /** Tells this call from another one under the same row. */
  readonly call: Uint8Array
  /** Encoded as a value. Empty: the call has returned nothing. */
  readonly result: Uint8Array
}

export interface Outcome {
  readonly version: number
  readonly result?: Uint8Array | undefined
}

const digestBytes = 16
/** Larger arguments are compared byte by byte, because their objects would take much memory. */
const sortedBytesMax = 64 * 1024

/** A sender of JSON may repeat a request with its fields in another order. */
function comparable(args: Uint8Array): Uint8Array {
  const decoded = args.length > 0 && args.length <= sortedBytesMax ? decodeValue(args) : undefined
  return decoded?.ok ? encodeValue(withSortedFields(decoded.value)) : args
}

function withSortedFields(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(withSortedFields)
  if (typeof value !== 'object' || value === null || Object.getPrototypeOf(value) !== Object.prototype) return value
  const fields = Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1))
  return Object.fromEntries(fields.map(([name, field]) => [name, withSortedFields(field)]))
}

/** The row of one call. */
export class CallResult {
  private readonly row: Uint8Array
  /** Computed on demand, because most drafts neither read nor store a row. */
  private readonly digest: () => Uint8Array
  private readonly hasKey: boolean

  constructor({ name, args, run, serial, direct }: CallRequest, user: string, visitor: string) {
    const key = direct?.idempotencyKey
    this.hasKey = key !== undefined
    this.row = key === undefined ? tabResultRow(visitor, run) : keyResultRow(user, key)
    this.digest = () => {
      const writer = new ByteWriter(256).text(user).text(name)
      return sha256((this.hasKey ? writer.bytes(comparable(args)) : writer.varint(serial)).peek()).slice(0, digestBytes)
    }
  }

  /**
   * Undefined if this is no repetition.
   * @param doneAt The version of the call, if the watermark of its tab (the serial number of the
   * tab's last committed write) says that it has taken effect.
   * @throws ForGuest with VALIDATION
   */
  async earlier(tx: CoreTransaction, doneAt: number | undefined): Promise<Outcome | undefined> {
    if (!this.hasKey && doneAt === undefined) return undefined
    const { at, value } = nextRow(new EntryReader(await tx.entriesOf([this.row], readDefaults, undefined)))
    const stored = value as StoredResult | undefined
    if (stored !== undefined && equalBytes(stored.call, this.digest())) return { version: at, result: stored.result }
    if (doneAt !== undefined) return { version: doneAt }
    if (stored === undefined) return undefined
    const message =
      'this idempotency key was used for another function, or other arguments: the first call has taken effect, and this one has not'
    throw new ForGuest(new HarmonyError('VALIDATION', message))
  }

  /** A row with a key counts among the bytes that its guest writes, because nothing replaces it. */
  bytesOf(result: Uint8Array): number {
    return this.hasKey ? this.row.length + result.length : 0
  }

  /** @param hasWatermark The tab's watermark changes in the same commit. */
  store(tx: CoreTransaction, result: Uint8Array, day: number, hasWatermark: boolean): void {
    if (!this.hasKey && !(hasWatermark && result.length > 0)) return
    tx.change({
      type: 'put',
      key: this.row,
      value: encodeValue({ day, call: this.digest(), result } satisfies StoredResult),
    })
  }
}
