/**
 * The fallback of large writes.
 *
 * A commit may write `batchOpsMax` keys. Index entries come on top of that, up to `commitKeysMax`,
 * and a commit that uses this allowance is large. A large commit may never succeed: it can lose
 * every conflict, or be too slow. Apps know a remedy only for TOO_LARGE, which they catch in order
 * to write in batches. So when a large attempt fails by its size, the write falls back to the small
 * limit, where it fails with TOO_LARGE.
 *
 * Three retry loops ask `failsBySize`: that of transactions, that of writes to collections, and
 * that of a host for its guests. Each gets different errors, so each describes its own failure.
 */
import { isHarmonyError } from '../../../base/errors.ts'
import type { LostConflicts } from '../../ports/conflicts.ts'

/**
 * How many keys an attempt may write, including index entries.
 * - `small`: `batchOpsMax`. For the fallback, and for code that splits its work on TOO_LARGE.
 * - `large`: `commitKeysMax`. For a caller that can fall back, and for a trial without a commit.
 */
export type WriteLimit = 'small' | 'large'

export interface FailedAttempt {
  /** It has written or planned more than `batchOpsMax` keys. */
  readonly isLarge: boolean
  /** Set if it has lost a conflict: the call's conflicts so far, and the call's limits. */
  readonly conflicts?:
    | { readonly lost: LostConflicts; readonly untilMs: number; readonly timeoutMs: number; readonly retries?: number }
    | undefined
  /** A read was refused. The small limit might have stopped the function with reads to spare. */
  readonly isOutOfReads?: boolean
  /** A quota or a size limit has refused it. */
  readonly isOverLimit?: boolean
  /** Its time ran out before the commit. A timeout at the commit says nothing about the size. */
  readonly isTooSlow?: boolean
}

/** Whether the write should fall back, because another large attempt would likely fail, too. */
export function failsBySize({ isLarge, conflicts, isOutOfReads, isOverLimit, isTooSlow }: FailedAttempt): boolean {
  if (!isLarge) return false
  if (isOutOfReads || isOverLimit || isTooSlow) return true
  // Any write loses a conflict now and then, so a large one may use half of the call on retries.
  return conflicts?.lost.haveTakenHalf(conflicts.untilMs, conflicts.timeoutMs, conflicts.retries) ?? false
}

/**
 * The error for the caller. If TOO_LARGE escapes the function at the small limit, the app has no
 * fallback. The error of the large attempt then says more, and may be the function's own.
 * @param outOfReads That error, if the large attempt had run out of reads.
 */
export const errorAfterFallback = (error: unknown, outOfReads: unknown): unknown =>
  isHarmonyError(error, 'TOO_LARGE') ? (outOfReads ?? error) : error
