/**
 * A clock for the time limits of clients. It leaves out the time in which this process could not
 * run, because it was suspended, frozen or blocked. After that the answers are waiting to be read,
 * so no call must fail for want of time. Leases and elections use the platform's clock: for the
 * other peers the time has passed.
 */
import type { Cancel, Clock, OnClosed } from '../../platform.ts'

/** Peers read the clock at each tick, so a longer gap means that the process did not run. */
const gapMsMax = 500
/**
 * This much of each gap still counts, so that time limits also expire in a throttled tab, whose
 * timers run once a second.
 */
const countedMs = 250

export class AwakeClock implements Clock {
  private readonly source: Clock
  private readMs: number
  private sleptMs = 0
  private restsUntilMs = Number.NEGATIVE_INFINITY

  constructor(source: Clock) {
    this.source = source
    this.readMs = source.now()
  }

  get withPauses(): Clock {
    return this.source
  }

  now(): number {
    const now = this.source.now()
    const gapMs = now - Math.max(this.readMs, this.restsUntilMs)
    this.readMs = now
    if (gapMs > gapMsMax) this.sleptMs += gapMs - countedMs
    return now - this.sleptMs
  }

  /**
   * Announces that the clock will not be read for this long. That gap is no suspension, and counts.
   */
  restFor(ms: number): void {
    this.now()
    this.restsUntilMs = this.readMs + ms
  }

  wall(): number {
    return this.source.wall()
  }

  after(delayMs: number, run: () => void, onClosed?: OnClosed): Cancel {
    const untilMs = this.now() + delayMs
    let cancel: Cancel
    const look = (): void => {
      const leftMs = untilMs - this.now()
      if (leftMs > 0) cancel = this.source.after(leftMs, look, onClosed)
      else run()
    }
    cancel = this.source.after(delayMs, look, onClosed)
    return () => cancel()
  }

  get afterMicrotasks(): Clock['afterMicrotasks'] {
    return this.source.afterMicrotasks
  }

  soon(run: () => void): void {
    this.source.soon(run)
  }
}
