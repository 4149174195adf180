/**
 * Terms that no two leaderships share, even if their voter was put back to an old copy.
 *
 *   term = election number * 2^26 + a random epoch from 1 to 2^26 - 1
 *
 * Raft takes entries with the same index and term for equal. With a witness that rests on one disk,
 * so candidates draw their term. A term below 2^26 is a plain election number.
 */
import { type Term, term } from '../../base/ids.ts'

const epochs = 2 ** 26

/** The term that users see. */
export const electionOf = (of: number): number => (of < epochs ? of : Math.floor(of / epochs))

export const isRandomTerm = (of: Term): boolean => of > epochs && of % epochs !== 0

/** @param random Undefined: devices vote, and so their candidates must share each term. */
export function termAfter(of: Term, random?: number): Term {
  const next = (electionOf(of) + 1) * epochs + (random === undefined ? 0 : 1 + (random % (epochs - 1)))
  return term((random === undefined && of < epochs) || !Number.isSafeInteger(next) ? of + 1 : next)
}
