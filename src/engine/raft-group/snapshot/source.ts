/**
 * Snapshots, the leader's side. Checkpoints drop the front of the log (`../checkpoints.ts`), so a
 * follower that was away may need entries that no longer exist. It gets the leader's whole state
 * instead, as does one that lacks far more log than there are data (`replayBytesMax`). This is
 * InstallSnapshot of the Raft paper (section 7), except that the follower pulls the pieces, and so
 * sets the pace:
 *
 *   follower (`sink.ts`)                       leader (this file)
 *           <-- your next entry is gone ---    sent by the Raft core
 *           --- ask: any snapshot --------->   retains its state after entry 900, as number 77
 *           <-- piece: metadata, rows a..f -
 *           --- ask: number 77, after f --->
 *           <-- piece: rows g..z, last -----
 *   installs it (`install.ts`)
 *           --- I have entry 900 ---------->   continues with entry 901 from the log
 *
 * Nothing is copied to take the snapshot. The B-tree keeps the old pages while writes go on, and
 * each piece is read from them on request. Every request names the key to continue after, so a
 * broken link loses only the pieces in transit.
 *
 * One snapshot is retained at a time, for all receivers, and the log after it is kept too. It is
 * released when the requests stop, or when that log has grown too large. Its receivers then restart
 * with a newer one.
 *
 * A transfer must not starve clients or heartbeats, so the source pauses in two cases:
 *
 * - While clients write, a transfer over a fast connection takes at most half of the time. The
 *   source then sends one piece at a time, whatever the receiver asks for. After each, it waits for
 *   as long as that piece and the next request took. A slow connection sets the pace itself.
 * - Compressing a piece blocks the thread, so the source rests after a slow one. While clients
 *   write, it rests twice as long as the piece took, because the connection needs processor time
 *   too.
 *
 * `wire.ts` has the messages. See docs/internals/raft.md#snapshots.
 *
 * Load prolongs the round trip, so a receiver asks for a wider window just when the leader is busy.
 * That is why a connection counts as fast by its shortest round trip, if that is under 25 ms.
 */
import { crc32c } from '../../../base/checksum.ts'
import type { HarmonyError } from '../../../base/errors.ts'
import type { PeerId } from '../../../base/ids.ts'
import type { Cancel, Clock } from '../../../platform.ts'
import type { LogBase } from '../../raft/types.ts'
import type { EngineSnapshot, GroupEngine } from '../../storage/engine.ts'
import {
  afterMetadata,
  isSamePlace,
  isStillNeeded,
  metadataBytesBefore,
  packRows,
  type SnapshotAsk,
  type SnapshotPiece,
} from './wire.ts'

export interface SnapshotSourceDeps {
  readonly engine: GroupEngine
  readonly clock: Clock
  /** Size of one piece, which holds at least one row. */
  readonly pieceBytesMax: number
  /** Uniform in 0…2^32-1. */
  random(): number
  /**
   * Describes the current state. Undefined while an entry is being applied; the replica calls
   * `retry` afterwards.
   */
  describe(): { readonly base: LogBase; readonly metadata: Uint8Array } | undefined
  /**
   * More log has been written after this entry than `times` the amount that is kept for a
   * snapshot's receivers.
   */
  overdue(base: LogBase, times: number): boolean
  /** Clients are waiting for their writes. */
  writing(): boolean
  /** The round trip to this peer without load; 0 if it is unknown. */
  shortestMs(peer: PeerId): number
  /** The log still has the entries after this one. */
  reaches(base: LogBase): boolean
  send(to: PeerId, piece: SnapshotPiece): void
  onFatal(error: unknown): void
}

/** The retained snapshot. `usedMs` is when a receiver last showed that it needs it. */
interface Held {
  readonly number: number
  readonly base: LogBase
  readonly metadata: Uint8Array
  readonly snapshot: EngineSnapshot
  usedMs: number
}

