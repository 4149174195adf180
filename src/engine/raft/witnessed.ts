/**
 * What a device does in a group whose voter is a witness, which stores the log and never leads.
 *
 * WIT2  A device without a leader pulls from the witness, and then campaigns. It applies only up to
 *       a commit index that a leader has named.
 */
import { type Index, index, type Term } from '../../base/ids.ts'
import { isWitnessed } from './configuration.ts'
import { cut, isWellFormed, takeEntries } from './follower.ts'
import { termAfter } from './random-terms.ts'
import { becomeFollower, commitThrough, type State } from './state.ts'
import type { Entry, LogPoint } from './types.ts'

/** A part of the log of a witness. */
export interface Pulled {
  /** The witness's term. */
  readonly term: Term
  /** The end of its whole log. */
  readonly last: LogPoint
  readonly prev: LogPoint
  readonly entries: readonly Entry[]
  /** A leader has named it, and it is not beyond these entries. */
  readonly commit: Index
}

/** False if the entries were not taken. */
export function onPulled(state: State, { term, last, prev, entries, commit }: Pulled): boolean {
  const { log } = state
  // A leader counts on what this peer has confirmed, and the answer may be older than that.
  if (state.leader !== undefined) return false
  if (!isWellFormed({ prevIndex: prev.index, prevTerm: prev.term, entries, term })) return false
  const isAhead = last.term > log.lastTerm || (last.term === log.lastTerm && last.index > log.last)
  const mayHaveLaterLeader = state.term >= term && state.term > last.term
  if (term > state.term || isAhead) becomeFollower(state, term, undefined)
  if (!isAhead || !log.matches(prev.index, prev.term)) return false
  const settled = entries[Math.min(entries.length, state.commit - prev.index) - 1]
  if (settled !== undefined && !log.matches(settled.index, settled.term)) return false
  // That leader may still count on an entry that is replaced here. Its heartbeat would commit the
  // new one, so this peer leaves its term.
  if (mayHaveLaterLeader && entries.some(entry => entry.index <= log.last && !log.matches(entry.index, entry.term)))
    becomeFollower(state, termAfter(state.term), undefined)
  if (!takeEntries(state, entries, 0)) return false
  commitThrough(state, commit)
  return true
}

/**
 * A full witness may have refused entries, and the no-op of a new leader would wait behind them.
 * What the only voter lacks is not committed, so the candidate that it has just elected drops them.
 */
export function dropRefused(state: State, stored: LogPoint): void {
  const { log, configurations, commit } = state
  if (state.role !== 'candidate' || !isWitnessed(configurations.lastCommitted) || !isWitnessed(configurations.current))
    return
  if (stored.index >= commit && stored.index < log.last && log.matches(stored.index, stored.term))
    cut(state, index(stored.index + 1))
}
