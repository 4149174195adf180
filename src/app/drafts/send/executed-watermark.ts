/**
 * Reads and writes the *watermark*, which makes a draft take effect once: the serial number of the
 * last draft of an outbox that was committed. It is data of the database, under the key 60 0001 and
 * the id of the outbox, so that a draft and its watermark are committed together.
 *
 * The same key followed by 00 and 01 has the first and the last serial of the latest transaction
 * with several drafts. These rows stay true when the watermark moves on. So do the *gaps*, the
 * skipped serials below it (`kv/rows/serial-gaps.ts`).
 *
 * The key followed by 03 has a Map from serials to `Commit.inserted`, of the latest transaction
 * whose mutators have inserted documents. A sender that has lost the answer needs it (D30). It also
 * needs the key followed by 04: the checksum of the results of the latest transaction that had
 * some (`run-results.ts`). Release 0.11 neither reads nor writes that row.
 */

import { type ByteRange, equalBytes, keySuccessor } from '../../../base/bytes.ts'
import { HarmonyError, isHarmonyError } from '../../../base/errors.ts'
import { hexEncode } from '../../../base/hex.ts'
import { systemRows } from '../../../engine/raft-group/system-rows.ts'
import { versionOf } from '../../../engine/raft-group/versioned.ts'
import type { CoreTransaction } from '../../../kv/database/transaction/transaction.ts'
import { encodeValue } from '../../../kv/encoding/value-encode.ts'
import { inState, readDefaults } from '../../../kv/options/options.ts'
import { EntryReader, type PackedEntries } from '../../../kv/ports/entries.ts'
import type { Backend, CoreReadOptions, CoreSnapshot } from '../../../kv/ports/ports.ts'
import { nextRow, onlyOf } from '../../../kv/rows/own-row.ts'
import { afterDrafts, decodeGaps, gapsSuffix, type Watermark } from '../../../kv/rows/serial-gaps.ts'
import type { Inserted } from '../lifecycle/predictions.ts'

const prefix = systemRows.draftWatermarks.from
const locally: CoreReadOptions = { ...readDefaults, consistency: 'local' }

/** The id of the outbox, in hexadecimal digits, if the key is that of a watermark. */
export const outboxOf = (key: Uint8Array): string | undefined =>
  prefix.every((byte, i) => key[i] === byte) ? hexEncode(key, prefix.length) : undefined

/** The watch of a screen has the watermark of its outbox as its first range. */
export function splitWatermark(all: readonly ByteRange[]): { key?: Uint8Array; ranges: readonly ByteRange[] } {
  const key = all[0]?.from
  return key !== undefined && outboxOf(key) !== undefined ? { key, ranges: all.slice(1) } : { ranges: all }
}

/** The watermark's value as the client of a host gets it: one row that includes the gaps. */
export const hostedWatermark = ({ serial, gaps }: Watermark): Uint8Array =>
  encodeValue(gaps?.length ? [serial, gaps] : serial)

export class ExecutedWatermark {
  private readonly core: Pick<Backend, 'getMany'>
  /** The watermark's key, which each transaction of drafts writes. */
  readonly key: Uint8Array
  private readonly batchKeys: readonly [Uint8Array, Uint8Array]
  private readonly gapsKey: Uint8Array
  private readonly insertedKey: Uint8Array
  private readonly checksumKey: Uint8Array
  /** The rows that `nextWatermark` takes. */
  private readonly keys: readonly Uint8Array[]
  /** The highest watermark that a read of the newest state has found. Undefined before any read. */
  reached: Watermark | undefined

  constructor(core: Pick<Backend, 'getMany' | 'isPeer'>, outbox: Uint8Array) {
    this.core = core
    this.key = Uint8Array.from([...prefix, ...outbox])
    this.batchKeys = [Uint8Array.of(...this.key, 0), Uint8Array.of(...this.key, 1)]
    this.gapsKey = Uint8Array.of(...this.key, gapsSuffix)
    this.insertedKey = Uint8Array.of(...this.key, 3)
    this.checksumKey = Uint8Array.of(...this.key, 4)
    this.keys = core.isPeer ? [this.key, this.gapsKey] : [this.key]
  }

