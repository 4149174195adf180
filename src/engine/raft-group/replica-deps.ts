/** What a replica needs from the peer that it belongs to, and what it reports to it. */

import type { CommitBudget } from '../../base/commit-budget.ts'
import type { Index, PeerId, Timestamp } from '../../base/ids.ts'
import type { Clock, Directory } from '../../platform.ts'
import type { Message } from '../raft/types.ts'
import type { GroupEngine } from '../storage/engine.ts'
import type { Wal } from '../storage/wal/wal.ts'
import type { Checkpoints } from './checkpoints.ts'
import type { SnapshotAsk, SnapshotPiece } from './snapshot/wire.ts'
import type { Applied } from './state-machine/apply.ts'
import type { Phase } from './state-machine/phase.ts'

export interface ReplicaDeps {
  readonly clock: Clock
  readonly directory: Directory
  readonly wal: Wal
  readonly engine: GroupEngine
  /** The peer's checkpoints, which all its replicas share. */
  readonly checkpoints: Checkpoints
  readonly commitBudget?: CommitBudget | undefined
  /**
   * How long a leader may answer reads after it sent a round that a majority confirmed
   * (`lease.ts`); 0: no leases.
   */
  readonly leaseMs: number
  /** All versions in this group are newer (`space-rows.ts`). Default: 0. */
  readonly floor?: Timestamp | undefined
  /** The entries after which watchers continue to read the log. */
  watched(): Iterable<Index>
  send(message: Message): void
  sendAsk(to: PeerId, ask: SnapshotAsk): void
  sendPiece(to: PeerId, piece: SnapshotPiece): void
  /** Grows while a piece, or another large message, arrives from this peer. */
  bulkBytesFrom(peer: PeerId): number
  /** A live peer answers within this time; 0 without a link. */
  marginMs(peer: PeerId): number
  /** The round trip to this peer without load. Undefined or 0: it was not measured. */
  shortestMs?(peer: PeerId): number | undefined
  /** The time between two calls of `tick`. */
  readonly tickMs: number
  /** The state is that of a snapshot now. Called before any read can see it. */
  onReplaced(): void
  /** The snapshot is durable. `onApplied` was not called for the entries that it covers. */
  onInstalled(): void
  /** The leader sent an invalid snapshot, for this reason. It is asked for again later. */
  onRefused(problem: string): void
  /**
   * These parts of commits in two phases have taken effect. Called before `onApplied` for the
   * commands that took effect with them.
   */
  onPhases(phases: readonly Phase[]): void
  /** Called in log order, once for each command, also for commands of other peers. */
  onApplied(applied: Applied, index: Index): void
  /** Answers `readIndex`. Undefined: ask again with another context. */
  onReadIndex(context: number, index: Index | undefined): void
  /** `status()` may have changed. */
  onProgress(): void
  /** The storage or the state can no longer be trusted. The peer must stop. */
  onFatal(error: unknown): void
}

/**
 * Summary of a state. Replicas at the same index have equal summaries, unless they have diverged.
 */
export interface StateFingerprint {
  readonly index: Index
  readonly fingerprint: number
  readonly keys: number
  readonly bytes: number
}
