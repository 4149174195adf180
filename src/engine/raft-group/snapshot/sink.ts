/**
 * Snapshots, the follower's side (`source.ts` shows the whole exchange). Receives a snapshot from
 * the leader, piece by piece, into a temporary file. The peer's state is replaced only when all of
 * it has arrived (`install.ts`). So a failure of the link, the leader or this peer costs nothing
 * but time.
 *
 * The sink is in one of three states:
 *
 * - idle (not `active`), until the leader says that this peer needs a snapshot;
 * - waiting for a piece (`active`);
 * - writing a piece, or holding the complete snapshot while it is installed (`active` and `busy`).
 *
 * After it has written a piece, it requests the next. The request carries a window: how many pieces
 * may be in transit. That is one on a fast connection, and more the longer the round trip is.
 * Neither side holds more than those in memory.
 *
 * A request is repeated, to the current leader, if no part of a piece has arrived for `patienceMs`,
 * or longer on a slow connection. The interval doubles each time. The request is repeated at once
 * over a new link, or when a leader appears where there was none. Another leader has another
 * snapshot, so the file starts again. While no request is due, the leader is told every `keepMs`
 * that the snapshot is still needed.
 *
 * Whatever the leader sends is checked first. A snapshot with invalid metadata or rows is refused,
 * and requested again after `refusalMs`, or from another leader.
 *
 * Format of the file: records, each u32 length of the rows | u32 CRC-32C of the rows | rows
 * (`wire.ts`). In an encrypted store the rows are encrypted, with their offset bound to them, and
 * the other two fields describe them as they are stored.
 *
 * SNAP3  The file holds pieces of one snapshot only, in order and without a gap.
 */
import { assert } from '../../../base/assert.ts'
import { ByteReader, ByteWriter } from '../../../base/byte-codec.ts'
import { crc32c } from '../../../base/checksum.ts'
import { type Cipher, placeBytes, sealed } from '../../../base/encryption.ts'
import { HarmonyError } from '../../../base/errors.ts'
import type { ClusterId, GroupId, PeerId } from '../../../base/ids.ts'
import type { Clock, Completion, Directory, Done, LogFile } from '../../../platform.ts'
import type { LogBase } from '../../raft/types.ts'
import type { Change } from '../../storage/engine.ts'
import { type ApplyMetadata, decodeMetadata } from '../state-machine/apply-metadata.ts'
import { incomingFile } from './incoming-file.ts'
import {
  afterMetadata,
  areInOrder,
  isSamePlace,
  piecesMax,
  type SnapshotAsk,
  type SnapshotPiece,
  stillNeeded,
  unpackRows,
} from './wire.ts'

const patienceMs = 2_000
const patienceMsMax = 16_000
/** The window grows by one piece for each such part of the connection's `marginMs`. */
const pieceEveryMs = 50
/**
 * If this many bytes arrive without the piece, they belong to other groups, and the piece was lost.
 */
const aheadBytesMax = 32 * 1024 * 1024
/**
 * How often the leader is told that the snapshot is still needed. Much shorter than the time after
 * which it releases one (`source.ts`).
 */
const keepMs = 4_000
const refusalMs = 30_000
/** More than the sessions and idempotency keys of a state machine can take. */
const metadataBytesMax = 512 * 1024 * 1024
const headBytes = 8

/** A complete snapshot in the file. It can be read once, from its start. */
export interface ReceivedSnapshot {
  readonly base: LogBase
  readonly metadata: ApplyMetadata
  /**
   * Passes undefined at the end. Never completes once the sink was reset, because this peer may
   * have rejoined as a new member by then.
   */
  next(done: Completion<readonly Change[] | undefined>): void
}

