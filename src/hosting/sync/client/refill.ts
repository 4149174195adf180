/**
 * Keeps a large transaction or preview of drafts from making the app's next requests fail. Its
 * reads use up the client's rate limit at the host. So for five seconds, while that budget refills,
 * requests wait for the limit instead of failing. The app cannot plan for those reads: the run may
 * be discarded.
 */
import type { Clock } from '../../../platform.ts'
import type { Asking } from './pending-requests.ts'

/** Reading this number of keys takes half of a guest's default `requestsBurst`. */
const manyKeys = 5_000
/** How long all of that burst takes to refill. */
const refillMs = 5_000

export class Refill {
  private readonly clock: Pick<Clock, 'now'>
  private endMs = Number.NEGATIVE_INFINITY

  constructor(clock: Pick<Clock, 'now'>) {
    this.clock = clock
  }

  get leftMs(): number {
    return Math.max(0, this.endMs - this.clock.now())
  }

  /** @param keysRead The number of keys read in one snapshot so far. */
  onRead(keysRead: number): void {
    if (keysRead >= manyKeys) this.endMs = this.clock.now() + refillMs
  }

  /**
   * Lets a direct write wait for the rate limit at the host, where it keeps its order. Half of its
   * timeout is left for the answer.
   */
  withWait(asking: Asking): Asking {
    const { sequence, timeoutMs = 0 } = asking
    const maxWaitMs = Math.floor(Math.min(this.leftMs, timeoutMs / 2))
    if (sequence?.maxWaitMs === undefined || sequence.maxWaitMs >= maxWaitMs) return asking
    return { ...asking, sequence: { ...sequence, maxWaitMs } }
  }
}
