/**
 * The write-ahead log (WAL): one append-only file for all Raft groups of a peer.
 *
 * A commit must survive a power cut once it is confirmed. Writing the tree's changed pages for each
 * commit would be slow, and a crash between two of them would break the tree. So a commit appends
 * one record here, and waits only until the log is synced (in a cluster, on a majority of the
 * voters). Pages change in memory, and a checkpoint writes them later. Recovery opens the last
 * checkpoint and replays the log from there.
 *
 * This log is also Raft's. Its records are log entries, terms and votes, not images of pages. Only
 * committed entries are applied to the tree, so recovery has nothing to undo. A record's log
 * sequence number (LSN) is its byte offset in the log.
 *
 * A sync takes about as long for many records as for one, so commits share it (group commit):
 *
 *   append A, flush    A goes to the file, and sync 1 starts
 *   append B, flush    a sync is running: B waits in memory
 *   append C, flush    so does C
 *   sync 1 ends        A's flush completes; B and C go to the file, and sync 2 starts
 *   sync 2 ends        the flushes of B and C complete
 *
 * A crash during sync 2 keeps A, but may leave any part of B and C: a torn tail. Neither was
 * confirmed, so replay cuts the log at the first record whose checksum fails. `replay.ts` tells
 * that from damage, `record.ts` has the byte format, and docs/internals/storage.md the design.
 *
 * Rules
 * WAL1  `flush` completes without an error once everything appended before the call is durable.
 *       Flushes complete in the order of their calls, possibly before `flush` returns.
 * WAL2  Group commit: one sync runs at a time. Records appended meanwhile stay in memory and go to
 *       the log file in one piece, with the next sync or `write`. Each record then notes how far
 *       the log was synced, its durable LSN. So a record on disk whose durable LSN is x proves that
 *       all bytes before x were synced. Where a sync blocks the thread, it starts only after the
 *       events that are ready have been handled.
 * WAL3  A failed sync is final: every flush and read completes with that error, and appends are
 *       dropped. The owner treats it as its own crash. Nothing is retried, because a second sync
 *       can report success for bytes that the system has already discarded.
 * WAL4  Replay yields a prefix of what was appended that includes everything whose flush completed,
 *       or CORRUPT.
 * WAL5  `read` returns the record that was appended at a position, synced or not, or an error:
 *       never another record.
 * WAL6  A log that is proven to be durable to its end is opened without a write. The rewrite and
 *       sync with which any other log is opened are put off until just before its first sync.
 * WAL7  `write` completes without an error once everything appended before the call survives the
 *       end of the process. It syncs only if the log file needs that (LOG12 in `platform.ts`).
 *
 * Nothing here limits how much is buffered. Raft's flow control holds writes back instead
 * (`uncommittedBytesMax` and `inflightBytesMax` in `raft/types.ts`).
 */
import { assert } from '../../../base/assert.ts'
import { ByteWriter } from '../../../base/byte-codec.ts'
import type { Cipher } from '../../../base/encryption.ts'
import { HarmonyError } from '../../../base/errors.ts'
import { type Lsn, lsn } from '../../../base/ids.ts'
import type { Completion, Done, LogFile } from '../../../platform.ts'
import {
  claimedLength,
  claimsPlace,
  decodeUnsealed,
  encodeHead,
  encodeRecord,
  type Position,
  readRecord,
  recordHeaderBytes,
  sealRecords,
  type WalRecord,
} from './record.ts'
import { replayLog } from './replay.ts'

export interface WalOptions {
  /**
   * The owner needs no record before this offset: replay starts here. Default 0: at the beginning.
   */
  readonly from?: Lsn
  /**
   * The log is known to have been durable up to here (from the superblock, the page file's header),
   * so an end before it is damage. Default 0.
   */
  readonly durableMark?: Lsn
  /** Set in an encrypted store. */
  readonly cipher?: Cipher | undefined
  /**
   * Called for each record in order while the log is opened. If opening fails, discard what was
   * visited.
   */
  readonly visit: (record: WalRecord, position: Position) => void
  /** Called once. The first sync of the log waits for it, and fails if it does. */
  readonly beforeSync?: (done: Done) => void
}

