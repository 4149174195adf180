/**
 * Raft's additions for a group whose only voter is a witness: a server that stores the log and
 * votes, but never leads. The other members, the *devices*, are learners that may be elected.
 *
 * The witness may have entries that no running device has, and as it never leads, it cannot push
 * them. So a device *pulls* them, which ordinary Raft has no need for.
 *
 * WIT2  A device without a leader pulls from the witness, and then campaigns. It applies only up to
 *       a commit index that a leader has announced.
 *
 * A pull that replaces an entry may end the term. A leader whose entries the witness lacks may
 * still count on the old entry, and its heartbeat would commit the new one.
 */
import { type Index, index, type Term } from '../../base/ids.ts'
import { isWitnessed } from './configuration.ts'
import { cut, isWellFormed, takeEntries } from './follower.ts'
import { termAfter } from './random-terms.ts'
import { becomeFollower, commitThrough, type State } from './state.ts'
import type { Entry, LogPoint } from './types.ts'

/** The answer to a pull: a range of the witness's log. */
export interface Pulled {
  /** The witness's term. */
  readonly term: Term
  /** The end of its whole log. */
  readonly last: LogPoint
  readonly prev: LogPoint
  readonly entries: readonly Entry[]
  /** A commit index that a leader has announced. It is not beyond these entries. */
  readonly commit: Index
}

/** Appends pulled entries, if the witness's log is ahead. False if they were not taken. */
export function onPulled(state: State, { term, last, prev, entries, commit }: Pulled): boolean {
  const { log } = state
  // A leader relies on what this peer has acknowledged, and the pulled entries may be older.
  if (state.leader !== undefined) return false
  if (!isWellFormed({ prevIndex: prev.index, prevTerm: prev.term, entries, term })) return false
  const isAhead = last.term > log.lastTerm || (last.term === log.lastTerm && last.index > log.last)
  const mayHaveLaterLeader = state.term >= term && state.term > last.term
  if (term > state.term || isAhead) becomeFollower(state, term, undefined)
  if (!isAhead || !log.matches(prev.index, prev.term)) return false
  const settled = entries[Math.min(entries.length, state.commit - prev.index) - 1]
  if (settled !== undefined && !log.matches(settled.index, settled.term)) return false
  // This peer may have acknowledged an entry to a leader whose entries the witness lacks. If that
  // entry is replaced here, the leader's heartbeat would commit the replacement. So this peer moves
  // to a later term, in which it refuses that leader.
  if (mayHaveLaterLeader && entries.some(entry => entry.index <= log.last && !log.matches(entry.index, entry.term)))
    becomeFollower(state, termAfter(state.term), undefined)
  if (!takeEntries(state, entries, 0)) return false
  commitThrough(state, commit)
  return true
}

/**
 * A full witness may have refused entries, and the no-op of a new leader would wait behind them. An
 * entry that the only voter lacks is not committed, so the candidate that the witness has just
 * elected drops them.
 * @param stored The last entry that the witness has.
 */
export function dropRefused(state: State, stored: LogPoint): void {
  const { log, configurations, commit } = state
  if (state.role !== 'candidate' || !isWitnessed(configurations.lastCommitted) || !isWitnessed(configurations.current))
    return
  if (stored.index >= commit && stored.index < log.last && log.matches(stored.index, stored.term))
    cut(state, index(stored.index + 1))
}
