/**
 * Holds back the writes of all spaces while a peer stages its data for a merge. A write that
 * was acknowledged after the copy had begun would be lost with the data.
 */
import { databaseClosed, HarmonyError } from '../../../base/errors.ts'
import type { Clients } from '../../../engine/cluster/clients/clients.ts'
import type { Clock } from '../../../platform.ts'

export class WriteGate {
  private readonly clock: Pick<Clock, 'after'>
  /** The writes that wait, in their order. Undefined while the gate is open. */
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

  /** Makes the call again when the gate opens. */
  later<T>(timeoutMs: number, call: () => Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      const expire = (): void => {
        this.held?.delete(write)
        const message = 'this peer is putting its data aside to merge them with those of a room; try again'
        reject(new HarmonyError('TIMEOUT', message, { retryable: true }))
      }
      const cancel = this.clock.after(timeoutMs, expire, () => reject(databaseClosed()))
      const write = (): void => {
        cancel()
        new Promise<T>(done => done(call())).then(resolve, reject)
      }
      this.held?.add(write)
    })
  }

  /** Counts a write until it has its answer. */
  through(clients: Pick<Clients, 'write'>): Pick<Clients, 'write'> {
    return {
      write: (request, timeoutMs, done) => {
        this.underWay++
        return clients.write(request, timeoutMs, result => {
          this.answered()
          done(result)
        })
      },
    }
  }

  /** The same for a call that makes several writes. */
  during<T>(work: Promise<T>): Promise<T> {
    this.underWay++
    work.then(this.answered, this.answered)
    return work
  }

  private readonly answered = (): void => {
    if (--this.underWay === 0) this.onDrained?.()
  }
}
