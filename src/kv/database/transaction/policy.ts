/**
 * Turns the options of `transaction` and `begin` into a `Policy`, once for each call. The retry
 * decision (`next-step.ts`) reads only its values, so it needs no case for `timeoutMs: Infinity`.
 */

import type { Isolation, TransactionOptions } from '../../../api/types.ts'
import { deadlockPolicies } from '../../../engine/locks/lock-kinds.ts'
import { optionsOf, transactionNames } from '../../options/option-names.ts'
import {
  flag,
  idempotencyKeyOf,
  invalid,
  oneOf,
  shown,
  signalOf,
  timeoutMsDefault,
  timeoutOf,
} from '../../options/options.ts'
import { retriesDefault } from '../../ports/conflicts.ts'
import { isPatient, Patience, type PatienceDeps } from '../patience.ts'
import type { AttemptOptions } from './attempt.ts'

const lockings = ['optimistic', 'pessimistic'] as const
const isolations: readonly Isolation[] = ['serializable', 'snapshot', 'read-committed']

export interface Policy extends AttemptOptions {
  readonly retries: number
  /** The time for all attempts together. Infinity: `timeoutMs` limits each step instead. */
  readonly callMs: number
  /** How often an error is retried that no other writer has caused, within `retries`. */
  readonly doubtsMax: number
  /**
   * Where an attempt may skip its read round, and rely on its commit (`presumption.ts`). Nowhere
   * with an idempotency key, because a repeated key is answered without a check of the reads, and
   * nowhere with `readOnly`, which has no commit.
   */
  readonly presumes: 'nowhere' | 'atLeader' | 'anywhere'
  /** Whether its commit checks all its reads, so that it can take part in a chain (`chain.ts`). */
  readonly chains: boolean
}

const once = <T>(step: () => T): T => step()

/** @param stepMs Replaces the option `timeoutMs`. */
function checked(options: TransactionOptions, stepMs?: number): Policy {
  const given = optionsOf(options, transactionNames)
  const { isolation = 'serializable', locking = 'optimistic', deadlocks = 'detect', retries = retriesDefault } = given
  if (!Number.isInteger(retries) || retries < 0)
    throw invalid(`retries must be an integer from 0, not ${shown(retries)}`)
  const chains = isolation === 'serializable' && !given.readOnly
  const mayPresume = chains && given.idempotencyKey === undefined
  const timeoutMs = stepMs ?? timeoutOf(given)
  return {
    isolation: oneOf(isolation, isolations, 'isolation'),
    locking: oneOf(locking, lockings, 'locking'),
    deadlocks: oneOf(deadlocks, deadlockPolicies, 'deadlocks'),
    readOnly: flag(given.readOnly, 'readOnly'),
    isTracked: given.readOnly !== true || retries === 0,
    idempotencyKey: idempotencyKeyOf(given),
    keyed: undefined,
    signal: signalOf(given),
    timeoutMs,
    allowsForSize: given.timeoutMs === undefined,
    patience: undefined,
    read: once,
    retries,
    callMs: timeoutMs,
    doubtsMax: Infinity,
    presumes: mayPresume ? 'atLeader' : 'nowhere',
    chains,
  }
}

/** Most transactions are started without options. */
const usual = checked({})

/** @throws VALIDATION, also for `timeoutMs: Infinity`. */
export const limitedPolicyOf = (options: TransactionOptions | undefined): Policy =>
  options === undefined ? usual : checked(options)

/** End its `patience` with the call. @throws VALIDATION, TOO_LARGE (STAY8) */
export function policyOf(options: TransactionOptions | undefined, deps: PatienceDeps): Policy {
  if (!isPatient(options)) return limitedPolicyOf(options)
  const policy = checked(options!, timeoutMsDefault)
  const patience = new Patience(deps, policy.signal, policy.readOnly)
  const retries = options!.retries ?? Infinity
  return {
    ...policy,
    allowsForSize: true,
    patience,
    read: step => patience.read(step),
    retries,
    callMs: Infinity,
    // Such as a function that always outlasts its snapshot. Waiting would not help it.
    doubtsMax: retriesDefault,
    // PRESUME4
    presumes: policy.presumes === 'atLeader' && retries >= retriesDefault ? 'anywhere' : policy.presumes,
  }
}
