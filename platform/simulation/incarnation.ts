/**
 * One incarnation of a simulated process, from its start to its crash. Every callback into the
 * process passes through here. After `kill` none is called. While the process is frozen they are
 * held back, and `thaw` calls them in the order of their arrival.
 */
import { assert } from '../../src/base/assert.ts'
import type { Cancel } from '../../src/platform.ts'
import type { Scheduler } from './scheduler.ts'

export class Incarnation {
  readonly name: string
  /** 1 for the first incarnation. */
  readonly life: number
  private readonly scheduler: Scheduler
  private living = true
  private stopped = false
  private held: { label: string; run: () => void }[] = []

  constructor(scheduler: Scheduler, name: string, life: number) {
    this.scheduler = scheduler
    this.name = name
    this.life = life
  }

  get alive(): boolean {
    return this.living
  }

  get frozen(): boolean {
    return this.stopped
  }

  /** Runs a callback now, after `thaw`, or never. Call it only from within an event. */
  deliver(label: string, run: () => void): void {
    if (!this.living) return
    if (this.stopped) this.held.push({ label, run })
    else run()
  }

  after(delayMs: number, label: string, run: () => void): Cancel {
    let cancelled = false
    const whole = `${this.name} ${label}`
    const cancel = this.scheduler.after(delayMs, whole, () =>
      this.deliver(whole, () => {
        if (!cancelled) run()
      }),
    )
    return () => {
      cancelled = true
      cancel()
    }
  }

  soon(label: string, run: () => void): void {
    const whole = `${this.name} ${label}`
    this.scheduler.soon(whole, () => this.deliver(whole, run))
  }

  /** Runs before all callbacks that are held back. */
  interrupt(label: string, run: () => void): void {
    const whole = `${this.name} ${label}`
    if (this.stopped) this.held.unshift({ label: whole, run })
    else this.soon(label, run)
  }

  freeze(): void {
    assert(this.living, `${this.name} is not running`)
    this.stopped = true
  }

  thaw(): void {
    assert(this.living, `${this.name} is not running`)
    this.stopped = false
    const held = this.held
    this.held = []
    for (const { label, run } of held) this.scheduler.soon(label, () => this.deliver(label, run))
  }

  kill(): void {
    this.living = false
    this.held = []
  }
}
