/**
 * What a call of `transaction` does after a failed attempt, as a pure state machine. `call.ts`
 * carries the steps out, and reports how each wait has ended.
 *
 * A retry follows a conflict, a deadlock or an expired snapshot, while the call has retries and
 * time left. After an unknown outcome, a retry could apply the writes twice, so it needs an
 * idempotency key. Any other error reaches the caller. Without a time limit, a commit also waits
 * through outages (`patience.ts`), and conflicts are retried for as long as it takes.
 *
 * Repeating blindly can fail for ever, so the next attempt adapts:
 *
 *   what happens                        what the next attempt does
 *   a first conflict, and few others    starts at once
 *   further conflicts                   pauses for a random time, with exponential backoff
 *   over 1 in 8 of all attempts fail    queues for its keys (`contended-keys.ts`)
 *   a pending commit outdates a read    queues, and then reads that commit (`chain.ts`)
 *   other clients win twice             queues at the leader (`right-of-way.ts`)
 *   reads in several spaces disagree    reads snapshots of one moment (`across-spaces.ts`)
 *
 * A large write that fails by its size gets no further attempt (`large-writes.ts`).
 * docs/internals/transactions.md has the reasons for these choices.
 */

import { unreachable } from '../../../base/assert.ts'
import { backoffMs } from '../../../base/backoff.ts'
import { detailsOf } from '../../../base/error-details.ts'
import { type HarmonyError, isHarmonyError } from '../../../base/errors.ts'
import { type LostConflicts, retriesDefault, retryableConflict } from '../../ports/conflicts.ts'
import { isOutage } from '../patience.ts'
import { BacklogError } from '../waiting-calls.ts'
import { isConflict, type Outcome, type Reads } from './attempt.ts'
import { type FailedAttempt, failedBySize, failsBySize } from './large-writes.ts'
import type { Policy } from './policy.ts'
import { lossesMax } from './right-of-way.ts'

const pauseMsMax = 100
/** Beyond the usual number of retries, as while a prepared transaction locks a key for hours. */
const longPauseMsMax = 1000
/**
 * After this many inconsistent reads of several spaces in a row, writers are made to wait while the
 * next attempt takes its snapshots.
 */
const momentAfter = 3
/** A transaction that was too slow for its turn waits for a new one once in this many retries. */
const slowTurnEvery = 4

/** What a call has learnt from its attempts so far. */
export interface Attempts {
  readonly retries: number
  /** The retries for errors that no other writer has caused. */
  readonly doubts: number
  /** How many attempts in a row have failed to read one state. */
  readonly inconsistentReads: number
  /** An attempt has ended with an unknown outcome. */
  readonly mayBeCommitted: boolean
  /** An attempt has presumed a state that turned out to be stale (PRESUME5). */
  readonly wasStale: boolean
  /** An attempt has touched several spaces. */
  readonly isAcross: boolean
  /** The latest wait for a turn has ended with one. */
  readonly hadTurn: boolean
  /** The call has waited for a turn without getting it, and commits without one. */
  readonly hasWaited: boolean
  /** The function has outlasted a turn, so a new turn may delay other transactions again. */
  readonly isSlow: boolean
  /** The next attempt may read pending writes. */
  readonly mayChain: boolean
  /** CHAIN6 */
  readonly wasVoid: boolean
  /** Its idempotency key is known to be used, so its commit competes with no other. */
  readonly isRepeated: boolean
  /** The commits that have lost since the call began, or last asked for the right of way. */
  readonly losses: number
  /** It holds the lock of PRIO1. Otherwise `call.ts` releases it. */
  readonly hasWay: boolean
}

export const noAttempts: Attempts = {
  retries: 0,
  doubts: 0,
  inconsistentReads: 0,
  mayBeCommitted: false,
  wasStale: false,
  isAcross: false,
  hadTurn: false,
  hasWaited: false,
  isSlow: false,
  mayChain: false,
  wasVoid: false,
  isRepeated: false,
  losses: 0,
  hasWay: false,
}

/** How an attempt has failed. `attempt-end.ts` finds that out. */
export interface AttemptEnd {
  readonly type: 'attempt'
  readonly outcome: Outcome
  readonly error: unknown
  /** It has failed to read one state, and not to commit its writes. */
  readonly wasReading: boolean
  readonly wasStale: boolean
  readonly isAcross: boolean
  readonly hasLocks: boolean
  readonly isLarge: boolean
  /** The leader takes chains, and the attempt has done nothing that CHAIN6 rules out. */
  readonly isChainable: boolean
  /** The leader knows PRIO3, and the attempt has quickly written keys that its call could lock. */
  readonly mayLock: boolean
  /** Its commit has found a newer version, and not the lock of a prepared transaction. */
  readonly isOutraced: boolean
  /** Many of this process's attempts fail at present. */
  readonly isContended: boolean
  /** The call's conflicts, including this one. Undefined before the first. */
  readonly lost: LostConflicts | undefined
  readonly deadlineMs: number
  /** The call's time that another attempt would leave over. */
  readonly leftMs: number
}

