/** The clock of one core or host, whose timers end with it (CLOCK5). */
import type { Cancel, Clock, OnClosed } from '../../platform.ts'

/**
 * Waits on a closed clock take no time, so a retry loop that ignores CLOSED would block the thread.
 * After this many, they no longer end.
 */
const lateWaitsMax = 10_000

interface Timer {
  cancel: Cancel | undefined
  readonly onClosed: (() => void) | undefined
}

export class ClosableClock implements Clock {
  private readonly host: Clock
  private readonly timers = new Set<Timer>()
  private state: 'open' | { lateWaits: number } = 'open'

  constructor(host: Clock) {
    this.host = host
  }

  now(): number {
    return this.host.now()
  }

  wall(): number {
    return this.host.wall()
  }

  soon(run: () => void): void {
    this.host.soon(run)
  }

  after(delayMs: number, run: () => void, onClosed?: OnClosed): Cancel {
    if (onClosed === 'outlasts') return this.host.after(delayMs, run, onClosed)
    const { state, timers } = this
    if (state !== 'open' && (onClosed === undefined || ++state.lateWaits > lateWaitsMax)) return () => {}
    const timer: Timer = { cancel: undefined, onClosed }
    const fire = (): void => {
      if (timers.delete(timer)) run()
    }
    timers.add(timer)
    if (state === 'open') timer.cancel = this.host.after(delayMs, fire, () => this.end(timer))
    else this.end(timer)
    return () => {
      if (timers.delete(timer)) timer.cancel?.()
    }
  }

  close(): void {
    if (this.state !== 'open') return
    this.state = { lateWaits: 0 }
    for (const timer of this.timers) this.end(timer)
  }

  private end(timer: Timer): void {
    const { cancel, onClosed } = timer
    cancel?.()
    if (onClosed === undefined) this.timers.delete(timer)
    else this.host.soon(() => this.timers.delete(timer) && onClosed())
  }
}
