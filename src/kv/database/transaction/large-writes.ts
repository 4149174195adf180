/**
 * When a large write gives up.
 *
 * A commit may write `batchOpsMax` keys. Index entries come on top of that, up to `commitKeysMax`,
 * and a commit that uses this allowance is large. A large commit may never succeed: it can lose
 * every conflict, or be too slow. CONFLICT or TIMEOUT would tell the caller to try the same again,
 * so the call fails with TOO_LARGE, which tells it to write in batches.
 *
 * Three retry loops ask `failsBySize`: that of transactions, that of writes to collections, and
 * that of a host for its guests. Each gets different errors, so each describes its own failure.
 *
 * The caller's function does not see that error. A transaction from a peer's `begin` keeps its own
 * error, because its caller decides whether to repeat it. A `signal` gives ABORTED as usual, so
 * only `timeoutMs` reveals that a write is too large for its time.
 *
 * A call that may have committed keeps its own error, because the app's batches would repeat its
 * writes.
 *
 * `commitKeysMax` must stay far below 400,000 rows, the most that a member takes in one answer
 * (`sync/protocol/compact-commits.ts`).
 */
import { detailsOf } from '../../../base/error-details.ts'
import { type HarmonyError, isHarmonyError } from '../../../base/errors.ts'
import { batchOpsMax } from '../../options/limits.ts'
import type { LostConflicts } from '../../ports/conflicts.ts'
import { tooLargeCommit } from './own-writes.ts'

export interface FailedAttempt {
  /** It has written or planned more than `batchOpsMax` keys. */
  readonly isLarge: boolean
  /** This attempt or an earlier one may have committed, so batches could repeat its writes. */
  readonly mayBeCommitted: boolean
  /** Set if it has lost a conflict: the call's conflicts so far, and the call's limits. */
  readonly conflicts?:
    | { readonly lost: LostConflicts; readonly untilMs: number; readonly timeoutMs: number; readonly retries?: number }
    | undefined
  /** A quota has refused it. */
  readonly isOverQuota?: boolean
  /** Its time ran out before the commit. A timeout at the commit says nothing about the size. */
  readonly isTooSlow?: boolean
}

/** Whether to give up with `failedBySize`, because another attempt would likely fail, too. */
export function failsBySize({ isLarge, mayBeCommitted, conflicts, isOverQuota, isTooSlow }: FailedAttempt): boolean {
  if (!isLarge || mayBeCommitted) return false
  if (isOverQuota || isTooSlow) return true
  // Any write loses a conflict now and then, so a large one may use half of the call on retries.
  return conflicts?.lost.haveTakenHalf(conflicts.untilMs, conflicts.timeoutMs, conflicts.retries) ?? false
}

/** @param cause The error of the last attempt. It is not quoted, as guests get the message. */
export function failedBySize(cause: unknown): HarmonyError {
  const { limit } = detailsOf(cause)
  let why = isHarmonyError(cause, 'TIMEOUT') ? 'is too slow' : 'conflicts with other writes'
  if (limit !== undefined) why = `exceeds the quota ${limit}`
  return tooLargeCommit(
    `this write has over ${batchOpsMax} keys, including index entries and indexed words, and ${why}`,
    cause,
  )
}

/** Unwraps the TIMEOUT of `failedBySize`: a slow trial says nothing about the real write. */
export const asTrialError = (error: unknown): unknown =>
  isHarmonyError(error, 'TOO_LARGE') && isHarmonyError(error.cause, 'TIMEOUT') ? error.cause : error
