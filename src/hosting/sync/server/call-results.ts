/**
 * Stores the results of calls to the app's server functions (USER5), and of users' writes with an
 * idempotency key (ONCE1). A result is stored in the commit of its call, so a repeated call gets it
 * from any host. Below, `visitor` is the id of a device, and `run` that of one of its tabs or
 * outboxes (queues of offline writes).
 *
 *   60 000d 00 | visitor | run       the last call of a tab or an outbox that returned something
 *   60 000d 01 | who.id | …          a call or a write with an idempotency key
 *                                    (`kv/rows/guest-result-rows.ts`). Each user has their own.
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
import { concatBytes, equalBytes } from '../../../base/bytes.ts'
import { HarmonyError } from '../../../base/errors.ts'
import { encodeText } from '../../../base/text.ts'
import { rangeOf, systemRows } from '../../../engine/raft-group/system-rows.ts'
import type { CoreTransaction } from '../../../kv/database/transaction/transaction.ts'
import { decodeValue } from '../../../kv/encoding/value-decode.ts'
import { encodeValue } from '../../../kv/encoding/value-encode.ts'
import { resultBytesMax } from '../../../kv/options/limits.ts'
import { idempotencyKeyLengthMax, readDefaults } from '../../../kv/options/options.ts'
import { EntryReader } from '../../../kv/ports/entries.ts'
import type { HostedCall } from '../../../kv/ports/ports.ts'
import { guestResultRow } from '../../../kv/rows/guest-result-rows.ts'
import { nextRow } from '../../../kv/rows/own-row.ts'
import { ForGuest } from '../protocol/errors.ts'
import type { CallRequest, OwnKeys } from '../protocol/requests.ts'
import { besideResult, usedKeyRow } from './guest-rows.ts'

export const resultRows = rangeOf(systemRows.callResults)
const prefix = resultRows.from

export const tabResultRow = (visitor: string, run: string): Uint8Array =>
  concatBytes(prefix, Uint8Array.of(0), encodeText(visitor + run))

export interface StoredResult {
  /** Days since 1970. */
  readonly day: number
  /** Tells this call from another one under the same row. For a write: the client's record. */
  readonly call: Uint8Array
  /** Encoded as a value. Empty: the call has returned nothing. */
  readonly result: Uint8Array
  /** The version of the call, if the row has another. */
  readonly at?: number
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
    this.row =
      key === undefined ? tabResultRow(visitor, run) : guestResultRow({ idempotencyKey: key, user, of: 'call' })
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

const nothing = new Uint8Array()

/** The row of one write with an idempotency key. */
export class WriteResult {
  readonly row: Uint8Array
  readonly usedRow: Uint8Array
  private readonly record: Uint8Array

  constructor(user: string, idempotencyKey: string, record: Uint8Array = nothing) {
    this.row = guestResultRow({ idempotencyKey, user, of: 'write' })
    this.usedRow = usedKeyRow(user, idempotencyKey)
    this.record = record
  }

  /** Undefined for a client of 0.11, and for a key that a client has drawn for itself. */
  static callIn({ call, result, at }: StoredResult): HostedCall | undefined {
    return call.length === 0 ? undefined : { record: call, at, result: result.length === 0 ? undefined : result }
  }

  /** @param result What the host has to add to the record: see `HostedCall.result`. */
  bytesOf(result: Uint8Array): number {
    return this.row.length + this.record.length + this.kept(result).length
  }

  store(tx: CoreTransaction, result: Uint8Array, day: number): void {
    const value = encodeValue({ day, call: this.record, result: this.kept(result) } satisfies StoredResult)
    tx.change({ type: 'put', key: this.row, value })
    tx.change({ type: 'put', key: this.usedRow, value: encodeValue(besideResult(day)) })
  }

  private kept(result: Uint8Array): Uint8Array {
    return this.record.length > 0 && result.length <= resultBytesMax ? result : nothing
  }
}

const ownKeysMax = 1000

const isOwnKey = (pair: unknown): boolean =>
  Array.isArray(pair) &&
  typeof pair[0] === 'string' &&
  pair[0].length > 0 &&
  pair[0].length <= idempotencyKeyLengthMax &&
  pair[1] instanceof Uint8Array

/** Stores the keys that a member's merge brings, unless its user has them. @throws ForGuest */
export async function storeOwnKeys(tx: CoreTransaction, list: Uint8Array, user: string, day: number): Promise<void> {
  const decoded = decodeValue(list)
  const pairs = decoded.ok ? decoded.value : undefined
  if (!Array.isArray(pairs) || pairs.length > ownKeysMax || !Array.from(pairs).every(isOwnKey))
    throw new ForGuest(new HarmonyError('VALIDATION', `a merge brings a list of up to ${ownKeysMax} idempotency keys`))
  const results = (pairs as OwnKeys).map(([key, record]) => new WriteResult(user, key, record))
  const rows = new EntryReader(
    await tx.entriesOf(
      results.map(({ row }) => row),
      readDefaults,
      undefined,
    ),
  )
  for (const result of results) if (!(rows.next() && rows.present)) result.store(tx, nothing, day)
}
