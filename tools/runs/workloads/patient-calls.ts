/**
 * Transactions with `timeoutMs: Infinity`. Each takes effect once, and returns the result of the
 * run of its function that has committed.
 *
 * A history cannot always show that, because two runs may do the same. So each run of a function
 * that writes also writes a *receipt*, under a key of its own. In the end, a call that was answered
 * has the receipt of the run whose result it returned, and no other.
 */
import type { SeededRandom } from '../../../src/base/random.ts'
import { type Database, isHarmonyError, type Reader, type Transaction } from '../../../src/index.ts'
import { GivenUp, lockingOf, type Style } from './workload.ts'

/** A number is the run whose result the call has returned. */
type Outcome = number | 'failed' | 'unknown'

export class PatientCalls {
  private readonly random: SeededRandom
  private readonly share: number
  /** Of the calls that write. */
  private readonly outcomes: Outcome[] = []
  /** For each call, the runs that have committed. Undefined until they are read. */
  private receipts: ReadonlyMap<number, readonly number[]> | undefined

  constructor(random: SeededRandom, share: number) {
    this.random = random
    this.share = share
  }

  get answered(): number {
    return this.outcomes.filter(outcome => typeof outcome === 'number').length
  }

  /** Whether the next call is patient. */
  choose(): boolean {
    return this.random.chance(this.share)
  }

  /** Like `transact`. Without `writes` there is no receipt, so that the function only reads. */
  transact<T>(style: Style, writes: boolean, body: (tx: Transaction) => Promise<T>): (db: Database) => Promise<T> {
    const { random, outcomes } = this
    const call = outcomes.length
    if (writes) outcomes.push('unknown')
    const isGivenUp = random.chance(0.06)
    const keyed = writes && random.chance(0.15) ? { idempotencyKey: `patient ${call}` } : {}
    const options = { isolation: style.isolation, timeoutMs: Infinity, ...keyed, ...lockingOf({ ...style, random }) }
    let runs = 0
    const numbered = async (tx: Transaction): Promise<{ run: number; result: T }> => {
      const run = ++runs
      const result = await body(tx)
      if (writes) tx.put(['receipt', call, run], true)
      if (isGivenUp) throw new GivenUp()
      return { run, result }
    }
    return async db => {
      try {
        const { run, result } = await db.transaction(numbered, options)
        if (writes) outcomes[call] = run
        return result
      } catch (error) {
        if (writes && !(isHarmonyError(error) && error.maybeCommitted)) outcomes[call] = 'failed'
        throw error
      }
    }
  }

  /** Call it when all calls have ended. */
  async readReceipts(from: Reader): Promise<void> {
    const receipts = new Map<number, number[]>()
    for (const { key } of await from.scan({ prefix: ['receipt'] }).toArray()) {
      const [, call, run] = key as readonly [string, number, number]
      receipts.set(call, [...(receipts.get(call) ?? []), run])
    }
    this.receipts = receipts
  }

  broken(): string | undefined {
    if (this.receipts === undefined) return undefined
    for (const [call, outcome] of this.outcomes.entries()) {
      const runs = this.receipts.get(call) ?? []
      const holds =
        outcome === 'unknown' ? runs.length <= 1 : runs.join() === (outcome === 'failed' ? '' : `${outcome}`)
      const told = typeof outcome === 'number' ? `the result of run ${outcome}` : outcome
      if (!holds) return `patience: call ${call} has committed the runs [${runs}], and its outcome was ${told}`
    }
    return undefined
  }
}