export interface SnapshotSinkDeps {
  readonly clock: Clock
  readonly directory: Directory
  readonly group: GroupId
  readonly cluster: ClusterId
  leader(): PeerId | undefined
  /** Whether a snapshot of this index is newer than what the peer has. */
  wants(base: LogBase): boolean
  send(to: PeerId, ask: SnapshotAsk): void
  /** Changes while a piece from this peer is arriving. */
  bulkBytesFrom(peer: PeerId): number
  /** A live peer answers within this time. */
  marginMs(peer: PeerId): number
  /** The snapshot is complete. The replica calls `end` when it no longer needs the file. */
  received(snapshot: ReceivedSnapshot): void
  /** The leader sent an invalid snapshot, for this reason. */
  refused(problem: string): void
  onFatal(error: unknown): void
}

export class SnapshotSink {
  private readonly deps: SnapshotSinkDeps
  /** Undefined: the store is not encrypted. */
  private readonly cipher: Cipher | undefined
  private file: LogFile | undefined
  private opening = false
  /** The file is being written, or is complete. */
  private busy = false
  private stopped = false
  private active = false
  /** Incremented by each `end`. Callbacks of earlier sessions are ignored. */
  private session = 0
  /** When the wait for the next piece began. The request is repeated `patience` ms later. */
  private waitsSinceMs = 0
  /** `bulkBytesFrom` the leader at the last tick, and at the last request. */
  private arrivedBytes = 0
  private askedAtBytes = 0
  /** When the leader was last sent anything. */
  private sentMs = 0
  /** The leader that got the last request. */
  private asked: PeerId | undefined
  /** Pieces that have arrived while another one was being written. */
  private early: SnapshotPiece[] = []
  private patience = patienceMs
  /** Identifies the snapshot in the file; 0 before its first piece. */
  private number = 0
  private base: LogBase | undefined
  private metadata: ByteWriter | undefined
  /** Where the last written piece ends. */
  private after: Uint8Array | undefined
  private bytes = 0
  /**
   * Set if the last snapshot was refused. `isRepeated`: so was the one before, from the same
   * leader.
   */
  private refusal:
    | { readonly from: PeerId | undefined; readonly atMs: number; readonly isRepeated: boolean }
    | undefined

  constructor(deps: SnapshotSinkDeps) {
    this.deps = deps
    // No later process reads the file, so it gets keys that are never stored.
    this.cipher = deps.directory.encryption?.keys().cipher('incoming')
  }

  /** Bytes received so far; undefined if no snapshot is being received. */
  get receivedBytes(): number | undefined {
    return this.active ? this.bytes : undefined
  }

  /** The leader keeps sending invalid snapshots, so what arrives from it is no progress. */
  get isInVain(): boolean {
    return this.refusal?.isRepeated === true && this.refusal.from === this.deps.leader()
  }

  /** The leader says that this peer needs a snapshot. */
  needed(): void {
    const { deps, refusal } = this
    if (this.active || this.stopped) return
    if (refusal !== undefined && refusal.from === deps.leader() && deps.clock.now() - refusal.atMs < refusalMs) return
    this.active = true
    this.number = 0
    this.bytes = 0
    this.after = undefined
    this.patience = patienceMs
    this.ask()
  }

  /** A new link to this peer is up. Messages that were in transit on an older one are lost. */
  linked(peer: PeerId): void {
    if (!this.active || peer !== this.deps.leader()) return
    this.patience = patienceMs
    this.asked = undefined
    this.early = []
    if (!this.busy) this.ask()
  }

  tick(): void {
    const { deps, asked } = this
    if (!this.active) return
    if (this.busy) return this.keep()
    const leader = deps.leader()
    if (asked !== leader) this.patience = patienceMs
    if (asked === undefined && leader !== undefined) return this.ask()
    if (leader !== undefined && leader === asked) this.notice(deps.bulkBytesFrom(leader))
    const lineMs = leader !== undefined && leader === asked ? 4 * deps.marginMs(leader) : 0
    if (deps.clock.now() - this.waitsSinceMs <= this.patience + lineMs) return this.keep()
    // The longer interval stays for the next pieces, because they come over the same link.
    if (asked !== undefined) this.patience = Math.min(patienceMsMax, this.patience * 2)
    this.ask()
  }

