/**
 * Terms that no two leaders share, even if their only voter was restored from a backup.
 *
 * Raft treats entries with the same index and term as equal, because a term has only one leader.
 * With a witness as the only voter, that depends on one disk: a restored witness has forgotten its
 * vote, and would grant the same term again. So each candidate adds a random part to its term:
 *
 *   term = election number * 2^26 + a random epoch from 1 to 2^26 - 1
 *
 * A term below 2^26 is a plain election number.
 */
import { type Term, term } from '../../base/ids.ts'

const epochs = 2 ** 26

/** The election number of a term, which is what users see as the term. */
export const electionOf = (of: number): number => (of < epochs ? of : Math.floor(of / epochs))

export const isRandomTerm = (of: Term): boolean => of > epochs && of % epochs !== 0

/** Far more elections than fail in a row, or lie between a backup and its restore. */
const restoreElections = 4096

/**
 * The term of a witness that was restored from a backup. A higher term is always safe, and its leap
 * tells the next leader of the restore.
 */
export const termAfterRestore = (of: Term): Term => term((electionOf(of) + 2 * restoreElections) * epochs)

export const hasRestoreBetween = (earlier: Term, later: Term): boolean =>
  isRandomTerm(later) && electionOf(later) - electionOf(earlier) >= restoreElections

/**
 * The term of the next election.
 * @param random Undefined where devices vote: rival candidates must then compete in the same term.
 */
export function termAfter(of: Term, random?: number): Term {
  const next = (electionOf(of) + 1) * epochs + (random === undefined ? 0 : 1 + (random % (epochs - 1)))
  return term((random === undefined && of < epochs) || !Number.isSafeInteger(next) ? of + 1 : next)
}
