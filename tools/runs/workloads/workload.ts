/**
 * What the clients in a run of transactions do, and which checker of `platform/simulation/checkers`
 * checks the history. Each run creates its workload, and gives it random numbers from the seed.
 */

import type { CheckOptions } from '../../../platform/simulation/checkers/check.ts'
import type { Fields } from '../../../platform/simulation/checkers/recorder.ts'
import type { SeededRandom } from '../../../src/base/random.ts'
import {
  type Database,
  type Isolation,
  isHarmonyError,
  type Reader,
  type Transaction,
  type TransactionOptions,
} from '../../../src/index.ts'
import type { WorkloadName } from './names.ts'

/** One call of a client, chosen before it begins. */
export interface Step {
  readonly invoke: Fields
  /** It has no time limit, so it may fail only for the causes of `../patience.ts`. */
  readonly isPatient?: boolean
  /** Returns the answer. Rejects with the database's error, or with `GivenUp`. */
  run(db: Database): Promise<Fields>
  /** For a call with an unknown outcome: what it would have done. */
  unknown?(): Fields
}

export interface Workload {
  readonly check: CheckOptions
  /**
   * This isolation level allows everything that the checker forbids. So its findings are anomalies,
   * not violations.
   */
  readonly allowsAll: boolean
  setup(db: Database): Promise<void>
  step(): Step
  /** Reads everything. At the end of a run the result must be the same at every peer. */
  last(): Step
  /** Called after the last reads. Returns a violation that the checker does not look for. */
  broken?(): string | undefined
}

export interface WorkloadRun {
  readonly seed: number
  readonly workload: WorkloadName
  readonly isolation: Isolation
  readonly violations: readonly string[]
  /** Anomalies that the level allows, by the checker's name for them. */
  readonly anomalies: Readonly<Record<string, number>>
  readonly calls: number
  readonly answered: number
  readonly refused: number
  readonly unknown: number
  /** Transactions without a time limit that have committed. */
  readonly patient?: number
  readonly faults: Readonly<Record<string, number>>
  readonly virtualMs: number
  /** Equal for equal runs. */
  readonly hash: string
}

export type DeadlockPolicy = NonNullable<TransactionOptions['deadlocks']>
export const deadlockPolicies: readonly DeadlockPolicy[] = ['detect', 'wound-wait', 'wait-die']

/** What all transactions of a run have in common, and the generator for everything else. */
export interface Style {
  readonly random: SeededRandom
  readonly isolation: Isolation
  /** Undefined: each transaction chooses its own. */
  readonly deadlocks: DeadlockPolicy | undefined
  /** Many transactions are prepared first (`preparing`). */
  readonly prepares: boolean
  /** Over how many spaces the keys are spread (`spread.ts`). */
  readonly spaces: number
}

/** Thrown by the client's own code: nothing may be written. */
export class GivenUp extends Error {}

const timeoutMs = 6000

export function lockingOf({ random, deadlocks = random.pick(deadlockPolicies) }: Style): TransactionOptions {
  return random.chance(0.3) ? { locking: 'pessimistic', deadlocks } : { deadlocks }
}

/**
 * Chooses how to run a transaction, and returns a function that does so: with `db.transaction` or
 * with `begin`, and sometimes rolled back after its writes. `body` may be called several times.
 */
export function transact<T>(style: Style, body: (tx: Transaction) => Promise<T>): (db: Database) => Promise<T> {
  const { random, isolation } = style
  const isByHand = random.chance(0.1)
  const isGivenUp = random.chance(0.06)
  const retries = random.pick([0, 3, 30])
  const options: TransactionOptions = { isolation, timeoutMs, ...lockingOf(style) }
  const whole = async (tx: Transaction): Promise<T> => {
    const result = await body(tx)
    if (isGivenUp) throw new GivenUp()
    return result
  }
  if (style.prepares && random.chance(0.6)) return preparing(style, whole, options)
  if (!isByHand) return db => db.transaction(whole, { ...options, retries })
  return async db => {
    const tx = await db.begin(options)
    try {
      const result = await whole(tx)
      await tx.commit()
      return result
    } finally {
      await tx.rollback()
    }
  }
}

/**
 * Uses `begin`, then prepares the transaction. Most of these are committed, at once or after a
 * delay, some are rolled back, and some are left until they expire. Now and then a client rolls
 * back what others have prepared, like a client that cleans up after a dead one.
 */
function preparing<T>(
  { random }: Style,
  whole: (tx: Transaction) => Promise<T>,
  options: TransactionOptions,
): (db: Database) => Promise<T> {
  // Shorter than a leader's tick, about as long as a commit takes under faults, and longer than
  // that.
  const holdMs = random.pick([1, 60, 500, 5000, 5000])
  const end = random.pick(['commit', 'commit', 'commit', 'commit', 'late', 'late', 'rollback', 'leave'] as const)
  const meddles = random.chance(0.1)
  return async db => {
    if (meddles) await meddle(db)
    const tx = await db.begin(options)
    try {
      const result = await whole(tx)
      const { id } = await tx.prepare({ holdMs })
      if (end === 'leave') throw new GivenUp()
      if (end === 'rollback') {
        await db.prepared.rollback(id, { timeoutMs })
        throw new GivenUp()
      }
      if (end === 'late') for (let looks = 0; looks < 4; looks++) await db.prepared.list({ timeoutMs })
      const first = await db.prepared.commit(id, { timeoutMs })
      // A repeated commit must return the same answer.
      if (end === 'late' && (await db.prepared.commit(id, { timeoutMs })).version !== first.version)
        throw new Error(`${id} was committed twice`)
      return result
    } finally {
      await tx.rollback()
    }
  }
}

async function meddle(db: Database): Promise<void> {
  try {
    const [one] = await db.prepared.list({ timeoutMs })
    if (one !== undefined) await db.prepared.rollback(one.id, { timeoutMs })
  } catch (error) {
    // The transaction was committed first, or is unreachable. Either is fine.
    if (!isHarmonyError(error)) throw error
  }
}

/**
 * Like `transact`, for a transaction that is sent again if its outcome is unknown, also by its
 * client. What the repetition reads may differ from what was committed.
 */
export function transactOnce(style: Style, body: (tx: Transaction) => Promise<void>): (db: Database) => Promise<void> {
  const { random, isolation } = style
  const idempotencyKey = `key ${random.below(2 ** 31)}`
  const options = { isolation, timeoutMs, retries: 30, idempotencyKey, ...lockingOf(style) }
  const firstMs = random.pick([50, 200, timeoutMs])
  return async db => {
    try {
      await db.transaction(body, { ...options, timeoutMs: firstMs })
    } catch (error) {
      if (!isHarmonyError(error) || !error.maybeCommitted) throw error
      // As the documentation recommends: once more with the same key. If that fails, the outcome of
      // the first attempt is still unknown.
      await db.transaction(body, options).catch(again => {
        throw isHarmonyError(again) ? error : again
      })
    }
  }
}

/**
 * Reads one consistent state, in one of the possible ways. At `read-committed`, a transaction is
 * not one of them.
 */
export function readState<T>(
  { random, isolation, spaces }: Style,
  body: (from: Reader) => Promise<T>,
): (db: Database) => Promise<T> {
  if (spaces > 1 || (isolation !== 'read-committed' && random.chance(0.7))) {
    const readOnly = random.chance(0.5)
    return db => db.transaction(body, { isolation, readOnly, timeoutMs })
  }
  return async db => {
    const snapshot = await db.snapshot({ timeoutMs })
    try {
      return await body(snapshot)
    } finally {
      await snapshot.close()
    }
  }
}
