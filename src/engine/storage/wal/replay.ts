/**
 * Recovery of the write-ahead log (`wal.ts`): reads its records, from the start or from the offset
 * in a checkpoint, and decides where the log ends.
 *
 * A crash may leave any part of what was not synced. The log then ends at the first invalid record,
 * and the rest is a torn tail that was never acknowledged, and may be cut. But a durable record
 * that was damaged later looks the same, and cutting there would lose acknowledged commits. So
 * replay looks for proof that the invalid record had been synced:
 * - a valid record further on whose durable LSN (the synced length of the log when that record was
 *   written) lies past the invalid one;
 * - the caller's `durableMark`, from the superblock, lies past it.
 * With proof the answer is CORRUPT, and nothing is changed. For example, with B invalid:
 *
 *   A | B | C (durable LSN: end of A)    B and C were unsynced together: the log ends after A
 *   A | B | C (durable LSN: end of B)    B had been synced: CORRUPT
 *
 * Steps: `head` checks the file's head; `records` visits records up to the first invalid one;
 * `tail` searches the rest for proof; `finished` has reported the result.
 *
 * The search goes byte by byte, so it trusts no length field. It computes the checksum only of
 * candidates that name their own offset and would be proof. Caveat: durable records that lie past
 * the mark and were the last ever written cannot be told from a torn tail. So the caller is told of
 * every cut.
 */
import { firstNonZero } from '../../../base/bytes.ts'
import type { Cipher } from '../../../base/encryption.ts'
import { HarmonyError } from '../../../base/errors.ts'
import { type Lsn, lsn } from '../../../base/ids.ts'
import { giveBackMemory, takeMemory } from '../../../base/spare-memory.ts'
import { damagedStorage } from '../../../base/storage-errors.ts'
import type { Completion, LogFile, Result } from '../../../platform.ts'
import {
  checkHead,
  checksumHolds,
  claimedDurable,
  claimedLength,
  claimsPlace,
  decodeRecord,
  headBytes,
  type Position,
  recordHeaderBytes,
  type WalRecord,
} from './record.ts'

/** The most that is in memory at once, except for one longer record. */
const windowBytes = 256 * 1024

export interface ReplayOptions {
  /** Offset of the first record that counts; 0: the log is read from its head. */
  readonly from: Lsn
  readonly durableMark: Lsn
  /** Set in an encrypted store. */
  readonly cipher?: Cipher | undefined
  /** An entry's data are a view, valid only during the visit. */
  readonly visit: (record: WalRecord, position: Position) => void
}

export interface Replayed {
  /** The offset after the last valid record; 0 for a log that was never begun. */
  readonly end: Lsn
  /** The length of the torn tail: from `end` through the last nonzero byte. */
  readonly cutBytes: number
  /** Everything before this offset is proven to be on the medium; at most `end`. */
  readonly durable: Lsn
}

/** Changes nothing. If it completes with an error, discard what was visited. */
export function replayLog(log: LogFile, options: ReplayOptions, done: Completion<Replayed>): void {
  const { from } = options
  const { start, end } = log
  if (from >= start && from <= end) return new Replay(log, options, done).run()
  const message = `the write-ahead log has bytes ${start} to ${end}, but is needed from byte ${from} on: part of it was lost`
  done({ ok: false, error: damagedStorage(message) })
}

interface Window {
  readonly from: number
  readonly bytes: Uint8Array
}

class Replay {
  private readonly log: LogFile
  private readonly options: ReplayOptions
  private readonly done: Completion<Replayed>
  private step: 'head' | 'records' | 'tail' | 'finished' = 'head'
  private window: Window = { from: 0, bytes: new Uint8Array(0) }
  /** A buffer that the log file may read each window into, to save allocations. */
  private memory = this.window.bytes
  private waiting = false
  private running = false
  /** Offset of the next record, or of the invalid one in step `tail`. */
  private at: number
  /** Next byte to examine in step `tail`. */
  private searchAt = 0
  private nonZeroEnd = 0
  private durable: number

  constructor(log: LogFile, options: ReplayOptions, done: Completion<Replayed>) {
    this.log = log
    this.options = options
    this.done = done
    this.at = options.from
    this.durable = Math.max(options.from, options.durableMark)
    if (options.from > 0) this.step = 'records'
  }

  /** A loop, not recursion: where reads complete at once, a long log would exhaust the stack. */
  run(): void {
    if (this.running) return
    this.running = true
    while (!this.waiting && this.step !== 'finished') this.advance()
    this.running = false
  }

  private advance(): void {
    switch (this.step) {
      case 'head':
        return this.head()
      case 'records':
        return this.records()
      case 'tail':
        return this.tail()
      case 'finished':
        return
    }
  }