  /**
   * Reads the watermark, as the first read of a transaction. No draft that `found` has passed may
   * run in it.
   * @param isLocal The transaction takes this peer's state, which may be behind.
   */
  async readIn(tx: CoreTransaction, isLocal: boolean) {
    const keys = [this.key, this.gapsKey, ...this.batchKeys]
    const rows = new EntryReader(await tx.entriesOf(keys, isLocal ? locally : readDefaults, undefined))
    const [found, from, to] = [nextWatermark(rows, true), nextSerial(rows), nextSerial(rows)]
    this.saw(found)
    // A gap begins behind the last draft that was committed before the serials jumped (D15).
    const ends = [found.serial, ...decodeGaps(found.gaps).map(([first]) => first - 1)]
    return { found, isCommitted: (serial: number) => ends.includes(serial) || (from <= serial && serial <= to) }
  }

  /** Reads what the latest commits have recorded for a sender that has lost their answer. */
  async recordsIn(tx: CoreTransaction): Promise<{ inserted: Map<number, Inserted>; checksum: unknown }> {
    const rows = new EntryReader(await tx.entriesOf([this.insertedKey, this.checksumKey], readDefaults, undefined))
    const [inserted, checksum] = [nextRow(rows).value, nextRow(rows).value]
    return { inserted: inserted instanceof Map ? inserted : new Map(), checksum }
  }

  /** Records that the transaction commits all drafts from `first` to `last`. */
  pass(
    tx: CoreTransaction,
    found: Watermark,
    first: number,
    last: number,
    inserted?: ReadonlyMap<number, Inserted>,
  ): void {
    const put = (key: Uint8Array, value: unknown) => tx.change({ type: 'put', key, value: encodeValue(value) })
    const { serial, gaps } = afterDrafts(found, first, last)
    // Written even if unchanged, because screens watch only this row.
    put(this.key, serial)
    if (!equalBytes(gaps, found.gaps ?? new Uint8Array())) put(this.gapsKey, gaps)
    if (inserted?.size) put(this.insertedKey, inserted)
    if (first === last) return
    put(this.batchKeys[0], first)
    put(this.batchKeys[1], last)
  }

  /** Records the checksum of the transaction's results, unless that would make it too large. */
  putChecksum(tx: CoreTransaction, checksum: number): void {
    try {
      tx.change({ type: 'put', key: this.checksumKey, value: encodeValue(checksum) })
    } catch (error) {
      if (!isHarmonyError(error, 'TOO_LARGE')) throw error
    }
  }

  /** Reads the newest state, and returns `reached`. */
  async read(timeoutMs = readDefaults.timeoutMs): Promise<Watermark> {
    return this.saw(watermarkIn(await this.core.getMany(this.keys, { ...readDefaults, timeoutMs })))
  }

  private saw(found: Watermark): Watermark {
    if (this.reached === undefined || found.serial >= this.reached.serial) this.reached = found
    return this.reached
  }

  get range(): ByteRange {
    return { from: this.key, to: keySuccessor(this.key) }
  }

  /** Says which drafts are part of a state. */
  async lastIn(core: Pick<Backend, 'getMany'>, state: CoreSnapshot): Promise<Watermark> {
    return watermarkIn(await core.getMany(this.keys, inState(locally, state.name)))
  }

  /** Waits until this peer has the drafts that others have committed. Never rejects. */
  async catchUp(timeoutMs?: number): Promise<void> {
    try {
      await this.read(timeoutMs)
    } catch {
      // The drafts are committed all the same.
    }
  }

  /** The last draft that this peer has applied or the room has committed, or serial 0. */
  async last(where: 'here' | 'room'): Promise<Watermark & { readonly version: string | undefined }> {
    const entries = await this.core.getMany(this.keys, where === 'here' ? locally : readDefaults)
    const found = onlyOf(entries)
    return { ...watermarkIn(entries), version: found && versionOf(found.timestamp()) }
  }

  /** The version of the last draft, once its transaction has been committed. */
  async version(): Promise<string> {
    const found = onlyOf(await this.core.getMany([this.key], locally))
    if (found === undefined) throw new HarmonyError('SNAPSHOT_TOO_OLD', 'this peer has other data now')
    return versionOf(found.timestamp())
  }
}

const watermarkIn = (entries: PackedEntries): Watermark => nextWatermark(new EntryReader(entries), entries.count > 1)

function nextWatermark(rows: EntryReader, hasGapsRow: boolean): Watermark {
  const { value } = nextRow(rows)
  const [serial, gaps] = hasGapsRow ? [value, nextRow(rows).value] : [value].flat()
  return { serial: typeof serial === 'number' ? serial : 0, gaps: gaps instanceof Uint8Array ? gaps : undefined }
}

/** @throws CORRUPT, VERSION_MISMATCH */
function nextSerial(rows: EntryReader): number {
  const { value } = nextRow(rows)
  return typeof value === 'number' ? value : 0
}
