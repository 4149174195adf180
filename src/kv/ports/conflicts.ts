/**
 * Helpers for conditional writes: the condition on a key's version, the history within which
 * versions can be compared, and the count of conflicts that a retry loop has lost.
 *
 * Versions count from 1 in each cluster that was not restored. So when a peer replaces its data
 * with those of another cluster, a new *history* begins, in which the same versions name other
 * data.
 */
import { HarmonyError, isHarmonyError } from '../../base/errors.ts'
import { timestamp } from '../../base/ids.ts'
import { firstReference } from '../../engine/cluster/clients/session-limits.ts'
import type { WriteCheck } from '../../engine/raft-group/state-machine/command.ts'
import { parseVersion } from '../../engine/raft-group/versioned.ts'
import { invalid, type Name, nameText, shown } from '../options/options.ts'

/**
 * The condition that a key still has the version of an earlier read, or is absent (null).
 * @throws VALIDATION, or CONFLICT for a version that this database has never used, because no key
 *   can match it.
 */
export function checkOf(key: Uint8Array, version: unknown, name: Name): WriteCheck {
  if (version === null) return { key, at: timestamp(0) }
  if (typeof version !== 'string')
    throw invalid(
      `${nameText(name)} must be a version that a read returned, or null for "absent", not ${shown(version)}: pass entry?.version ?? null, or remove it to write without a condition`,
    )
  const at = parseVersion(version)
  // 0 is the version of a transaction's own writes. In a check it would mean "absent", and the
  // highest numbers would refer to other writes (CHAIN1).
  if (at === undefined || at === 0 || at >= firstReference)
    throw conflict(`no key has ever had the version "${version}"; pass a version that a read returned`)
  return { key, at }
}

/** The history that a snapshot belongs to. Its name begins with that. */
export const historyOf = (state: string): string => (state.includes('.') ? state.slice(0, 8) : '')

/** What `historyOf` returns for the snapshots of this cluster. */
export const historyIn = (cluster: string): string => cluster.slice(0, 8)

/** The prefix of a detached snapshot's name (`CoreSnapshot.isDetached`). Its history follows. */
export const detachedMark = 'former.'

/** A part of the name of the empty state that live results show after `discard-local`. */
export const emptiedMark = '.emptied'

/** As `historyOf`, but a detached state counts for the cluster whose data it has. */
export const historyShownBy = (state: string): string =>
  historyOf(state.startsWith(detachedMark) ? state.slice(detachedMark.length) : state)

/** The part of `Data.timeline` that is equal on all peers. */
export const clusterIn = (timeline = ''): string => timeline.split('/', 1)[0]!

export const conflict = (message: string): HarmonyError => new HarmonyError('CONFLICT', message, { retryable: false })

/** Makes a conflict retryable, because a new attempt reads the present versions. */
export function retryableConflict(error: unknown): unknown {
  if (!isHarmonyError(error, 'CONFLICT') || error.retryable) return error
  return new HarmonyError('CONFLICT', `another write came first: ${error.message}`, { retryable: true, cause: error })
}

export const retriesDefault = 30

/** Counts the conflicts of one call that retries, and estimates how long an attempt takes. */
export class LostConflicts {
  private count = 0
  private lastMs = Number.NEGATIVE_INFINITY
  /** The duration of the fastest attempt. */
  private attemptMs = Number.POSITIVE_INFINITY
  /** The last result of `add`. */
  private neededMs = Number.NEGATIVE_INFINITY
  /** While a retry runs without a read round: the duration of the attempt before, which had one. */
  private withRoundMs = 0

  /**
   * Records a conflict, and returns the time at which another attempt would be done. The caller
   * starts none that its deadline would cut short, because that would leave the outcome unknown.
   */
  add(nowMs: number): number {
    const tookMs = nowMs - this.lastMs
    // The first attempt may also have waited for an election, so add no more than this one took.
    this.attemptMs = Math.min(this.attemptMs, Math.max(tookMs, Math.min(this.withRoundMs, 2 * tookMs)))
    this.withRoundMs = 0
    this.lastMs = nowMs
    // After few losses the next attempt may well win, so the estimate has no safety margin.
    this.neededMs = ++this.count === 1 ? nowMs : nowMs + (this.count < 5 ? 1 : 1.5) * this.attemptMs
    return this.neededMs
  }

  /**
   * The first retry reuses the read round of the first attempt, which began at this time (RETRY1).
   * Later attempts need a round again, so this quick one must not lower the estimate.
   */
  savesRound(beganMs: number): void {
    this.withRoundMs = this.lastMs - beganMs
  }

  /** Excludes a wait from the estimate, because the next attempt will not repeat it. */
  leaveOut(waitedMs: number): void {
    this.lastMs += waitedMs
  }

  /** Whether conflicts have used up half of a call's retries, or of its time. */
  haveTakenHalf(untilMs: number, timeoutMs: number, retries = retriesDefault): boolean {
    return 2 * this.count > retries || 2 * (untilMs - this.neededMs) < timeoutMs
  }

  /** After several conflicts, reports them as the reason why the time or a rate limit ran out. */
  explaining(error: unknown): unknown {
    const isSpent = (isHarmonyError(error, 'TIMEOUT') || isHarmonyError(error, 'CONFLICT')) && error.retryable
    return isSpent && !error.maybeCommitted && this.count > 2 ? this.error(error.message, error) : error
  }

  error(why: string, cause?: unknown): HarmonyError {
    const message = `this call has lost too many conflicts with other writes (${this.count}): ${why}`
    return new HarmonyError('CONFLICT', message, { retryable: true, cause })
  }
}

/** QUEUE3 */
export const overtaken = (): HarmonyError =>
  new HarmonyError(
    'CONFLICT',
    'this write had to be repeated, but a later one has committed meanwhile, which it could overwrite; nothing was written. Write again if it is still needed',
    { retryable: true },
  )
