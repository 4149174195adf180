/**
 * The timer of a peer. It ticks while anything is at work, and lets an idle peer sleep.
 *
 *   ticking --done, or quiet for `settleMs`--> asleep --`rouse`, or a look finds work--> ticking
 */
import type { Cancel, Clock } from '../../platform.ts'
import type { AwakeClock } from './awake-clock.ts'

/** A sleeping peer still has slow work, such as the removal of members that are gone. */
const lookEveryMs = 20_000

export interface TickerDeps {
  readonly clock: Clock
  readonly clientClock: Pick<AwakeClock, 'restFor'>
  readonly tickMs: number
  /** Default: longer than all that follows some work: checkpoints, new voters, comparisons. */
  readonly settleMs?: number | undefined
  /** @returns `quiet`: nothing is at work. `done`: nothing follows the last work, either. */
  tick(): 'busy' | 'quiet' | 'done'
  /** Called first after a time without ticks. */
  onSlept(): void
}

export class Ticker {
  private readonly deps: TickerDeps
  private state: 'ticking' | 'asleep' | 'stopped' = 'ticking'
  private quietMs = 0
  private cancel: Cancel = () => {}

  constructor(deps: TickerDeps) {
    this.deps = deps
  }

  get isAsleep(): boolean {
    return this.state === 'asleep'
  }

  start(): void {
    this.cancel = this.deps.clock.after(this.deps.tickMs, () => this.tick())
  }

  /** Something has happened that may need ticks. */
  rouse(): void {
    this.quietMs = 0
    if (this.state !== 'asleep') return
    this.state = 'ticking'
    this.deps.clientClock.restFor(0)
    this.deps.onSlept()
    this.cancel()
    this.start()
  }

  stop(): void {
    this.state = 'stopped'
    this.cancel()
  }

  private tick(): void {
    const { deps } = this
    if (this.state === 'asleep') deps.onSlept()
    this.state = 'ticking'
    // First, so that the work of this tick does not delay the next.
    this.start()
    const found = deps.tick()
    this.quietMs = found === 'busy' ? 0 : this.quietMs + deps.tickMs
    if ((found !== 'done' && this.quietMs < (deps.settleMs ?? 10_000)) || this.state !== 'ticking') return
    this.state = 'asleep'
    this.cancel()
    deps.clientClock.restFor(lookEveryMs)
    this.cancel = deps.clock.after(lookEveryMs, () => this.tick())
  }
}
