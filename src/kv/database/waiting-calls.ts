/**
 * Counts the calls of one database that have no time limit (`patience.ts`). Nothing else ends them
 * in an outage, so an app that keeps calling would run out of memory, and lose them all.
 *
 * STAY8  While these calls are held up, at most `callsMax` of them wait, with `bytesMax` of writes.
 *        A new call is then refused at once, and those that wait go on. A burst in a healthy room
 *        is not refused, because it ends by itself.
 */
import type { Status } from '../../api/status-types.ts'
import { HarmonyError } from '../../base/errors.ts'
import { timeoutMsDefault } from '../options/options.ts'
import type { Data } from '../ports/ports.ts'
import { lacksQuorum } from './outage-wait.ts'

const callsMax = 10_000
const bytesMax = 64 * 1024 * 1024
/** A transaction's writes are known only at its commit. For this long, it counts as new. */
const newMs = 250

export interface WaitingCall {
  /** It is with the peer, which counts it in its own queue. */
  readonly isSent: boolean
  readonly isReadOnly: boolean
}

export class BacklogError extends HarmonyError {
  constructor(count: number, bytes: number) {
    const message = `${count} calls without a time limit wait already, with ${bytes} bytes of writes; the limits are ${callsMax} calls and 64 MiB. This call had no effect. Make it again when some of them have ended`
    super('TOO_LARGE', message, { retryable: true })
  }
}

/** The gate of the database has the only one (`writes/outgoing.ts`). */
export class WaitingCalls {
  private readonly database: Data
  /** The oldest first. */
  private readonly calls = new Map<WaitingCall, { readonly sinceMs: number; bytes: number }>()
  private bytes = 0

  constructor(database: Data) {
    this.database = database
  }

  get isEmpty(): boolean {
    return this.calls.size === 0
  }

  /** @throws BacklogError */
  add(call: WaitingCall): void {
    if (this.calls.size >= callsMax || this.bytes >= bytesMax) this.refuseIfHeldUp(call)
    this.calls.set(call, { sinceMs: this.database.clock.now(), bytes: 0 })
  }

  /** Sets the size of the call's writes. @throws BacklogError, which ends a new call. */
  weigh(call: WaitingCall, bytes: number): void {
    const entry = this.calls.get(call)
    if (entry === undefined) return
    const total = this.bytes - entry.bytes + bytes
    if (total > bytesMax && this.database.clock.now() - entry.sinceMs < newMs) this.refuseIfHeldUp(call)
    this.bytes = total
    entry.bytes = bytes
  }

  delete(call: WaitingCall): void {
    this.bytes -= this.calls.get(call)?.bytes ?? 0
    this.calls.delete(call)
  }

  /** The peer's figures, with the calls that have not reached it. */
  addedTo(ofPeer: Status['queues']): Status['queues'] {
    const queues = { ...ofPeer }
    for (const [{ isSent, isReadOnly }, { bytes }] of this.calls) {
      if (isSent) continue
      queues[isReadOnly ? 'pendingReads' : 'pendingWrites']++
      queues.bytes += bytes
    }
    return queues
  }

  private refuseIfHeldUp(call: WaitingCall): void {
    const { database } = this
    const [oldest] = this.calls.values()
    const isLate = oldest !== undefined && database.clock.now() - oldest.sinceMs > timeoutMsDefault
    const isHeldUp = isLate || lacksQuorum(database)
    if (!isHeldUp) return
    this.delete(call)
    throw new BacklogError(this.calls.size, this.bytes)
  }
}
