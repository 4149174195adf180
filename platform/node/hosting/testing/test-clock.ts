/**
 * The clock of a test host. Only its wall time is moved, so no connection, claim or transaction
 * times out.
 *
 * A rule has no other clock than `Date`. So while a moved clock is open, that global is an
 * accessor: code within `inside` gets a `Date` with the clock's time, and other code the usual one.
 */
import { AsyncLocalStorage } from 'node:async_hooks'
import type { Clock } from '../../../../src/platform.ts'
import { nextTurn, nodeClock } from '../../host.ts'

const current = new AsyncLocalStorage<TestClock | undefined>()
const moved = new Set<TestClock>()
/** A test runner may assign its own. */
let outerDate = Date

const scopedDate = (): DateConstructor => current.getStore()?.date ?? outerDate
const isScoped = (): boolean => Object.getOwnPropertyDescriptor(globalThis, 'Date')?.get === scopedDate
const outerMs = (): number => (isScoped() ? outerDate : Date).now()

export class TestClock implements Clock {
  readonly now = nodeClock.now
  readonly soon = nodeClock.soon
  readonly afterMicrotasks = nodeClock.afterMicrotasks
  private time: { readonly aheadMs: number } | { readonly stoppedAtMs: number } = { aheadMs: 0 }

  readonly wall = (): number => ('aheadMs' in this.time ? outerMs() + this.time.aheadMs : this.time.stoppedAtMs)

  readonly date: DateConstructor = new Proxy(Date, {
    get: (target, name) => (name === 'now' ? this.wall : Reflect.get(target, name)),
    construct: (target, args, derived) => Reflect.construct(target, args.length === 0 ? [this.wall()] : args, derived),
    apply: target => new target(this.wall()).toString(),
  })

  /** A timeout of Node takes a millisecond, which adds up in a long chain of jobs. */
  readonly after: Clock['after'] = (delayMs, run) => {
    if (delayMs > 0) return nodeClock.after(delayMs, run)
    let isCancelled = false
    nextTurn(() => isCancelled || run())
    return () => {
      isCancelled = true
    }
  }

  inside<T>(run: () => T): T {
    return current.run(this, run)
  }

  stopAt(wallMs: number): void {
    this.time = { stoppedAtMs: wallMs }
    moved.add(this)
    if (isScoped()) return
    const set = (date: DateConstructor): void => {
      outerDate = date
    }
    set(Date)
    Object.defineProperty(globalThis, 'Date', { get: scopedDate, set })
  }

  resume(): void {
    this.time = { aheadMs: Math.max(0, this.wall() - outerMs()) }
  }

  close(): void {
    moved.delete(this)
    if (moved.size === 0 && isScoped()) Object.defineProperty(globalThis, 'Date', { value: outerDate, writable: true })
  }
}
