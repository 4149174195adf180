/**
 * Shares the event loop of a host between its peers and its guests. What guests cause runs in
 * slices of a few milliseconds. After each, peers have at least as long. Each room has a lane,
 * and the lanes take turns, so the guests of a busy room do not hold up those of the others.
 */
import type { Clock } from '../../platform.ts'

const gatherMs = 10
/** How often a guest hears of commits, if the host is not busy. */
const paceMsMin = 200
const paceMsMax = 2_000
/** Guests hear less often if their slices take more than this part of the time. */
const shareMax = 0.1
const windowMs = 1_000

/** A room's part of the queue. Its jobs run in their order. */
export interface Lane {
  /** Runs the job now, or when it is its turn. It must not throw. */
  add(job: () => void): void
  /**
   * Resolves within a few milliseconds, for all callers together: their writes then share a log
   * entry and its sync.
   */
  together(): Promise<void>
  readonly paceMs: number
}

interface Waiting {
  jobs: (() => void)[]
  /** The first job that has not run. */
  next: number
}

export class GuestQueue implements Lane {
  private readonly clock: Pick<Clock, 'now' | 'after'>
  private readonly nextTurn: (run: () => void) => void
  private readonly turnMs: number
  /** The lanes that have jobs. The first one has its turn. */
  private readonly waiting = new Set<Waiting>()
  private readonly own = this.lane()
  private isWorking = false
  /** A guest gets the commits of this time together. */
  paceMs = paceMsMin
  private workedMs = 0
  private sinceMs: number

  /** @param nextTurn Runs the callback in a later turn of the event loop. */
  constructor(clock: Pick<Clock, 'now' | 'after'>, nextTurn: (run: () => void) => void, turnMs: number) {
    this.clock = clock
    this.nextTurn = nextTurn
    this.turnMs = turnMs
    this.sinceMs = clock.now()
  }

  add(job: () => void): void {
    this.own.add(job)
  }

  together(): Promise<void> {
    return this.own.together()
  }

  /** A lane without jobs costs nothing, and need not be closed. */
  lane(): Lane {
    const queue = this
    const lane: Waiting = { jobs: [], next: 0 }
    let gathering: Promise<void> | undefined
    const add = (job: () => void): void => {
      lane.jobs.push(job)
      this.waiting.add(lane)
      if (!this.isWorking) this.work()
    }
    return {
      add,
      together: () =>
        (gathering ??= new Promise(resolve => {
          this.clock.after(gatherMs, () => {
            gathering = undefined
            add(resolve)
          })
        })),
      get paceMs() {
        return queue.paceMs
      },
    }
  }

  private work(): void {
    this.isWorking = true
    const { clock, waiting } = this
    const beganMs = clock.now()
    const endMs = beganMs + this.turnMs
    let done = 0
    // A lane that is added again comes last in this loop.
    for (const lane of waiting) {
      // At least one: the process may have been paused since the turn began.
      if (done > 0 && clock.now() >= endMs) break
      const job = lane.jobs[lane.next++]!
      waiting.delete(lane)
      if (2 * lane.next >= lane.jobs.length) [lane.jobs, lane.next] = [lane.jobs.slice(lane.next), 0]
      if (lane.jobs.length > 0) waiting.add(lane)
      done++
      job()
    }
    const nowMs = clock.now()
    const tookMs = nowMs - beganMs
    this.count(tookMs, nowMs)
    // Also if nothing is left: jobs of the same turn share its time.
    if (done === 0) this.isWorking = false
    else if (waiting.size > 0 && tookMs >= 1) clock.after(tookMs, () => this.work())
    else this.nextTurn(() => this.work())
  }

  private count(tookMs: number, nowMs: number): void {
    this.workedMs += tookMs
    const elapsedMs = nowMs - this.sinceMs
    if (elapsedMs < windowMs) return
    const wantedMs = (this.paceMs * this.workedMs) / elapsedMs / shareMax
    // Halfway, so that it does not swing.
    this.paceMs = Math.min(paceMsMax, Math.max(paceMsMin, (this.paceMs + wantedMs) / 2))
    this.workedMs = 0
    this.sinceMs = nowMs
  }
}
