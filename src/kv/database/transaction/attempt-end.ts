/**
 * Finds out why an attempt has really failed. What its function has thrown may stem from a state
 * that was stale or inconsistent, and then must not reach the caller. Each function here takes the
 * error so far, and returns the one by which to decide on a retry (`next-step.ts`).
 */

import type { Committed } from '../../../api/types.ts'
import { HarmonyError, isHarmonyError, messageOf } from '../../../base/errors.ts'
import { unlessAborted } from '../abort.ts'
import { assertOneMoment, readIn } from './across-spaces.ts'
import { isConflict } from './attempt.ts'
import { unconfirmed } from './chained-run.ts'
import { mayRetry } from './next-step.ts'
import type { Policy } from './policy.ts'
import type { CoreTransaction } from './transaction.ts'

/**
 * The attempt has failed after its function called `tx.commit()`.
 * @throws The error for the caller, if the writes are committed.
 */
export async function afterEarlyCommit(commit: Promise<Committed>, tx: CoreTransaction, error: unknown) {
  // This ends a commit that still waits for writes of documents, which may never finish.
  tx.cancel()
  if (!tx.hasBegunCommit) return error
  try {
    await commit
  } catch (why) {
    return isHarmonyError(why) && why.maybeCommitted ? why : error
  }
  if (!tx.hasWritten) return error
  if (!isHarmonyError(error)) throw error
  const message = `${error.message}. The function had called commit() before, so its writes are committed`
  throw new HarmonyError(error.code, message, { retryable: false, maybeCommitted: true, cause: error })
}

/**
 * An error thrown after reads in several spaces may stem from an inconsistent view. If so, this
 * returns the conflict, so that the function runs again.
 */
export async function afterCheckOfReads(policy: Policy, tx: CoreTransaction, error: unknown): Promise<unknown> {
  // Undefined if the commit, the time limit or the caller has ended it, and not the function.
  const read = tx.readBeforeAbort ?? (tx.ended() === undefined ? readIn(tx.parts) : undefined)
  if (read === undefined || mayRetry(error, policy)) return error
  try {
    const check = () => assertOneMoment(tx.parts, read, { ...policy, timeoutMs: tx.leftMs() })
    await unlessAborted(policy.read(check), policy.signal, false)
    return error
  } catch (why) {
    const isUnchecked = isHarmonyError(why, 'ABORTED') || policy.callMs === Infinity
    return isUnchecked || isHarmonyError(why, 'CONFLICT') ? why : error
  }
}

/**
 * Whether the error may reveal what the attempt has read, because the database did not cause it.
 */
export function needsConfirmation(tx: CoreTransaction, error: unknown): boolean {
  if (isConflict(tx.outcome)) return false
  if (error === tx.end) return !isHarmonyError(error, 'TIMEOUT') && !isHarmonyError(error, 'NO_QUORUM')
  if (tx.hasBegunCommit && isHarmonyError(error) && error.maybeCommitted) return false
  // A refusal of the commit reveals nothing either. A bound is judged only after the checks (ADD5).
  return tx.reads.chained === undefined || tx.refusal === undefined || error !== tx.refusal
}

/**
 * The function has failed on a state that was only presumed (PRESUME1, CHAIN4). Returns `error` if
 * that state is confirmed, and otherwise the failure of the confirmation.
 */
export async function afterConfirmation({ signal }: Policy, tx: CoreTransaction, error: unknown): Promise<unknown> {
  // A function may have caught the conflict of its own `commit`, and thrown what it has read.
  if (tx.reads.chained !== undefined && isConflict(tx.outcome) && !isHarmonyError(error, 'CONFLICT'))
    return unconfirmed()
  if (!needsConfirmation(tx, error)) return error
  try {
    await unlessAborted(tx.reads.presumption!.confirm(), signal, false)
    return error
  } catch (why) {
    return why
  }
}

/**
 * Marks the last error of a call as `maybeCommitted`, because an earlier attempt had an unknown
 * outcome. That attempt may even be the cause: the function can fail on finding its own writes.
 */
export function afterUnknown(error: unknown): unknown {
  if (isHarmonyError(error) && error.maybeCommitted) return error
  const known = isHarmonyError(error) ? error : undefined
  // If the function failed on its own earlier write, a retry would too, without this warning.
  const advice =
    known?.retryable === true
      ? 'call it again with the same idempotencyKey'
      : 'look for what it writes before you call it again'
  const message = `${messageOf(error)}. An earlier attempt may have been committed: ${advice}`
  // The reason that the function gave to `abort` stays the cause.
  const cause = known?.cause ?? error
  const details = { retryable: known?.retryable === true, issues: known?.issues, maybeCommitted: true, cause }
  return new HarmonyError(known?.code ?? 'COMMIT_UNKNOWN', message, details)
}
