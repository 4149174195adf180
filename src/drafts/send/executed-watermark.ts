/**
 * The watermark that makes a draft take effect once: the serial number of the last draft of an
 * outbox that was committed. It is data of the database, under the key 60 0001 and the id of the
 * outbox, so that a draft and its watermark are committed together.
 *
 * The same key followed by 00 and 01 has the first and the last serial of the latest transaction
 * with several drafts. Releases up to 0.3 ignore these rows, which stay true when the watermark
 * moves on.
 */

import { type ByteRange, keySuccessor } from '../../base/bytes.ts'
import { HarmonyError } from '../../base/errors.ts'
import { hexEncode } from '../../base/hex.ts'
import { importRow, isReplacingAt, underReplacement } from '../../core/backup-rows.ts'
import { encodeValue } from '../../core/encoding/value-encode.ts'
import { EntryReader, type PackedEntries } from '../../core/entries.ts'
import { inState, readDefaults } from '../../core/options.ts'
import { nextRow, onlyOf } from '../../core/own-row.ts'
import type { Backend, CoreReadOptions, CoreSnapshot } from '../../core/ports.ts'
import type { CoreTransaction } from '../../database/transaction/transaction.ts'
import { versionOf } from '../../shard/versioned.ts'

const prefix = [0x60, 0, 1]
const locally: CoreReadOptions = { ...readDefaults, consistency: 'local' }

/** The id of the outbox, in hexadecimal digits, if the key is that of a watermark. */
export const outboxOf = (key: Uint8Array): string | undefined =>
  prefix.every((byte, i) => key[i] === byte) ? hexEncode(key, prefix.length) : undefined

/** The watch of a screen has the watermark of its outbox as its first range. */
export function splitWatermark(all: readonly ByteRange[]): { key?: Uint8Array; ranges: readonly ByteRange[] } {
  const key = all[0]?.from
  return key !== undefined && outboxOf(key) !== undefined ? { key, ranges: all.slice(1) } : { ranges: all }
}

export class ExecutedWatermark {
  private readonly core: Pick<Backend, 'getMany'>
  private readonly key: Uint8Array
  private readonly batchKeys: readonly [Uint8Array, Uint8Array]
  /** The greatest serial that a read of the newest state has found. Undefined: none was made. */
  reached: number | undefined

  constructor(core: Pick<Backend, 'getMany'>, outbox: Uint8Array) {
    this.core = core
    this.key = Uint8Array.from([...prefix, ...outbox])
    this.batchKeys = [Uint8Array.of(...this.key, 0), Uint8Array.of(...this.key, 1)]
  }

  /**
   * The first read of a transaction. No draft up to `last` may run in it.
   * @param isLocal The transaction takes this peer's state, which may be behind.
   */
  async readIn(tx: CoreTransaction, isLocal: boolean) {
    const keys = [this.key, ...this.batchKeys, importRow]
    const rows = new EntryReader(await tx.entriesOf(keys, isLocal ? locally : readDefaults, undefined))
    const [last, from, to] = [nextSerial(rows), nextSerial(rows), nextSerial(rows)]
    // On a part of the data, a draft might be refused, or its effect deleted.
    if (rows.next() && isReplacingAt(rows)) throw underReplacement()
    this.saw(last)
    return { last, isCommitted: (serial: number) => serial === last || (from <= serial && serial <= to) }
  }

  /** Records that the transaction commits all drafts from `first` to `last`. */
  pass(tx: CoreTransaction, first: number, last: number): void {
    const put = (key: Uint8Array, serial: number) => tx.change({ type: 'put', key, value: encodeValue(serial) })
    put(this.key, last)
    if (first === last) return
    put(this.batchKeys[0], first)
    put(this.batchKeys[1], last)
  }

  /** Reads the newest state, and returns `reached`. */
  async read(timeoutMs = readDefaults.timeoutMs): Promise<number> {
    return this.saw(watermarkIn(await this.core.getMany([this.key], { ...readDefaults, timeoutMs })))
  }

  private saw(serial: number): number {
    this.reached = Math.max(this.reached ?? 0, serial)
    return this.reached
  }

  get range(): ByteRange {
    return { from: this.key, to: keySuccessor(this.key) }
  }

  /** The serial of the last draft that is part of a state; 0 if none is. */
  async lastIn(core: Pick<Backend, 'getMany'>, state: CoreSnapshot): Promise<number> {
    return watermarkIn(await core.getMany([this.key], inState(locally, state.name)))
  }

  /** Waits until this peer has the drafts that others have committed. Never rejects. */
  async catchUp(timeoutMs?: number): Promise<void> {
    try {
      await this.read(timeoutMs)
    } catch {
      // The drafts are committed all the same.
    }
  }

  /** The last draft that this peer has applied, or serial 0. */
  async last(): Promise<{ readonly serial: number; readonly version: string | undefined }> {
    const entries = await this.core.getMany([this.key], locally)
    const found = onlyOf(entries)
    return { serial: watermarkIn(entries), version: found && versionOf(found.timestamp()) }
  }

  /** The version of the last draft, once its transaction has been committed. */
  async version(): Promise<string> {
    const found = onlyOf(await this.core.getMany([this.key], locally))
    if (found === undefined) throw new HarmonyError('SNAPSHOT_TOO_OLD', 'this peer has other data now')
    return versionOf(found.timestamp())
  }
}

const watermarkIn = (entries: PackedEntries): number => nextSerial(new EntryReader(entries))

/** @throws CORRUPT, VERSION_MISMATCH */
function nextSerial(rows: EntryReader): number {
  const { value } = nextRow(rows)
  return typeof value === 'number' ? value : 0
}
