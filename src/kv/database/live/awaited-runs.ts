/**
 * The runs of an app's functions that the screen waits for: live functions, and previews of
 * mutators. `ready` waits for the screen, so a run that awaits it would wait for itself. Browsers
 * cannot tell who calls after an `await`. So a run that *stalls*, by waiting for something other
 * than its reads, is taken for the caller.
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

/** A function that ends right after its stall has waited for `ready`, and will do so again. */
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

  /** For a caller that waits for `until`, which needs the screen to go on. */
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
