/**
 * Keeps loops of calls from starving the rest of the program. Calls that need not wait are answered
 * through microtasks alone, so a program that awaits one after the other would never reach its
 * timers and sockets, and a leader would miss its heartbeats. Once calls have taken a few
 * milliseconds of one event-loop turn, further ones wait for the next turn.
 *
 * The clock is read only after many calls, because reading it costs a noticeable part of a `get`.
 * In a browser, learning of a turn's end costs as much as a small query. So a measurement begins at
 * most once in `turnMsMax`, and the first turn of a loop may take twice as long.
 */
import type { Clock } from '../../platform.ts'

/** Runs the callback after the runtime has processed due timers, I/O and other tasks. */
export type NextTurn = (run: () => void) => void

const turnMsMax = 5
const callsUnmeasured = 64

export class Turns {
  private readonly clock: Pick<Clock, 'now'>
  private readonly nextTurn: NextTurn | undefined
  /** Calls until the clock is read again. */
  private left = callsUnmeasured
  /** Resolves in the next turn. Undefined while this turn is not measured. */
  private next: Promise<void> | undefined
  private beganMs = Number.NEGATIVE_INFINITY

  /** @param nextTurn Undefined: calls never wait. */
  constructor(clock: Pick<Clock, 'now'>, nextTurn: NextTurn | undefined) {
    this.clock = clock
    this.nextTurn = nextTurn
  }

  /**
   * Called before each call that may be answered at once. Returns what it must wait for, if
   * anything.
   * @param weight How many entries the call reads.
   */
  pause(weight: number): Promise<void> | undefined {
    this.left -= weight
    return this.left > 0 ? undefined : this.measure()
  }

  private measure(): Promise<void> | undefined {
    const { nextTurn } = this
    this.left = callsUnmeasured
    if (nextTurn === undefined) return undefined
    const nowMs = this.clock.now()
    if (nowMs - this.beganMs < turnMsMax) return undefined
    if (this.next === undefined) {
      this.beganMs = nowMs
      this.next = new Promise(resolve => {
        nextTurn(() => {
          this.next = undefined
          this.left = callsUnmeasured
          resolve()
        })
      })
      return undefined
    }
    this.left = 0 // every call waits until the turn is over
    return this.next
  }
}