  /**
   * Restarts the wait while bytes of a piece are arriving. Over a slow link, a repeated request
   * would only queue a copy of that piece.
   */
  private notice(arrivedBytes: number): void {
    const isArriving = arrivedBytes > this.arrivedBytes && arrivedBytes - this.askedAtBytes < aheadBytesMax
    this.arrivedBytes = arrivedBytes
    if (isArriving) this.waitsSinceMs = this.deps.clock.now()
  }

  arrived(piece: SnapshotPiece): void {
    const { deps } = this
    if (!this.active || this.stopped) return
    if (this.busy) {
      if (this.early.length < piecesMax) this.early.push(piece)
      return
    }
    if (!deps.wants(piece.base)) return this.end()
    const first = piece.after === undefined
    // Takes the first piece of another snapshot, or the next piece of this one. Others are late or
    // repeated.
    if (piece.snapshot !== this.number ? !first || piece.metadata === undefined : !isSamePlace(piece.after, this.after))
      return
    if (crc32c(piece.rows) !== piece.crc) return this.ask()
    const rows = unpackRows(piece.rows)
    const problem = rows === undefined ? 'its rows are malformed' : this.problemWith(piece, rows)
    if (rows === undefined || problem !== undefined) return this.refuse(problem ?? '')
    this.busy = true
    const { session } = this
    this.open(file => {
      if (session !== this.session) return
      if (first) {
        file.truncate(0)
        this.number = piece.snapshot
        this.base = piece.base
        this.metadata = new ByteWriter(1024)
        this.bytes = 0
      }
      const isNext = first || (piece.snapshot === this.number && isSamePlace(piece.after, this.after))
      assert(isNext, 'SNAP3: a piece follows the one before')
      if (piece.metadata !== undefined) this.metadata?.raw(piece.metadata)
      const { cipher } = this
      const rowsStored = cipher === undefined ? piece.rows : sealed(cipher, piece.rows, placeBytes(file.end))
      const crc = cipher === undefined ? piece.crc : crc32c(rowsStored)
      file.append(new ByteWriter(headBytes).u32(rowsStored.length).u32(crc).finish())
      file.append(rowsStored)
      whenWritten(file, error => {
        if (session !== this.session) return
        if (error !== undefined) return deps.onFatal(error)
        this.bytes += piece.rows.length
        this.after = rows.at(-1)?.key.slice() ?? afterMetadata(this.metadata?.length ?? 0)
        if (piece.last) return this.finish(file)
        this.busy = false
        this.ask(this.asked === deps.leader())
        for (const next of this.early.splice(0)) this.arrived(next)
      })
    })
  }

  /**
   * What is wrong with the piece; undefined if it can follow the pieces before it. The leader may
   * be broken or hostile.
   */
  private problemWith({ base, after, last, metadata }: SnapshotPiece, rows: readonly Change[]): string | undefined {
    const { metadata: before } = this
    const metadataBytes = (after === undefined ? 0 : (before?.length ?? 0)) + (metadata?.length ?? 0)
    if (metadataBytes > metadataBytesMax) return `its note has more than ${metadataBytesMax} bytes`
    if (base.configuration.voters.length === 0) return 'it has no voters'
    if (after !== undefined && !sameBase(base, this.base)) return 'its pieces belong to different snapshots'
    if (!areInOrder(rows, after)) return 'its rows are out of order or malformed'
    return last || rows.length > 0 || (metadata?.length ?? 0) > 0 ? undefined : 'a piece is empty but not the last'
  }

  private refuse(problem: string): void {
    const { deps, refusal } = this
    const from = deps.leader()
    this.refusal = { from, atMs: deps.clock.now(), isRepeated: refusal !== undefined && refusal.from === from }
    this.end()
    deps.refused(problem)
  }

  /** Tells the leader, every `keepMs`, not to release the snapshot. */
  private keep(): void {
    const { deps } = this
    const leader = deps.leader()
    if (leader === undefined || deps.clock.now() - this.sentMs <= keepMs) return
    this.sentMs = deps.clock.now()
    deps.send(leader, stillNeeded(this.number))
  }

