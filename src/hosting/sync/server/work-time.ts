/**
 * Keeps one guest from occupying the host's event loop through the app's rules, functions and
 * schemas. Their time is charged to the guest's budget (`busyMsPerSecond`). When that is used up,
 * the guest's next write waits, or is refused.
 */

import type { Budget } from '../../../base/budget.ts'
import type { Tenant } from '../../../base/shares.ts'
import { pause } from '../../../kv/clocks/pause.ts'
import { tooLargeCommit } from '../../../kv/database/transaction/own-writes.ts'
import type { CoreTransaction } from '../../../kv/database/transaction/transaction.ts'
import { batchOpsMax } from '../../../kv/options/limits.ts'
import type { Clock } from '../../../platform.ts'
import { ForGuest, overLimit } from '../protocol/errors.ts'
import type { GuestLimits } from '../rules/limits.ts'
import type { OwnTurns } from './own-turns.ts'

/** A write that would have to wait longer is refused. */
const waitMsMax = 3_000

export interface WorkTimeDeps {
  readonly clock: Pick<Clock, 'now' | 'after'>
  readonly limits: GuestLimits
  readonly turns: OwnTurns
  readonly tenant: Tenant
}

export class WorkTime {
  private readonly deps: WorkTimeDeps
  private readonly budget: Budget
  /**
   * When the guest's turn of the event loop (`own-turns.ts`) is used up. Undefined between turns.
   */
  private turnEndMs: number | undefined
  private next: Promise<void> | undefined
  /**
   * The time left that is not charged to the budget. Ordinary writes fit into `turnMs`, and only
   * `writesPerSecond` limits them.
   */
  private freeMs = 0

  constructor(deps: WorkTimeDeps, budget: Budget) {
    this.deps = deps
    this.budget = budget
  }

  /** Waits until the guest has time left. @throws TIMEOUT */
  async available(): Promise<void> {
    const { clock, limits } = this.deps
    const waitMs = this.budget.waitMs(clock.now())
    if (waitMs > waitMsMax)
      throw overLimit('busyMsPerSecond', `the host works ${limits.busyMsPerSecond} ms a second for one guest`)
    if (waitMs > 0) await pause(clock, waitMs)
  }

  /** Runs the work in turns of its own, also after reads of the transaction that had to wait. */
  async measured<T>({ reads }: CoreTransaction, work: () => Promise<T>): Promise<T> {
    const { clock, limits } = this.deps
    // The writes of a group share a turn. Those before this one have stayed within their free time.
    await this.pause()
    const usedMs = this.turnEndMs === undefined ? 0 : clock.now() - this.turnEndMs + limits.turnMs
    this.freeMs = limits.turnMs + usedMs
    reads.afterWait = () => (this.turnEndMs === undefined ? this.turn() : undefined)
    return work()
  }

  /** Call it between the steps of the work: others go first if the turn is used up. */
  readonly pause = async (): Promise<void> => {
    if (this.turnEndMs === undefined || this.deps.clock.now() >= this.turnEndMs) await this.turn()
  }

  /**
   * As `pause`, but refuses a write past `batchOpsMax` keys once `ruleMs` is over. It might time
   * out otherwise, and only TOO_LARGE tells an app to write in batches.
   */
  pauseOfWrite({ writes }: CoreTransaction): () => Promise<void> {
    const { clock, limits } = this.deps
    const endMs = clock.now() + limits.ruleMs
    return () => {
      if (writes.size <= batchOpsMax || clock.now() <= endMs) return this.pause()
      const cause = `this write has over ${batchOpsMax} keys, and exceeds ruleMs (${limits.ruleMs})`
      return Promise.reject(new ForGuest(tooLargeCommit(cause)))
    }
  }

  private turn(): Promise<void> {
    const { clock, limits, turns, tenant } = this.deps
    const charge = (tookMs: number): void => {
      this.turnEndMs = undefined
      this.budget.spend(clock.now(), Math.max(0, tookMs - this.freeMs))
      this.freeMs = Math.max(0, this.freeMs - tookMs)
    }
    this.next ??= turns.take(tenant, charge).then(() => {
      this.next = undefined
      this.turnEndMs = clock.now() + limits.turnMs
    })
    return this.next
  }
}

/**
 * Resolves at the beginning of a turn for the rule `read`. A guest without time left waits first.
 * It is not refused, because commits of others make the rule run, too.
 */
export async function turnOfReadRule({ clock, limits, turns, tenant }: WorkTimeDeps, budget: Budget): Promise<void> {
  const waitMs = Math.min(budget.waitMs(clock.now()), waitMsMax)
  if (waitMs > 0) await pause(clock, waitMs)
  await turns.take(tenant, tookMs => budget.spend(clock.now(), Math.max(0, tookMs - limits.turnMs)))
}