/** The retained snapshot on its way to one receiver. */
interface Transfer {
  readonly to: PeerId
  /** The window: how many pieces may be in transit. */
  pieces: number
  /** The next piece begins after this key. */
  next: Uint8Array | undefined
  /** The last key of each piece in transit, oldest first. */
  readonly ends: Uint8Array[]
  /**
   * - `idle`: the next piece is read as soon as the window has room.
   * - `reading`: a piece is being read from the engine.
   * - `resting`: a pause between two pieces.
   * - `over`: the last piece was sent.
   */
  step: 'idle' | 'reading' | 'resting' | 'over'
  cancelPause: Cancel | undefined
}

/**
 * A snapshot is released if it was not requested, and not reported as needed, for this long,
 * because its pages take space.
 */
const heldMs = 15_000
/** Limit for `SnapshotSource.times`. */
const timesMax = 16
const breatherMsMax = 100
/** A piece that takes this long to send counts as slow. It is also the shortest rest after one. */
const restMsMin = 10
/** Without load, a receiver with a shorter round trip asks for one piece at a time. */
const fastRoundTripMs = 25

export class SnapshotSource {
  private readonly deps: SnapshotSourceDeps
  private held: Held | undefined
  private taking = false
  /** When the last piece was sent. */
  private gaveMs = 0
  private readonly transfers = new Map<PeerId, Transfer>()
  /**
   * Multiplies the limit for the log after a snapshot. It doubles each time a snapshot is released
   * while it is still requested, so that a receiver that was too slow for one can finish a later
   * one.
   */
  private times = 1
  /** Receivers that wait for a snapshot to be taken. */
  private readonly asking = new Set<PeerId>()

  constructor(deps: SnapshotSourceDeps) {
    this.deps = deps
  }

  /** The log must keep the entries after this one for the receivers of the retained snapshot. */
  get holds(): LogBase | undefined {
    return this.held?.base
  }

  asked(from: PeerId, ask: SnapshotAsk): void {
    const { held, deps } = this
    if (isStillNeeded(ask)) {
      if (held !== undefined && (ask.snapshot === held.number || ask.snapshot === 0)) held.usedMs = deps.clock.now()
      return
    }
    if (held !== undefined && (ask.snapshot === held.number || deps.reaches(held.base))) {
      if (ask.snapshot === held.number) return this.continueTransfer(held, from, ask)
      // The request acknowledges a piece of an earlier snapshot. The first piece of this one is
      // already in transit, so it is not sent again.
      if (ask.window?.continues === true && this.transfers.has(from)) return
      return this.fill(held, this.begin(from, undefined, 1))
    }
    this.asking.add(from)
    this.take()
  }

  /** Called after each entry. */
  retry(): void {
    if (this.asking.size > 0) this.take()
  }

  tick(): void {
    const { held, deps } = this
    if (held === undefined) return
    if (deps.clock.now() - held.usedMs > heldMs) this.times = 1
    else if (deps.overdue(held.base, this.times)) this.times = Math.min(timesMax, this.times * 2)
    else return
    this.release()
  }

  stop(): void {
    this.asking.clear()
    this.release()
  }

  private release(): void {
    for (const { cancelPause } of this.transfers.values()) cancelPause?.()
    this.transfers.clear()
    this.held?.snapshot.release()
    this.held = undefined
  }

  private take(): void {
    const { engine, clock } = this.deps
    if (this.taking) return
    this.taking = true
    engine.snapshot(taken => {
      this.taking = false
      if (!taken.ok) return this.deps.onFatal(taken.error)
      const described = this.deps.describe()
      if (described === undefined || described.base.index !== taken.value.applied || this.asking.size === 0) {
        return taken.value.release()
      }
      this.release()
      const held = {
        ...described,
        number: Math.max(1, this.deps.random()),
        snapshot: taken.value,
        usedMs: clock.now(),
      }
      this.held = held
      const askers = [...this.asking]
      this.asking.clear()
      for (const from of askers) this.fill(held, this.begin(from, undefined, 1))
    })
  }

  /** Forgets what was sent to this peer, and sends what follows `after`. */
  private begin(to: PeerId, after: Uint8Array | undefined, pieces: number): Transfer {
    this.transfers.get(to)?.cancelPause?.()
    const transfer: Transfer = { to, pieces, next: after, ends: [], step: 'idle', cancelPause: undefined }
    this.transfers.set(to, transfer)
    return transfer
  }

