/**
 * Lets a database with one peer open without a write to the disk. Such a peer elects itself at each
 * start: it enters the next term, votes for itself, and appends an empty entry, which commits all
 * of its log. Raft would sync all that first. But after a crash the peer would do exactly the same
 * again, so losing these records costs nothing.
 *
 * LONE1  The records of this election count as durable at once. They wait in the buffer of the log,
 *       and are written with the first record that follows them. Without one, closing drops them.
 * LONE2  No message leaves before they are durable. A new member could otherwise get an entry of a
 *       term that this peer forgets, and in which it then appends another entry at that index.
 */
import { membersOf } from '../raft/configuration.ts'
import type { Raft } from '../raft/raft.ts'
import { termAfter } from '../raft/random-terms.ts'
import type { RestoredLog } from '../raft/types.ts'
import type { Wal } from '../storage/wal/wal.ts'

export class LoneElection {
  private readonly raft: Raft
  private readonly wal: Wal
  /** The term and the entry of the election. Undefined: the peer did not start alone. */
  private readonly result: { readonly term: number; readonly index: number } | undefined
  /** The log that was found says that all of it is committed. */
  private readonly wasCommitted: boolean
  /** The offset at which the election's records end in the log. */
  private endLsn = 0

  constructor(raft: Raft, { hardState, lastIndex }: RestoredLog, wal: Wal) {
    this.raft = raft
    this.wal = wal
    this.wasCommitted = hardState.commit === lastIndex
    const { id, configuration } = raft.status()
    const isAlone = configuration.voters.includes(id) && membersOf(configuration).length === 1
    if (isAlone) this.result = { term: termAfter(hardState.term), index: lastIndex + 1 }
  }

  /** Nothing else has changed the term, the vote or the log since the start. */
  get isAllThatHappened(): boolean {
    const { raft, result } = this
    if (result === undefined || raft.commit > result.index) return false
    const { id, term, vote, lastIndex } = raft.status()
    return term === result.term && vote === id && lastIndex <= result.index
  }

  /**
   * Not even the commit index has to be written, because the log was fully committed at the start.
   * Otherwise a tick writes it. No read waits for that, because opening has made the entries
   * durable.
   */
  get leavesLogAsFound(): boolean {
    return this.wasCommitted && this.isAllThatHappened
  }

  /** The election's records are not durable yet, so no message may leave (LONE2). */
  get isUnwritten(): boolean {
    return this.wal.durableLsn < this.endLsn
  }

  /** Call it after each append of the election's records. */
  appended(): void {
    this.endLsn = this.wal.endLsn
  }
}