  /**
   * True if bytes[at, at + length) are in the window; otherwise reads them, and more if there is
   * room.
   */
  private have(at: number, length: number): boolean {
    const { from, bytes } = this.window
    if (at >= from && at + length <= from + bytes.length) return true
    this.waiting = true
    const wanted = Math.min(this.log.end - at, Math.max(length, windowBytes))
    if (wanted > this.memory.length) {
      giveBackMemory(this.memory)
      this.memory = takeMemory(wanted)
    }
    const take: Completion<Uint8Array> = result => {
      this.waiting = false
      if (result.ok) this.window = { from: at, bytes: result.value }
      else this.fail(result.error)
      this.run()
    }
    this.log.read(at, wanted, take, this.memory)
    return false
  }

  private head(): void {
    const length = Math.min(headBytes, this.log.end)
    if (length === 0) return this.search()
    if (!this.have(0, length)) return
    const head = this.window.bytes.subarray(0, length)
    switch (checkHead(head)) {
      case 'valid':
        this.at = headBytes
        this.step = 'records'
        return
      case 'newer':
        return this.fail(
          new HarmonyError(
            'VERSION_MISMATCH',
            'the write-ahead log was written by a newer version of HarmonyDB: upgrade this one',
          ),
        )
      case 'damaged':
        return this.fail(damagedStorage('the head of the write-ahead log is damaged'))
      case 'foreign':
        if (head.every(byte => byte === 0)) return this.search()
        return this.fail(damagedStorage('this file is not a write-ahead log, or its head was overwritten'))
    }
  }

  private records(): void {
    for (;;) {
      const left = this.log.end - this.at
      if (left < recordHeaderBytes) return this.search()
      if (!this.have(this.at, recordHeaderBytes)) return
      const length = claimedLength(this.window.bytes, this.at - this.window.from)
      if (length === 0 || length > left) return this.search()
      if (!claimsPlace(this.window.bytes, this.at - this.window.from, this.at)) return this.search()
      if (!this.have(this.at, length)) return
      const offset = this.at - this.window.from
      if (!checksumHolds(this.window.bytes, offset, length)) return this.search()
      const record = decodeRecord(this.window.bytes, offset, length, true, this.options.cipher)
      if (record === undefined) {
        const message = `the record at byte ${this.at} of the write-ahead log is intact but unknown: another version or program wrote it`
        return this.fail(new HarmonyError('CORRUPT', message))
      }
      this.options.visit(record, { lsn: lsn(this.at), bytes: length })
      const durable = claimedDurable(this.window.bytes, offset)
      if (durable > this.durable) this.durable = durable
      this.at += length
    }
  }

  /**
   * No valid record starts at `at`. Starts the search for proof that one had been durable there.
   */
  private search(): void {
    if (this.options.durableMark > this.at) {
      return this.damaged(`everything before byte ${this.options.durableMark} had been durable`)
    }
    this.step = 'tail'
    this.searchAt = this.at
    this.nonZeroEnd = this.at
  }

  private tail(): void {
    const { end } = this.log
    while (this.searchAt < end) {
      const place = this.searchAt
      const left = end - place
      if (!this.have(place, Math.min(left, recordHeaderBytes))) return
      const { from, bytes } = this.window
      const offset = place - from
      if (bytes[offset] !== 0) this.nonZeroEnd = place + 1
      else {
        // A record's header includes its offset, which is not zero: so none starts more than a
        // header before the next nonzero byte.
        const skipped = firstNonZero(bytes, offset, bytes.length) - recordHeaderBytes - offset
        if (skipped > 0) {
          this.searchAt += skipped
          continue
        }
      }
      // Comparing the low byte of the offset first avoids most of the other comparisons.
      if (left >= recordHeaderBytes && bytes[offset + 8] === place % 256 && this.couldProve(bytes, offset, place)) {
        const length = claimedLength(bytes, offset)
        if (!this.have(place, length)) return
        if (checksumHolds(this.window.bytes, place - this.window.from, length)) {
          return this.damaged(`the record at byte ${place} proves that it had been durable`)
        }
      }
      this.searchAt++
    }
    if (this.at < headBytes && this.log.start === 0 && this.nonZeroEnd > this.at) {
      // The head is synced before anything else is written: it was there.
      return this.fail(damagedStorage('the head of the write-ahead log is missing'))
    }
    const durable = lsn(Math.min(this.durable, this.at))
    this.end({ ok: true, value: { end: lsn(this.at), cutBytes: this.nonZeroEnd - this.at, durable } })
  }

  /** Whether the header at `place` would prove damage at `at`, if its checksum is right. */
  private couldProve(bytes: Uint8Array, offset: number, place: number): boolean {
    if (!claimsPlace(bytes, offset, place)) return false
    const length = claimedLength(bytes, offset)
    if (length === 0 || length > this.log.end - place) return false
    const durable = claimedDurable(bytes, offset)
    return durable > this.at && durable <= place
  }

  private damaged(proof: string): void {
    const message = `the write-ahead log is damaged at byte ${this.at}: no valid record starts there, and ${proof}`
    this.fail(damagedStorage(message))
  }

  private fail(error: HarmonyError): void {
    this.end({ ok: false, error })
  }

  private end(result: Result<Replayed>): void {
    this.step = 'finished'
    giveBackMemory(this.memory)
    this.done(result)
  }
}