interface WayEnd {
  readonly type: 'way'
  readonly isGranted: boolean
  /** This process has a pending commit of one of the call's keys. */
  readonly isPending: boolean
}

interface TurnEnd extends Omit<WayEnd, 'type'> {
  readonly type: 'turn'
  /** Another call of this process has the right of way for one of the keys. */
  readonly hasHolder: boolean
}

export type Event = AttemptEnd | TurnEnd | WayEnd

/** How an attempt begins. */
export interface Start {
  readonly reads: Reads | 'moment'
  /** RETRY1, PRESUME5 */
  readonly reusesRound: boolean
}

/** `pauseMs` is the upper end of a random pause that comes first, or 0. */
export type Step =
  | { readonly type: 'reject'; readonly error: unknown }
  /** No retry of the app's: the commit was not sent, and the same attempt is made again. */
  | ({ readonly type: 'outage'; readonly error: HarmonyError } & Start)
  | ({ readonly type: 'retry'; readonly pauseMs: number } & Start)
  | { readonly type: 'turn' | 'way'; readonly pauseMs: number }
  | { readonly type: 'way' }

/** The last attempt cannot run again, so it must not lose by an old state (PRESUME2). */
export function readsOf(policy: Policy, { retries, isAcross, wasStale }: Attempts): Reads {
  if (policy.presumes === 'nowhere' || retries >= policy.retries) return 'snapshot'
  // A commit across spaces needs the round anyway.
  return policy.presumes === 'anywhere' && !isAcross && !wasStale ? 'presumedAnywhere' : 'presumed'
}

export function nextStep(policy: Policy, past: Attempts, event: Event): [Step, Attempts] {
  switch (event.type) {
    case 'attempt':
      return afterAttempt(policy, past, event)
    case 'turn':
      return afterTurn(policy, past, event)
    case 'way':
      return afterWay(policy, past, event)
    default:
      return unreachable(event)
  }
}

function afterAttempt(policy: Policy, before: Attempts, end: AttemptEnd): [Step, Attempts] {
  const { error, outcome } = end
  const seen: Attempts = {
    ...before,
    wasStale: before.wasStale || end.wasStale,
    isAcross: before.isAcross || end.isAcross,
    inconsistentReads: end.wasReading ? before.inconsistentReads + 1 : 0,
  }
  // STAY1: only the commit can have met an outage.
  if (policy.callMs === Infinity && outcome === 'failed' && isOutage(error))
    return [
      { type: 'outage', error, ...startOf(policy, seen, end.wasStale) },
      { ...seen, hasWay: false },
    ]
  const refusal = refusalOf(policy, seen, end)
  if (refusal !== undefined) return [{ type: 'reject', ...refusal }, seen]
  const past = counted(policy, seen, end)
  // PRIO1. A holder must not wait for a turn, whose owner may be waiting for the lock.
  if (past.hasWay || outcome === 'repeated') return [retryAtOnce(policy, past, past.mayChain), past]
  const maxMs = end.leftMs === Infinity && seen.retries > retriesDefault ? longPauseMsMax : pauseMsMax
  const pauseMs = backoffMs({ minMs: 1, maxMs }, seen.retries)
  const isDue = past.losses >= lossesMax
  const isHot = end.isContended || isDue || outcome === 'outdated' || outcome === 'void'
  const mayQueue = !end.isAcross && !past.isRepeated && (!past.isSlow || seen.retries % slowTurnEvery === 0)
  // PRIO2. It makes up for the pauses that it has skipped under the lock.
  if (seen.hasWay && end.isOutraced && past.losses > lossesMax)
    return [{ type: mayQueue ? 'turn' : 'way', pauseMs: (lossesMax + 1) * pauseMs }, past]
  // An attempt that lost during its turn lost to another peer, or to a call without a turn.
  if (isConflict(outcome) && isHot && mayQueue)
    return [{ type: 'turn', pauseMs: past.hadTurn && outcome !== 'void' ? pauseMs : 0 }, past]
  if (isDue && end.isOutraced) return [{ type: 'way' }, past]
  const { reads, reusesRound } = startOf(policy, past, isConflict(outcome) || end.wasStale)
  const needsMoment = end.isAcross && policy.isolation !== 'read-committed' && past.inconsistentReads >= momentAfter
  const pauses = seen.retries > 0 || end.isContended
  return [{ type: 'retry', pauseMs: pauses ? pauseMs : 0, reads: needsMoment ? 'moment' : reads, reusesRound }, past]
}

