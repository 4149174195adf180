/** The limit `handshakesPerSecond`. Above it, tenants wait briefly, and take turns (FAIR1). */
import { Budget } from '../../../base/budget.ts'
import type { Cancel, Clock } from '../../../platform.ts'
import { type ForGuest, overLimit } from '../../protocol/errors.ts'
import { Shares, type Tenant } from './shares.ts'

const waitMs = 500

export class Admissions {
  private readonly clock: Pick<Clock, 'now' | 'after'>
  private readonly perSecond: number
  private readonly budget: Budget
  private readonly waiting = new Shares<() => void>()
  private cancelRefill: Cancel | undefined

  constructor(clock: Pick<Clock, 'now' | 'after'>, perSecond: number) {
    this.clock = clock
    this.perSecond = perSecond
    this.budget = new Budget(perSecond, perSecond, clock.now())
  }

  /** Calls one of the two, perhaps at once. They must not throw. */
  request(tenant: Tenant, admit: () => void, refuse: (error: ForGuest) => void): void {
    const { clock, waiting } = this
    if (waiting.total === 0 && this.budget.take(clock.now())) return admit()
    const cancel = clock.after(waitMs, () => {
      // After a stall of the process, this timer may run before that of the refill.
      this.grant()
      if (waiting.delete(claim))
        refuse(overLimit('handshakesPerSecond', `the host admits ${this.perSecond} guests a second`))
    })
    const claim = waiting.add(tenant, () => {
      cancel()
      admit()
    })
    this.grant()
  }

  private grant(): void {
    const { clock, waiting, budget } = this
    while (waiting.total > 0 && budget.take(clock.now())) waiting.serve()!()
    this.cancelRefill?.()
    this.cancelRefill =
      waiting.total === 0 ? undefined : clock.after(Math.ceil(budget.waitMs(clock.now())), () => this.grant())
  }
}
