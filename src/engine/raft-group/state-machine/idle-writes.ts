/**
 * Records which writes in the log changed nothing: a condition failed, they were repeated, or their
 * session was gone. Readers of the log (`../history.ts`) have to leave them out, and cannot tell
 * from the log alone, because an outcome is decided only when its entry is applied. The list is
 * part of the state machine's metadata, and reaches as far back as the log.
 */

import { type Index, index, type Timestamp } from '../../../base/ids.ts'
import { partitionPoint } from '../../../base/search.ts'

/** Identified by the timestamp that the write would have had, because an entry may hold several. */
export interface IdleWrite {
  readonly index: Index
  readonly at: Timestamp
}

export interface IdleTable {
  /** Nothing is known of the entries up to this one. */
  readonly behind: Index
  /** Ascending. */
  readonly writes: readonly IdleWrite[]
}

export class IdleWrites {
  private behind = index(0)
  private writes: IdleWrite[] = []

  /** Must be called in ascending order. */
  add(at: IdleWrite): void {
    this.writes.push(at)
  }

  /** Whether this write changed nothing. Undefined if the list does not reach back to it. */
  has({ index, at }: IdleWrite): boolean | undefined {
    if (index <= this.behind) return undefined
    return this.writes[partitionPoint(this.writes, write => write.at < at)]?.at === at
  }

  /** The log now starts after this entry. */
  forget(through: Index): void {
    if (through <= this.behind) return
    this.behind = through
    const kept = this.writes.findIndex(({ index }) => index > through)
    this.writes = kept < 0 ? [] : this.writes.slice(kept)
  }

  export(): IdleTable {
    return { behind: this.behind, writes: this.writes }
  }

  import({ behind, writes }: IdleTable): void {
    this.behind = behind
    this.writes = [...writes]
  }
}