export interface OpenedWal {
  readonly wal: Wal
  /**
   * Length of the torn tail that was cut. It may have held acknowledged records that were damaged
   * later: nothing can tell the two apart.
   */
  readonly cutBytes: number
  readonly cutFrom: Lsn
}

export interface WalCounters {
  readonly records: number
  readonly syncs: number
  readonly bytes: number
}

/** A `flush` or `close` that waits until the log is durable up to the offset `through`. */
interface Waiter {
  readonly through: number
  /** Set for a call after `close`. It fails with this error, but in its turn (WAL1). */
  readonly refusal: HarmonyError | undefined
  readonly done: Done
}

export class Wal {
  private readonly log: LogFile
  private readonly cipher: Cipher | undefined
  /** Records not yet passed to the log file, unsealed; they start at offset `handed`. */
  private readonly pending = new ByteWriter(4096)
  private handed: number
  private durable: number
  /** The end of the last record that is not optional. */
  private needed = 0
  /** The rewrite and sync that `open` has put off (WAL6). Undefined once they are done. */
  private finishOpening: ((done: Done) => void) | undefined
  private readonly waiters: Waiter[] = []
  private syncing = false
  /** The next sync waits until the events that are ready have been handled. */
  private gathering = false
  /** `dropFront` needs a sync to free its space, and none has started since. */
  private dropping = false
  private pumping = false
  private closing = false
  /** The error of the sync that failed (WAL3). */
  private failure: HarmonyError | undefined
  private readonly counts = { records: 0, syncs: 0, bytes: 0 }

  private constructor(log: LogFile, cipher: Cipher | undefined, finishOpening: Wal['finishOpening']) {
    this.finishOpening = finishOpening
    this.log = log
    this.cipher = cipher
    this.handed = log.end
    this.durable = log.end
  }

  /**
   * Replays the log, cuts a torn tail, and makes everything replayed durable. The process before
   * may have died with records in the system's cache, or after a failed sync: so whatever no record
   * proves to be durable is written again. Errors: CORRUPT, VERSION_MISMATCH, and those of the log
   * file, which then stays open.
   */
  static open(log: LogFile, options: WalOptions, done: Completion<OpenedWal>): void {
    const { visit, from = lsn(0), durableMark = lsn(0), cipher, beforeSync = atOnce } = options
    replayLog(log, { from, durableMark, cipher, visit }, replayed => {
      if (!replayed.ok) return done(replayed)
      const { end, cutBytes, durable } = replayed.value
      if (end < log.end) log.truncate(end)
      if (end === 0) log.append(encodeHead())
      const finishOpening = lastStepOfOpening(log, durable, beforeSync)
      const opened = (wal: Wal): void => done({ ok: true, value: { wal, cutBytes, cutFrom: end } })
      if (end > 0 && durable === end && cutBytes === 0) return opened(new Wal(log, cipher, finishOpening))
      finishOpening(error =>
        error === undefined ? opened(new Wal(log, cipher, undefined)) : done({ ok: false, error }),
      )
    })
  }

  /** The log file holds nothing before this offset. */
  get startLsn(): Lsn {
    return lsn(this.log.start)
  }

  /** The offset of the next record. */
  get endLsn(): Lsn {
    return lsn(this.handed + this.pending.length)
  }

  /** Everything before it survives any crash. */
  get durableLsn(): Lsn {
    return lsn(this.durable)
  }

  /** Bytes appended but not yet durable. */
  get bufferedBytes(): number {
    return this.endLsn - this.durable
  }

  /** Since opening. `bytes` excludes the file's head. */
  get counters(): WalCounters {
    return this.counts
  }

