/**
 * The time by which a runner finds timers due: the earlier of its own clock and the leader's.
 *
 * TIME3  A timer starts only when both the runner's and the leader's clock have reached its time.
 *       So one fast device ends nobody's holds, and a job's `tx.nowMs` is not before that time.
 *
 * The runner asks the leader only when its own clock says that a timer is due. So a room whose
 * timers are far away stays idle.
 */
import { watchJump } from '../../kv/clocks/wall-jump.ts'
import { leaderAheadMsOf } from '../../kv/database/timers/schedule.ts'
import { timeoutMsDefault } from '../../kv/options/options.ts'
import type { Data } from '../../kv/ports/ports.ts'

/** After this time the runner asks again, because the leader or a clock may have changed. */
const trustedMs = 30_000

export class DueClock {
  private readonly core: Data
  /** How far the leader's clock was behind at the last reading, and the monotonic time of that. */
  private last = { behindMs: 0, readMs: Number.NEGATIVE_INFINITY }

  constructor(core: Data) {
    this.core = core
  }

  /** By the last reading, however old. */
  get nowMs(): number {
    return this.core.clock.wall() - this.last.behindMs
  }

  /** The latest that the time may be. Timers up to it are worth a `read`. */
  get latestMs(): number {
    const { clock } = this.core
    return clock.now() - this.last.readMs < trustedMs ? this.nowMs : clock.wall()
  }

  /** Brings `nowMs` up to date. Undefined: there is nothing to wait for. @throws As a read. */
  read(): Promise<void> | undefined {
    const jumpMs = watchJump(this.core.clock)
    // A jump may have come after the measurement. If it came before, timers are only late.
    const note = (aheadMs: number): undefined => {
      this.last = { behindMs: Math.max(0, -aheadMs) + Math.max(0, jumpMs()), readMs: this.core.clock.now() }
    }
    const answer = leaderAheadMsOf(this.core, timeoutMsDefault)
    return typeof answer === 'number' ? note(answer) : answer.then(note)
  }
}
