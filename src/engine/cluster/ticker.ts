/**
 * The timer that gives a peer its ticks. Raft needs them for heartbeats and elections, but an idle
 * peer should not wake its device twenty times a second. So the timer sleeps when there is no work.
 * An idle Raft group agrees to do without heartbeats (`raft/quiescence.ts`), so the silence starts
 * no election.
 *
 * - `ticking`: a tick every `tickMs`. It falls asleep when a tick reports `done`, or when all ticks
 *   for `settleMs` have reported `quiet`.
 * - `asleep`: one tick every 20 seconds. It wakes by `rouse`, or if that tick finds work.
 * - `stopped`: the peer has ended, and no tick follows.
 */
import type { Cancel, Clock } from '../../platform.ts'
import type { AwakeClock } from './awake-clock.ts'

/** A sleeping peer still has slow work, such as the removal of members that are gone. */
const lookEveryMs = 20_000

export interface TickerDeps {
  readonly clock: Clock
  /** Measures the timeouts of calls. It is told of a sleep, or would take that for a suspension. */
  readonly clientClock: Pick<AwakeClock, 'restFor'>
  readonly tickMs: number
  /**
   * How long the peer must be quiet before it sleeps. The default leaves time for the work that
   * follows a write or a join: checkpoints, new voters, comparisons of state.
   */
  readonly settleMs?: number | undefined
  /** @returns `quiet`: no work now, but some may follow. `done`: none will, so sleep at once. */
  tick(): 'busy' | 'quiet' | 'done'
  /** Called when a sleep ends, before the next tick. */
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
    // Schedule the next tick first, so that the work of this one does not delay it.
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