/** Adds an attempt that is followed by another. */
function counted(policy: Policy, seen: Attempts, end: AttemptEnd): Attempts {
  const { outcome } = end
  const retries = seen.retries + 1
  const isRepeated = seen.isRepeated || outcome === 'repeated'
  const wasVoid = seen.wasVoid || outcome === 'void'
  // A run that turns out void needs one more retry.
  const mayChain = policy.chains && end.isChainable && !wasVoid && !isRepeated && retries < policy.retries
  // A holder that its own process has outdated would only spin, unless it can read those writes.
  const keepsWay = seen.hasWay && (end.isOutraced || (outcome === 'outdated' && mayChain))
  const losses = end.mayLock ? seen.losses + (end.isOutraced || keepsWay ? 1 : 0) : 0
  return {
    ...seen,
    retries,
    doubts: seen.doubts + (isDoubt(end) ? 1 : 0),
    mayBeCommitted: seen.mayBeCommitted || isHarmonyError(end.error, 'COMMIT_UNKNOWN'),
    isRepeated,
    wasVoid,
    mayChain,
    losses,
    hasWay: keepsWay && end.mayLock && losses <= lossesMax,
  }
}

function afterTurn(policy: Policy, before: Attempts, { isGranted, isPending, hasHolder }: TurnEnd): [Step, Attempts] {
  const past = { ...before, hadTurn: isGranted, hasWaited: before.hasWaited || !isGranted }
  const chains = isGranted && isPending && past.mayChain
  // It asks even if it could chain, or old losers would chain behind new ones for ever. One that
  // has given up its turn would only lengthen the leader's queue for this process.
  if (isGranted && past.losses >= lossesMax && !(chains && hasHolder)) return [{ type: 'way' }, past]
  return [retryAtOnce(policy, past, chains, isGranted), past]
}

/** The last holder has released the keys after its commit, which has reached this peer by now. */
function afterWay(policy: Policy, before: Attempts, { isGranted, isPending }: WayEnd): [Step, Attempts] {
  const past = { ...before, losses: 0, hasWay: isGranted }
  const chains = past.mayChain && (isGranted || isPending)
  return [{ type: 'retry', pauseMs: 0, reads: chains ? 'chain' : readsOf(policy, past), reusesRound: false }, past]
}

function retryAtOnce(policy: Policy, past: Attempts, chains: boolean, hasTurn = false): Step {
  if (chains) return { type: 'retry', pauseMs: 0, reads: 'chain', reusesRound: false }
  return { type: 'retry', pauseMs: 0, ...startOf(policy, past, true, hasTurn) }
}

/** @param hasCaughtUp A lost commit or a read round has just brought this peer up to date. */
function startOf(policy: Policy, past: Attempts, hasCaughtUp: boolean, hasTurn = false): Start {
  const mayReuse = (hasTurn && past.retries === 1) || (hasCaughtUp && policy.callMs === Infinity)
  return { reads: readsOf(policy, past), reusesRound: mayReuse && past.retries < policy.retries }
}

const isDoubt = ({ outcome, hasLocks }: AttemptEnd): boolean => !isConflict(outcome) && !hasLocks

/** The error for the caller. Undefined if another attempt may succeed. */
function refusalOf(policy: Policy, past: Attempts, end: AttemptEnd): { readonly error: unknown } | undefined {
  const { error, lost } = end
  // Without a time limit, a commit has already waited for its outcome (STAY3).
  const isUnknown = policy.callMs === Infinity && isHarmonyError(error) && error.maybeCommitted
  if (isUnknown || (policy.callMs === Infinity && error instanceof BacklogError)) return { error }
  if (isDoubt(end) && past.doubts >= policy.doubtsMax) return { error }
  if (failsBySize(sizeOf(policy, past, end))) return { error: failedBySize(error) }
  const hasLost = isConflict(end.outcome)
  if (past.retries < policy.retries && end.leftMs > 0 && (hasLost || mayRetry(error, policy))) return undefined
  const last = hasLost ? retryableConflict(error) : error
  return { error: past.mayBeCommitted ? last : (lost?.explaining(last) ?? last) }
}

function sizeOf({ timeoutMs, retries }: Policy, past: Attempts, end: AttemptEnd): FailedAttempt {
  const { outcome, error } = end
  return {
    isLarge: end.isLarge,
    mayBeCommitted: past.mayBeCommitted || (isHarmonyError(error) && error.maybeCommitted),
    conflicts: isConflict(outcome) ? { lost: end.lost!, untilMs: end.deadlineMs, timeoutMs, retries } : undefined,
    isOverQuota: outcome === 'failed' && detailsOf(error).limit === 'bytes',
    isTooSlow: outcome === 'cancelled' && isHarmonyError(error, 'TIMEOUT'),
  }
}

/**
 * Whether a new attempt may succeed. After an unknown outcome, a retry is safe only with an
 * idempotency key.
 */
export function mayRetry(error: unknown, { idempotencyKey }: Policy): boolean {
  if (isHarmonyError(error, 'COMMIT_UNKNOWN')) return idempotencyKey !== undefined
  // The next attempt takes a new state and new locks.
  if (isHarmonyError(error, 'SNAPSHOT_TOO_OLD') || isHarmonyError(error, 'DEADLOCK')) return true
  return isHarmonyError(error, 'CONFLICT') && error.retryable
}