  /** Discards what was received. */
  end(): void {
    this.session++
    this.active = false
    this.busy = false
    this.early = []
    this.number = 0
    this.base = undefined
    this.metadata = undefined
    this.file?.truncate(0)
    this.file?.sync(() => {})
  }

  stop(): void {
    this.end()
    this.stopped = true
    this.file?.close(() => this.deps.directory.remove(incomingFile(this.deps.group), () => {}))
    this.file = undefined
  }

  /** @param continues See `SnapshotWindow`. */
  private ask(continues = false): void {
    this.sentMs = this.deps.clock.now()
    this.waitsSinceMs = this.sentMs
    const leader = this.deps.leader()
    this.asked = leader
    if (leader === undefined) return
    this.askedAtBytes = this.deps.bulkBytesFrom(leader)
    this.arrivedBytes = this.askedAtBytes
    const pieces = Math.min(piecesMax, 1 + Math.floor(this.deps.marginMs(leader) / pieceEveryMs))
    const after = this.number === 0 ? undefined : this.after
    this.deps.send(leader, { snapshot: this.number, after, window: { pieces, continues } })
  }

  private open(then: (file: LogFile) => void): void {
    const { file, deps } = this
    if (file !== undefined) return then(file)
    // The piece will be requested again.
    const later = (): void => {
      this.busy = false
    }
    if (this.opening) return later()
    this.opening = true
    deps.directory.openLog(incomingFile(deps.group), opened => {
      this.opening = false
      if (this.stopped) {
        if (opened.ok) opened.value.close(() => {})
        return
      }
      if (opened.ok) {
        this.file = opened.value
        return then(opened.value)
      }
      // The file is still open in the replica that this one replaced.
      if (opened.error.code === 'LOCKED') later()
      else deps.onFatal(opened.error)
    })
  }

  /** The last piece is written: checks the metadata, and passes the snapshot on to be installed. */
  private finish(file: LogFile): void {
    const { base, metadata: metadataBytes, session } = this
    if (base === undefined || metadataBytes === undefined) return this.end()
    const metadata = decodeMetadata(metadataBytes.finish())
    if (!metadata.ok) return this.refuse(metadata.error.message)
    if (metadata.value.cluster !== this.deps.cluster || metadata.value.applied !== base.index) {
      return this.refuse('its note belongs to another cluster or entry')
    }
    this.refusal = undefined
    let at = 0
    const { end } = file
    this.deps.received({
      base,
      metadata: metadata.value,
      next: done => {
        if (at >= end) return done({ ok: true, value: undefined })
        file.read(at, headBytes, head => {
          if (session !== this.session) return
          if (!head.ok) return done(head)
          const reader = new ByteReader(head.value)
          const length = reader.u32()
          const crc = reader.u32()
          if (at + headBytes + length > end) return done(unreadable())
          file.read(at + headBytes, length, read => {
            if (session !== this.session) return
            if (!read.ok) return done(read)
            const { cipher } = this
            const content =
              cipher === undefined ? read.value : cipher.decrypt(read.value, 0, length, placeBytes(at))?.slice()
            at += headBytes + length
            const rows = content !== undefined && crc32c(read.value) === crc ? unpackRows(content) : undefined
            done(rows === undefined ? unreadable() : { ok: true, value: rows })
          })
        })
      },
    })
  }
}

/**
 * No later process reads the file, so it need not survive a crash. It is synced only if it would
 * otherwise hold the bytes in memory, or to learn why an append has failed.
 */
const whenWritten = (file: LogFile, done: Done): void => (file.isWritten === true ? done(undefined) : file.sync(done))

const unreadable = () =>
  ({
    ok: false,
    error: new HarmonyError('CORRUPT', 'a snapshot received from another peer cannot be read back from storage'),
  }) as const

const sameBase = (a: LogBase, b: LogBase | undefined): boolean => a.index === b?.index && a.term === b.term