  /** See LOG13. */
  spaceFor(appendedBytes: number): number | undefined {
    return this.log.spaceFor?.(appendedBytes)
  }

  /**
   * Copies the record. It becomes durable with the next `flush`, not before.
   * @param isOptional See `dropOptional`.
   */
  append(record: WalRecord, isOptional = false): Position {
    const at = this.endLsn
    if (this.failure !== undefined || this.closing) return { lsn: at, bytes: recordHeaderBytes }
    const bytes = encodeRecord(this.pending, record, at, this.cipher !== undefined)
    this.counts.records++
    this.counts.bytes += bytes
    if (!isOptional) this.needed = at + bytes
    return { lsn: at, bytes }
  }

  /**
   * For an owner that is about to close the log: forgets the buffered records if all are optional,
   * and no flush waits. A record is optional if the next start would make it again, like the vote
   * of a lone peer for itself (LONE1).
   */
  dropOptional(): void {
    if (this.needed <= this.handed && this.waiters.length === 0) this.pending.reset()
  }

  /**
   * The owner will read nothing before `at`, which must be durable. Starts a sync, after which the
   * space is free.
   */
  dropFront(at: Lsn): void {
    if (this.failure !== undefined || this.closing) return
    assert(at <= this.durable, `dropped to ${at}, durable to ${this.durable}`)
    this.log.dropFront(at)
    this.dropping = true
    this.pump()
  }

  flush(done: Done): void {
    const refusal = this.closing ? closed() : undefined
    this.waiters.push({ through: this.endLsn, refusal, done })
    this.pump()
  }

  /**
   * Like `flush`, but the records need only survive a crash of the process, not a power cut (WAL7).
   */
  write(done: Done): void {
    const { log } = this
    if (this.finishOpening !== undefined || this.failure !== undefined || this.closing || !log.isWritten)
      return this.flush(done)
    this.handOver()
    if (log.isWritten) done(undefined)
    else this.flush(done)
  }

  /**
   * Completes before it returns for records that are still buffered. Reads may complete in any
   * order.
   */
  read(position: Position, done: Completion<WalRecord>): void {
    if (this.failure !== undefined) return done({ ok: false, error: this.failure })
    if (this.closing) return done({ ok: false, error: closed() })
    const { lsn: at, bytes } = position
    if (at < this.log.start || bytes < recordHeaderBytes || at + bytes > this.endLsn) return done(unreadable(at))
    if (at >= this.handed) {
      const record = this.readPending(at - this.handed, position)
      return done(record === undefined ? unreadable(at) : { ok: true, value: record })
    }
    this.log.read(at, bytes, result => {
      if (!result.ok) return done(result)
      const record = readRecord(result.value, at, false, this.cipher)
      done(record === undefined ? unreadable(at) : { ok: true, value: record })
    })
  }

  /**
   * Reads records in ascending order, which may have others between them, with one read if all are
   * in the log file. The data of entries are views of what was read. Completes with the records
   * that one read could return, at least the first, or with the error of the first.
   */
  readMany(positions: readonly Position[], done: Completion<readonly WalRecord[]>): void {
    const first = positions[0]
    const last = positions.at(-1)
    assert(first !== undefined && last !== undefined, 'one record at least')
    const end = last.lsn + last.bytes
    const length = end - first.lsn
    const dead = this.failure !== undefined || this.closing
    if (positions.length === 1 || dead || end > this.handed || length <= 0 || first.lsn < this.log.start) {
      return this.read(first, read => done(read.ok ? { ok: true, value: [read.value] } : read))
    }
    this.log.read(first.lsn, length, result => {
      if (!result.ok) return done(result)
      const records: WalRecord[] = []
      for (const { lsn: at, bytes } of positions) {
        const from = at - first.lsn
        const record = readRecord(result.value.subarray(from, from + bytes), at, true, this.cipher)
        if (record === undefined) break
        records.push(record)
      }
      done(records.length === 0 ? unreadable(first.lsn) : { ok: true, value: records })
    })
  }

