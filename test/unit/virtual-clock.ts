/** A clock in virtual time, for adapters that are tested without a simulated world. */
import { Scheduler } from '../../platform/simulation/scheduler.ts'
import type { Clock } from '../../src/platform.ts'

export function virtualClock(): Clock & { pass(ms: number): void } {
  const scheduler = new Scheduler(1)
  return {
    now: () => scheduler.nowMs,
    wall: () => scheduler.nowMs,
    after: (delayMs, run) => scheduler.after(delayMs, 'timer', run),
    soon: run => scheduler.soon('soon', run),
    pass: ms => void scheduler.run(ms),
  }
}