  /** Handles a request for the retained snapshot: it acknowledges the pieces up to `after`. */
  private continueTransfer(held: Held, to: PeerId, { after, window }: SnapshotAsk): void {
    const { clock } = this.deps
    const isWriting = this.deps.writing()
    const shortestMs = this.deps.shortestMs(to)
    const isFast = shortestMs > 0 && shortestMs < fastRoundTripMs
    const pieces = isWriting && isFast ? 1 : (window?.pieces ?? 1)
    const known = window?.continues === true ? this.transfers.get(to) : undefined
    const written = 1 + (known?.ends.findIndex(end => isSamePlace(end, after)) ?? -1)
    const transfer = known !== undefined && written > 0 ? known : this.begin(to, after, pieces)
    transfer.ends.splice(0, written)
    transfer.pieces = pieces
    held.usedMs = clock.now()
    const isBetween = transfer.ends.length === 0 && (transfer.step === 'idle' || transfer.step === 'resting')
    if (isWriting && isBetween) this.rest(held, transfer, clock.now() - this.gaveMs)
    else this.fill(held, transfer)
  }

  /**
   * `CORRUPT` means that pages of this leader are damaged. It could never finish a snapshot, and
   * its followers would wait for ever. So it stops if other peers can lead, since they have all the
   * data. If they cannot, whatever can still be read here is all that is left, and the leader goes
   * on. Other errors come from a store that was reset; the snapshot is gone then.
   */
  private unreadable({ base }: Held, error: HarmonyError): void {
    this.release()
    if (error.code === 'CORRUPT' && base.configuration.voters.length > 2) this.deps.onFatal(error)
  }

  private rest(held: Held, transfer: Transfer, ms: number): void {
    transfer.step = 'resting'
    transfer.cancelPause?.()
    transfer.cancelPause = this.deps.clock.after(Math.min(breatherMsMax, ms), () => {
      transfer.step = 'idle'
      this.fill(held, transfer)
    })
  }

  /** Sends pieces until the receiver's window is full. */
  private fill(held: Held, transfer: Transfer): void {
    if (transfer.step !== 'idle' || transfer.ends.length >= transfer.pieces) return
    const { number, base, snapshot } = held
    const { to, next: after } = transfer
    const { pieceBytesMax, clock } = this.deps
    held.usedMs = clock.now()
    transfer.step = 'reading'
    const send = (piece: SnapshotPiece, end: Uint8Array): void => {
      this.gaveMs = clock.now()
      transfer.step = piece.last ? 'over' : 'idle'
      transfer.next = end
      transfer.ends.push(end)
      this.deps.send(to, piece)
      const tookMs = clock.now() - this.gaveMs
      if (piece.last || tookMs < restMsMin) this.fill(held, transfer)
      else this.rest(held, transfer, this.deps.writing() ? 2 * tookMs : restMsMin)
    }
    const metadataFrom = metadataBytesBefore(after)
    const metadata =
      metadataFrom === undefined ? undefined : held.metadata.subarray(metadataFrom, metadataFrom + pieceBytesMax)
    if (metadataFrom !== undefined && metadataFrom + pieceBytesMax < held.metadata.length) {
      const nothing = new Uint8Array(0)
      const part = { snapshot: number, base, after, metadata, last: false, rows: nothing, crc: crc32c(nothing) }
      return send(part, afterMetadata(metadataFrom + pieceBytesMax))
    }
    const behind = metadataFrom === undefined ? after : undefined
    snapshot.read(packRows(behind, pieceBytesMax - (metadata?.length ?? 0)), packed => {
      if (this.held !== held || this.transfers.get(to) !== transfer) return
      if (!packed.ok) return this.unreadable(held, packed.error)
      const { lastKey = afterMetadata(held.metadata.length), ...content } = packed.value
      send({ snapshot: number, base, after, metadata, ...content }, lastKey)
    })
  }
}
