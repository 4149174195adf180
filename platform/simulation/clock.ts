/**
 * The clocks of a simulated machine. `now` has its own rate and its own origin; `wall` can be set
 * to any time. Timers fire late by a random delay from the seed, and on a coarse grid while the
 * process is a hidden, throttled tab. When the tab is shown again, overdue timers fire at once.
 */
import { assert } from '../../src/base/assert.ts'
import type { SeededRandom } from '../../src/base/random.ts'
import type { Cancel, Clock } from '../../src/platform.ts'
import type { Incarnation } from './incarnation.ts'
import type { Scheduler } from './scheduler.ts'

/** Start of every simulated wall clock: 2026-01-01T00:00:00Z. */
const wallOriginMs = 1_767_225_600_000
/** Even an idle host fires timers a little late. */
const lateMsMax = 1

/** Belongs to the machine, so it runs on through crashes of the process. */
export class SimulatedTime {
  private readonly scheduler: Scheduler
  private readonly random: SeededRandom
  private rateNow = 1
  private throttleMs = 0
  private wallOffsetMs = 0
  /** `now` was `baseNowMs` when the world's time was `baseMs`. */
  private baseMs: number
  private baseNowMs: number
  /** One callback per waiting timer, which arms that timer again. */
  private readonly waiting = new Set<() => void>()

  constructor(scheduler: Scheduler, random: SeededRandom) {
    this.scheduler = scheduler
    this.random = random
    this.baseMs = scheduler.nowMs
    this.baseNowMs = random.below(1_000_000)
  }

  now(): number {
    return this.baseNowMs + (this.scheduler.nowMs - this.baseMs) * this.rateNow
  }

  wall(): number {
    return wallOriginMs + this.scheduler.nowMs + this.wallOffsetMs
  }

  /** From now on, one second of the world is `rate` seconds here. */
  setRate(rate: number): void {
    assert(rate > 0 && rate < Number.POSITIVE_INFINITY, 'a rate is a positive number')
    this.baseNowMs = this.now()
    this.baseMs = this.scheduler.nowMs
    this.rateNow = rate
  }

  /** The user or a time server sets the wall clock, forward or back. `now` does not change. */
  jumpWall(byMs: number): void {
    this.wallOffsetMs += byMs
  }

  /** From now on, timers fire only on multiples of this; 0 ends that. */
  throttle(gridMs: number): void {
    assert(gridMs >= 0, 'a grid has a width from 0 up')
    if (gridMs === this.throttleMs) return
    this.throttleMs = gridMs
    for (const rearm of [...this.waiting]) rearm()
  }

  /** The clock for one incarnation of the process. */
  clockOf(incarnation: Incarnation): Clock {
    // Timers of the previous incarnation are void.
    this.waiting.clear()
    return {
      now: () => this.now(),
      wall: () => this.wall(),
      after: (delayMs, run) => this.after(incarnation, delayMs, run),
      soon: run => incarnation.soon('soon', run),
    }
  }

  private after(incarnation: Incarnation, delayMs: number, run: () => void): Cancel {
    const dueMs = this.now() + Math.max(0, delayMs)
    let cancel: Cancel
    const arm = (): void => {
      cancel = incarnation.after(this.worldDelayMs(dueMs), 'timer', () => {
        // The rate may have changed meanwhile.
        if (this.now() < dueMs) return arm()
        this.waiting.delete(rearm)
        run()
      })
    }
    const rearm = (): void => {
      cancel()
      // A process that died does not cancel its timers.
      if (incarnation.alive) arm()
      else this.waiting.delete(rearm)
    }
    arm()
    this.waiting.add(rearm)
    return () => {
      this.waiting.delete(rearm)
      cancel()
    }
  }

  private worldDelayMs(dueMs: number): number {
    const late = this.random.unit() * lateMsMax
    const delayMs = Math.max(0, dueMs - this.now()) / this.rateNow + late
    if (this.throttleMs === 0) return delayMs
    const atMs = this.scheduler.nowMs + delayMs
    return Math.ceil(atMs / this.throttleMs) * this.throttleMs - this.scheduler.nowMs
  }
}

/** Simulates `setImmediate`, which keeps the order of callbacks. Late timers would not. */
export function turnsOf(clock: Pick<Clock, 'after'>): (run: () => void) => void {
  const waiting: (() => void)[] = []
  return run => {
    waiting.push(run)
    clock.after(0, () => waiting.shift()!())
  }
}
