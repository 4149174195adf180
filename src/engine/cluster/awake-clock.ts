/**
 * A clock for the time limits of clients. It leaves out the time in which this process could not
 * run, because it was suspended, frozen or blocked. After that the answers are waiting to be read,
 * so no call must fail for want of time. Leases and elections use the host's clock: for the other
 * peers the time has passed.
 */
import type { Cancel, Clock, OnClosed } from '../../platform.ts'

/** Peers read the clock at each tick, so a longer gap means that the process did not run. */
const gapMsMax = 500
/** Counted of each gap. A throttled tab, whose timers run once a second, still has time limits. */
const countedMs = 250

export class AwakeClock implements Clock {
  private readonly host: Clock
  private readMs: number
  private sleptMs = 0
  private restsUntilMs = Number.NEGATIVE_INFINITY

  constructor(host: Clock) {
    this.host = host
    this.readMs = host.now()
  }

  now(): number {
    const now = this.host.now()
    const gapMs = now - Math.max(this.readMs, this.restsUntilMs)
    this.readMs = now
    if (gapMs > gapMsMax) this.sleptMs += gapMs - countedMs
    return now - this.sleptMs
  }

  /** The next tick comes only after this time, which counts though the clock is not read. */
  restFor(ms: number): void {
    this.now()
    this.restsUntilMs = this.readMs + ms
  }

  wall(): number {
    return this.host.wall()
  }

  after(delayMs: number, run: () => void, onClosed?: OnClosed): Cancel {
    const untilMs = this.now() + delayMs
    let cancel: Cancel
    const look = (): void => {
      const leftMs = untilMs - this.now()
      if (leftMs > 0) cancel = this.host.after(leftMs, look, onClosed)
      else run()
    }
    cancel = this.host.after(delayMs, look, onClosed)
    return () => cancel()
  }

  soon(run: () => void): void {
    this.host.soon(run)
  }
}