  /**
   * Flushes, closes the log file, and completes with the first error. Every later call completes
   * with CLOSED.
   */
  close(done: Done): void {
    if (this.closing) return this.flush(done)
    const closeLog: Done = failed => this.log.close(error => done(failed ?? error))
    this.waiters.push({ through: this.endLsn, refusal: undefined, done: closeLog })
    this.closing = true
    this.pump()
  }

  private readPending(offset: number, position: Position): WalRecord | undefined {
    const bytes = this.pending.peek()
    if (!claimsPlace(bytes, offset, position.lsn) || claimedLength(bytes, offset) !== position.bytes) return undefined
    return decodeUnsealed(bytes, offset, position.bytes, this.cipher !== undefined)
  }

  /**
   * Completes every flush that is now durable, then starts the next sync if any are waiting. Never
   * re-entered: a completion may flush again (WAL1).
   */
  private pump(): void {
    if (this.pumping) return
    this.pumping = true
    try {
      do this.completeWaiters()
      while (this.beginSync() && !this.syncing && !this.gathering)
    } finally {
      this.pumping = false
    }
  }

  private completeWaiters(): void {
    for (;;) {
      const first = this.waiters[0]
      if (first === undefined) return
      const { through, refusal, done } = first
      const waits = through > this.durable || (this.closing && this.dropping)
      if (refusal === undefined && this.failure === undefined && waits) return
      this.waiters.shift()
      done(refusal ?? this.failure)
    }
  }

  /** Returns whether a sync was started; it may have completed already. */
  private beginSync(): boolean {
    if (this.syncing || this.gathering || (this.waiters.length === 0 && !this.dropping)) return false
    if (this.log.gather === undefined) {
      this.startSync()
      return true
    }
    this.gathering = true
    this.log.gather(() => {
      this.gathering = false
      this.startSync()
      if (!this.syncing) this.pump()
    })
    return true
  }

  private startSync(): void {
    const { finishOpening } = this
    this.syncing = true
    if (finishOpening !== undefined) return finishOpening(error => this.synced(this.durable, error))
    this.handOver()
    const through = this.handed
    this.dropping = false
    this.counts.syncs++
    this.log.sync(error => this.synced(through, error))
  }

  /**
   * Seals the buffered records (adds the durable LSN and the checksum, and encrypts them if there
   * is a key), and appends them to the log file, without a sync.
   */
  private handOver(): void {
    if (this.pending.length === 0) return
    const batch = this.log.copies ? this.pending.peek() : this.pending.finish()
    assert(this.log.end === this.handed, 'the log file has another writer')
    sealRecords(batch, this.durableLsn, this.cipher)
    this.log.append(batch)
    this.pending.reset()
    this.handed += batch.length
  }

  private synced(through: number, error: HarmonyError | undefined): void {
    this.finishOpening = undefined
    this.syncing = false
    if (error === undefined) this.durable = through
    else {
      this.failure ??= error
      this.dropping = false
      this.pending.reset()
    }
    this.pump()
  }
}

/**
 * The last step of opening: rewrites what is not proven to be durable, and syncs. A closure inside
 * `open` would keep the visitor's memory alive for as long as this step is put off.
 */
const lastStepOfOpening =
  (log: LogFile, durable: Lsn, beforeSync: (done: Done) => void) =>
  (done: Done): void =>
    beforeSync(error => {
      if (error !== undefined) return done(error)
      log.rewrite(durable)
      log.sync(done)
    })

const atOnce = (done: Done): void => done(undefined)

function closed(): HarmonyError {
  return new HarmonyError('CLOSED', 'the write-ahead log was closed')
}

function unreadable(at: Lsn): { readonly ok: false; readonly error: HarmonyError } {
  const message = `cannot read the write-ahead log at byte ${at}: the record there is damaged`
  return { ok: false, error: new HarmonyError('CORRUPT', message) }
}
