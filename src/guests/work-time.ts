/** Charges the time that the app's code takes for the writes of one guest (`busyMsPerSecond`). */
import type { Budget } from '../mesh/budget.ts'
import type { Clock } from '../platform.ts'
import { overLimit } from './errors.ts'
import type { GuestLimits } from './limits.ts'
import type { OwnTurns } from './own-turns.ts'

/** A guest that would have to wait longer is refused. */
const waitMsMax = 3_000

export interface WorkTimeHost {
  readonly clock: Pick<Clock, 'now' | 'after'>
  readonly limits: GuestLimits
  readonly turns: OwnTurns
}

export class WorkTime {
  private readonly host: WorkTimeHost
  private readonly budget: Budget
  private turnEndMs = 0

  constructor(host: WorkTimeHost, budget: Budget) {
    this.host = host
    this.budget = budget
  }

  /** Waits until the guest has time left. @throws TIMEOUT */
  async available(): Promise<void> {
    const { clock, limits } = this.host
    const waitMs = this.budget.waitMs(clock.now())
    if (waitMs > waitMsMax)
      throw overLimit('busyMsPerSecond', `the host works ${limits.busyMsPerSecond} ms a second for one guest`)
    if (waitMs > 0) await new Promise<void>(resolve => void clock.after(waitMs, resolve))
  }

  /** Runs the work in turns of its own. */
  async measured(work: () => Promise<void>): Promise<void> {
    await this.turn()
    await work()
    await this.host.turns.together()
  }

  /** Call it between the steps of the work: others go first if the turn is used up. */
  readonly pause = async (): Promise<void> => {
    if (this.host.clock.now() >= this.turnEndMs) await this.turn()
  }

  private async turn(): Promise<void> {
    const { clock, limits, turns } = this.host
    // Ordinary writes fit into a turn, and only `writesPerSecond` limits them.
    await turns.take(tookMs => this.budget.spend(clock.now(), Math.max(0, tookMs - limits.turnMs)))
    this.turnEndMs = clock.now() + limits.turnMs
  }
}
