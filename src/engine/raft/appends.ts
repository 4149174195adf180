/**
 * Appends that were handed out in a Ready and are not yet known to be durable.
 *
 * A completion may refer to entries that have been truncated and replaced since, even by entries of
 * the same index (ABA: an entry is written, replaced, and written again while the first write is in
 * progress). So each pending append remembers how much of it still describes this log, and a
 * truncation shortens all of them. Because the log file is written in order, a completion then
 * vouches for exactly what is on disk.
 */
import type { Index, PeerId, Term } from '../../base/ids.ts'
import { index } from '../../base/ids.ts'
import type { AppendToken } from './types.ts'

export interface Completed {
  /** Entries up to here are durable, as they stand in the log now. */
  readonly through: Index
  /** The hard state that this append made durable. */
  readonly term: Term
  readonly vote: PeerId | undefined
}

interface Outstanding extends Completed {
  readonly sequence: number
  through: Index
}

export class Appends {
  private outstanding: Outstanding[] = []
  private sequence = 0

  /** Everything that was handed out is durable. */
  get settled(): boolean {
    return this.outstanding.length === 0
  }

  begin(through: Index, term: Term, vote: PeerId | undefined): AppendToken {
    this.sequence++
    this.outstanding.push({ sequence: this.sequence, through, term, vote })
    return { term, lastIndex: through, sequence: this.sequence }
  }

  /** Entries at or after `from` were truncated. */
  truncated(from: Index): void {
    for (const append of this.outstanding) if (append.through >= from) append.through = index(from - 1)
  }

  /**
   * Undefined if this completion was reported before. Completions keep their order, so each one
   * vouches for those before it.
   */
  complete(token: AppendToken): Completed | undefined {
    let last: Completed | undefined
    let done = 0
    while (done < this.outstanding.length && this.outstanding[done]!.sequence <= token.sequence) {
      last = this.outstanding[done]
      done++
    }
    if (done > 0) this.outstanding.splice(0, done)
    return last
  }
}
