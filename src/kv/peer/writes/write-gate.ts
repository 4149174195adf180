/**
 * Says when the writes of all spaces have to wait, because the peer stages its data for a merge. A
 * write that was acknowledged after the copy had begun would be lost with the data.
 *
 * A write of one space waits in its session's queue (`write-guard.ts`). Calls that make several
 * writes, such as a commit across spaces, wait here.
 */
import { databaseClosed, HarmonyError } from '../../../base/errors.ts'
import type { Clock } from '../../../platform.ts'

export class WriteGate {
  private readonly clock: Pick<Clock, 'after'>
  /** What goes on when the gate opens, in order. Undefined while the gate is open. */
  private held: Set<() => void> | undefined
  private underWay = 0
  private onDrained: (() => void) | undefined

  constructor(clock: Pick<Clock, 'after'>) {
    this.clock = clock
  }

  get isShut(): boolean {
    return this.held !== undefined
  }

  /** Resolves once all writes that have passed the gate have their answer. */
  shut(): Promise<void> {
    this.held = new Set()
    return new Promise(resolve => {
      if (this.underWay === 0) resolve()
      else this.onDrained = resolve
    })
  }

  open(): void {
    const { held = [] } = this
    this.held = undefined
    for (const write of held) write()
  }

  /** Call it while the gate is shut. */
  whenOpen(run: () => void): void {
    this.held?.add(run)
  }

  /** Makes the call again when the gate opens. */
  later<T>(timeoutMs: number, call: () => Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      const expire = (): void => {
        this.held?.delete(write)
        reject(stagingError())
      }
      const cancel = this.clock.after(timeoutMs, expire, () => reject(databaseClosed()))
      const write = (): void => {
        cancel()
        new Promise<T>(done => done(call())).then(resolve, reject)
      }
      this.whenOpen(write)
    })
  }

  /** A write passes the gate. Call `leave` when it has its answer, or waits again. */
  enter(): void {
    this.underWay++
  }

  /** The same for a call that makes several writes. */
  during<T>(work: Promise<T>): Promise<T> {
    this.enter()
    work.then(this.leave, this.leave)
    return work
  }

  readonly leave = (): void => {
    if (--this.underWay === 0) this.onDrained?.()
  }
}

export const stagingError = (): HarmonyError =>
  new HarmonyError('TIMEOUT', 'this peer is putting its data aside to merge them with those of a room; try again', {
    retryable: true,
  })
