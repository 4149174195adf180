/**
 * Breaks a deadlock between live results and the app's own code.
 *
 * A result's `ready` waits until the live results are current, and those wait for runs of the app's
 * functions: live functions, and previews of mutators. If such a function awaits `ready`, it waits
 * for itself. Browsers cannot tell which function is calling after an `await`. So a run that
 * *stalls*, by waiting for something other than its reads, is assumed to be the caller, and `ready`
 * then resolves with the present value.
 */
import type { Data } from '../../ports/ports.ts'

interface Run {
  readonly fn: object
  readonly reads: {
    readonly unanswered: number
    /** Gives the run up. Its function runs again after `until`. */
    postpone?(until: Promise<void>): void
  }
  /** When the run was last found to stall. */
  stalledMs?: number
}

/**
 * A run counts as stalled after `first`. If it then ends within `endsWithin`, it was waiting for
 * `ready`, so later runs of that function count as stalled after only `again`.
 */
const stallMs = { first: 400, again: 1, endsWithin: 50 }

export class AwaitedRuns {
  private readonly clock: Pick<Data['clock'], 'now' | 'after'>
  private readonly runs = new Set<Run>()
  private readonly waitForReady = new WeakSet<object>()
  /** How many runs are on the stack. */
  private depth = 0
  private stall: Promise<void> | undefined

  constructor(clock: Pick<Data['clock'], 'now' | 'after'>) {
    this.clock = clock
  }

  /** Call `end` when the screen no longer waits for this run. */
  begin(fn: object, reads: Run['reads']): { call<T>(work: () => T): T; end(): void } {
    const run: Run = { fn, reads }
    this.runs.add(run)
    this.stall = undefined
    return {
      call: work => {
        this.depth++
        try {
          return work()
        } finally {
          this.depth--
        }
      },
      end: () => {
        this.runs.delete(run)
        if (run.stalledMs !== undefined && this.clock.now() - run.stalledMs < stallMs.endsWithin)
          this.waitForReady.add(fn)
      },
    }
  }

  /** As `LivePage.untilStalled`. */
  untilStalled(): Promise<void> | 'now' | undefined {
    if (this.depth > 0) return 'now'
    if (this.runs.size === 0) return undefined
    this.stall ??= new Promise(resolve => {
      for (const run of this.runs) this.watch(run, resolve)
    })
    return this.stall
  }

  /**
   * Postpones each run that stalls. It may be waiting for `until`, which in turn needs the live
   * results to go on.
   */
  postponeStalled(until: Promise<void>): void {
    for (const run of this.runs) this.watch(run, () => run.reads.postpone?.(until))
  }

  private watch(run: Run, onStall: () => void): void {
    this.clock.after(this.waitForReady.has(run.fn) ? stallMs.again : stallMs.first, () => {
      if (!this.runs.has(run)) return
      if (run.reads.unanswered > 0) return this.watch(run, onStall)
      run.stalledMs = this.clock.now()
      this.stall = undefined
      onStall()
    })
  }
}
