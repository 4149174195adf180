/**
 * Computes how long a pipelined write may wait at the host for a rate limit. Writes that are sent
 * without waiting for answers arrive in a burst, and could exceed a limit that they would meet if
 * sent one by one. So each may wait until the time at which it would have left then. Pipelining
 * thus causes no refusal, and a flood is still refused.
 */
import type { Clock } from '../../../platform.ts'

const initialRoundTripMs = 200
/** A slower write has probably waited for a connection. */
const roundTripMsMax = 1_000

export class WriteSchedule {
  private readonly clock: Pick<Clock, 'now'>
  /** Measured on the first write of a burst, which waits for no limit. */
  private roundTripMs = initialRoundTripMs
  private burst = { startMs: Number.NEGATIVE_INFINITY, writes: 0 }

  constructor(clock: Pick<Clock, 'now'>) {
    this.clock = clock
  }

  /** Call it when a write leaves. Its `maxWaitMs` leaves time for the answer. */
  add(timeoutMs: number): { readonly maxWaitMs: number; onAnswer(): void } {
    const { clock, burst, roundTripMs } = this
    const nowMs = clock.now()
    const aheadMs = Math.floor(burst.startMs + burst.writes++ * roundTripMs - nowMs)
    if (aheadMs > 0)
      return { maxWaitMs: Math.max(0, Math.min(aheadMs, Math.floor(timeoutMs - 2 * roundTripMs))), onAnswer() {} }
    this.burst = { startMs: nowMs, writes: 1 }
    return {
      maxWaitMs: 0,
      onAnswer: () => {
        this.roundTripMs = Math.min(roundTripMsMax, clock.now() - nowMs)
      },
    }
  }
}
