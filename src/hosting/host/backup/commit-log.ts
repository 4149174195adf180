/**
 * Reads a room's applied commits from its Raft log, so that the backup can upload them, and tells
 * the log which entries it may drop afterwards. A watch could report commits, too. But it would
 * keep recent ones in memory for each room, and would not tell their times.
 */
import { HarmonyError } from '../../../base/errors.ts'
import { type Index, index, type Timestamp } from '../../../base/ids.ts'
import type { Part } from '../../../engine/raft-group/history.ts'
import type { LocalCore } from '../../../kv/peer/local-core.ts'
import { bytesOf, isSavedOp, type SavedCommit } from './changes.ts'
import type { Reserve } from './upload-limiter.ts'
import { within } from './waits.ts'

/** A replica that stops never answers. */
const readMsMax = 10_000

export type LogSource = Pick<LocalCore, 'peer' | 'clock'>

interface Gathered {
  readonly commits: readonly SavedCommit[]
  readonly through: Index
  /** More commits wait. */
  readonly isFull: boolean
}

export class CommitLog {
  private readonly core: LogSource

  constructor(core: LogSource) {
    this.core = core
  }

  private get replica() {
    const { replica } = this.core.peer.clients
    if (replica !== undefined) return replica
    throw new HarmonyError('TIMEOUT', 'this host is getting the room from the others; try again')
  }

  get leads(): boolean {
    const { id, clients } = this.core.peer
    return clients.replica?.leader === id
  }

  get cluster(): string {
    return this.replica.cluster
  }

  /** The last entry that the room had when it was opened. */
  get atStart(): Index {
    return this.core.peer.clients.replica?.history.atStart ?? index(0)
  }

  get applied(): Index {
    return this.core.peer.clients.replica?.applied ?? index(0)
  }

  get committed(): Index {
    return this.core.peer.progress().raft.commit
  }

  /** The version of the state after `applied`. */
  get version(): Timestamp {
    return this.core.peer.clients.stateTimestamp
  }

  /** Lets checkpoints drop the log up to this entry. */
  release(through: Index): void {
    this.replica.history.keptAfter = through
  }

  /**
   * Finds a log entry that precedes all commits newer than `version`. Undefined: some have been
   * dropped.
   */
  async find(version: Timestamp): Promise<Index | undefined> {
    if (version === this.version) return this.applied
    const found = await this.answer<Index | 'gone'>(done => this.replica.history.find(version, done))
    return found === 'gone' ? undefined : found
  }

  /** Some of the commits after an entry. */
  read(after: Index): Promise<Part> {
    return this.answer(done => this.replica.history.read(after, done))
  }

  /**
   * Collects the commits that a backup ending at the version `after` lacks, from the log entries
   * after `place`. It takes whole entries, until they exceed `bytesMax`. Undefined: the log has
   * dropped some.
   */
  async gather(
    place: Index,
    after: Timestamp | undefined,
    bytesMax = 0,
    reserve?: Reserve,
  ): Promise<Gathered | undefined> {
    const { applied } = this
    const commits: SavedCommit[] = []
    let through = place
    for (let bytes = 0; through < applied;) {
      if (bytes > bytesMax) return { commits, through, isFull: true }
      await reserve?.(bytes)
      const part = await this.read(through)
      if (part === 'gone' || part.through <= through) return undefined
      for (const { at, wallMs, ops: all } of part.commits) {
        const ops = all.filter(isSavedOp)
        // The first commit shows that the room exists, even if it stays empty.
        if (at <= (after ?? 0) || (ops.length === 0 && (after !== 0 || commits.length > 0))) continue
        commits.push({ at, wallMs, ops })
        for (const op of ops) bytes += bytesOf(op)
      }
      through = part.through
    }
    return { commits, through, isFull: false }
  }

  private answer<T>(ask: (done: (result: T) => void) => void): Promise<T> {
    return within(this.core.clock, readMsMax, new Promise<T>(ask), 'the log of the room could not be read')
  }
}
