/**
 * The timestamp oracle, from which a leader takes commit timestamps. A timestamp is a counter, not
 * a time, and becomes the version of the values that its commit writes. Each one is larger than
 * every earlier one, whichever leader issued it, and larger than any timestamp that was read: reads
 * see only applied versions, and a leader issues timestamps only once it has applied everything
 * that earlier leaders stamped.
 *
 * Each group has an oracle of its own, in the memory of its leader, because the log is what
 * survives the leader. So timestamps compare only within one group. For one order of all groups,
 * they would share an oracle, and issuing a timestamp would take a message. That oracle would have
 * to persist an upper limit through Raft before it issues timestamps up to it, so that a new leader
 * can start above it. And it would have to confirm its leadership once for each batch, as a read
 * does, because a deposed oracle would issue the timestamps of its successor again.
 */
import { type Index, type Term, type Timestamp, timestamp } from '../../base/ids.ts'

export class LocalOracle {
  /** The newest timestamp issued here. */
  private newest = timestamp(0)
  /** Once `index` is applied, this leader knows every timestamp that earlier leaders issued. */
  private leadingSince: { readonly term: Term; readonly index: Index } | undefined

  /**
   * Whether timestamps may be issued. `lastIndex` is the current end of the log of the leader of
   * `term`.
   */
  ready({ term, lastIndex }: { readonly term: Term; readonly lastIndex: Index }, applied: Index): boolean {
    // At the first call in a term, the log ends with the term's no-op or later, so it contains all
    // entries of earlier leaders.
    if (this.leadingSince?.term !== term) this.leadingSince = { term, index: lastIndex }
    return applied >= this.leadingSince.index
  }

  /**
   * The timestamp to issue next.
   * @param known That of the newest command applied here.
   */
  next(known: Timestamp): Timestamp {
    return timestamp(Math.max(known, this.newest) + 1)
  }

  /** Records that all timestamps up to `at` are issued. */
  given(at: Timestamp): void {
    this.newest = at
  }
}
