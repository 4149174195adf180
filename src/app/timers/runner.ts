/**
 * Starts the jobs and actions that are due. A *job* runs in a transaction, and takes effect once.
 * An *action*, such as sending an email, runs outside of one, and may run twice.
 *
 * Scheduled work must happen even if the device that scheduled it is gone. So a timer is a
 * replicated row, and each *handle* (open database) that has its code has a runner, which watches
 * those rows. For example, Ada holds a seat, schedules its release, and closes her laptop. If the
 * others still have a quorum, one of them releases the seat.
 *
 * Any number of runners is correct (TIME2, TIME4), and they take turns only to save work: the
 * leader starts at once, and the others stand by for a moment, each a little longer.
 *
 * TIME6  None of this needs a host. A runner is a client of its database, and state machines run no
 *       code of the application.
 */

import type { Database, TimerFailure, Who } from '../../api/types.ts'
import { Backoff } from '../../base/backoff.ts'
import { Shares } from '../../base/shares.ts'
import type { Backend } from '../../kv/ports/ports.ts'
import type { Stop } from '../../kv/rows/timer-rows.ts'
import type { Cancel } from '../../platform.ts'
import { type Aborter, type ActionDeps, ActionTry, type AnyAction, claimMs } from './action.ts'
import { Agenda, type Listed, ownStops } from './agenda.ts'
import { DueClock } from './due-clock.ts'
import { type AnyJob, type JobDeps, tryJob } from './job.ts'
import type { Outcome } from './tries.ts'
import type { TimerTurns } from './turns.ts'

type Kind = 'jobs' | 'actions'

const runningMax: Readonly<Record<Kind, number>> = { jobs: 8, actions: 16 }
const standByMs = { first: 400, step: 200, ranksMax: 8 } as const
/** The wall clock may jump, or the machine sleep. A timeout notices neither. */
const alarmMsMax = 30_000
/** How often an action that is not admitted asks again. */
const admissionMs = 500
const retryPolicy = { minMs: 100, maxMs: 30_000 }
/** How long a closing database waits for its actions to heed their signals. */
const graceMs = 1000

/** What the runners have done since they started. */
export interface TimerCounts {
  /** Jobs that have taken effect. */
  jobs: number
  /** Actions that have returned. */
  actions: number
  /** Failed tries after which another one follows. */
  retries: number
  /** Timers that were given up. */
  failed: number
}

/**
 * What the runners of a process share. Each runner may run one job and one action, so no room waits
 * for another. Each further run needs a spare slot.
 */
export class SharedRuns {
  readonly counts: TimerCounts = { jobs: 0, actions: 0, retries: 0, failed: 0 }
  readonly spare: Record<Kind, number> = { jobs: 64, actions: 256 }
  /** The timers that run for users, by kind and *share*: the number that identifies a user. */
  readonly running = new Shares()

  /** As with a guest's calls, a user gets another slot only while it holds fewer than are free. */
  hasSpare(kind: Kind, share: number | undefined): boolean {
    return this.running.amountOf([kind, `${share}`]) < this.spare[kind]
  }
}

interface Held {
  release(): void
}

export interface RunnerOptions {
  readonly db: Database
  /** The core below `db`. */
  readonly core: Backend
  /** `jobs` and `actions` are already validated. Only the application knows their types. */
  readonly jobs: object | undefined
  readonly actions: object | undefined
  readonly newAborter: () => Aborter
  readonly onFailure: ((failure: TimerFailure) => void) | undefined
  /** For a peer that has several handles: 0 for the one that should run, and more for others. */
  readonly handleRank?: (() => number) | undefined
  /** A row that keeps timers from starting, because it says that this code is outdated. */
  readonly stop?: Stop | undefined
  /** The room's name, if it is hosted. */
  readonly room?: string
  readonly shared?: SharedRuns
  /** The share for timers that have none of their own. */
  readonly share?: number | undefined
  readonly turnsOf?: (share: number | undefined) => TimerTurns
  readonly isPaused?: () => boolean
  /** Hears of each timer whose name is neither a job nor an action. */
  readonly onUnknown?: (name: string) => void
  /** Keeps a hosted room awake. Undefined: it is going to sleep. */
  readonly hold?: () => Held | undefined
  /** Whether an action of this share may keep the room awake. If not, it waits without a hold. */
  readonly admits?: (share: number | undefined) => boolean
  /** Hears of the shares whose actions run, on any peer. */
  readonly onActions?: (shares: readonly (number | undefined)[]) => void
  /** The core on which the rows are watched. Default: `core`. */
  readonly watching?: Backend | undefined
}

/** The job or action of one name, and its retry state. */
interface Code {
  readonly kind: Kind
  readonly run: unknown
  /** When another runner last made progress with this name. Both times are monotonic. */
  othersMs: number
  /** After a postponed try, this name is paused until then. */
  pausedUntilMs: number
  readonly backoff: Backoff
}

interface Running {
  readonly ended: Promise<void>
  readonly action: ActionTry | undefined
  readonly share: number | undefined
}

interface Next {
  /** Undefined: no timer has a free slot. */
  readonly timer: Listed | undefined
  readonly inMs: number
  /** The time of some timer has come, also if it waits for its turn. */
  readonly isDue: boolean
  /** The shares of the actions that other runners have claimed. */
  readonly claimed: readonly (number | undefined)[]
}

/** Actions of one id must not overlap (TIME9). Jobs may, because only one of them commits. */
const runningKeyOf = ({ id, key }: Listed, kind: Kind): string => (kind === 'actions' ? id : key)

const unheld: Held = { release() {} }

export class TimerRunner {
  /** Resolves when the runner has looked at the timers for the first time, or has stopped. */
  readonly started: Promise<void>
  private onStarted: () => void = () => {}
  /** Present while a timer is due or running. */
  private held: Held | undefined
  private readonly options: RunnerOptions
  private readonly deps: JobDeps & ActionDeps
  private readonly shared: SharedRuns
  private readonly codes = new Map<string, Code>()
  private readonly agenda: Agenda
  private readonly due: DueClock
  /** By `runningKeyOf`. */
  private readonly running = new Map<string, Running>()
  private readonly busy: Record<Kind, number> = { jobs: 0, actions: 0 }
  /** Since when the peer can write, as far as the runner has looked. */
  private ableMs = Number.NEGATIVE_INFINITY
  /** Ends the present wait: for a time, or for the cluster. */
  private cancelWait: Cancel = () => {}
  private isLookDue = false
  private isStopped = false

  constructor(options: RunnerOptions) {
    const { db, core, room, newAborter, watching = core } = options
    this.options = options
    this.started = new Promise(resolve => {
      this.onStarted = resolve
    })
    const who: Who | undefined = room === undefined ? undefined : { id: 'member', claims: {}, room }
    const stops = options.stop === undefined ? ownStops : [...ownStops, options.stop]
    this.due = new DueClock(core)
    this.deps = { db, core, stops, due: this.due, room, who, newAborter, isStopped: () => this.isStopped }
    this.shared = options.shared ?? new SharedRuns()
    const never = Number.NEGATIVE_INFINITY
    for (const kind of ['jobs', 'actions'] as const)
      for (const [name, run] of Object.entries(options[kind] ?? {}))
        this.codes.set(name, { kind, run, othersMs: never, pausedUntilMs: never, backoff: new Backoff(retryPolicy) })
    this.agenda = new Agenda(watching, this.codes.keys(), stops, {
      onChange: () => this.lookSoon(),
      onGone: timer => this.noteOthers(timer),
      onUnknown: name => options.onUnknown?.(name),
    })
  }

  get counts(): Readonly<TimerCounts> {
    return this.shared.counts
  }

  /** Call it when `isPaused` may give another answer. */
  lookSoon(): void {
    if (this.isLookDue || this.isStopped) return
    this.cancelWait()
    if (![...this.agenda.lanes.values()].some(lane => lane.length > 0)) return this.rest()
    this.isLookDue = true
    // Waits for a later turn, so that a job that schedules itself cannot starve the event loop.
    this.cancelWait = this.options.core.clock.after(0, () => {
      this.isLookDue = false
      this.look()
    })
  }

  /** Begins nothing more, and aborts the signals of actions. Undefined: nothing is running. */
  stop(): Promise<void> | undefined {
    this.isStopped = true
    this.cancelWait()
    this.agenda.close()
    this.onStarted()
    this.options.onActions?.([])
    const running = [...this.running.values()]
    if (running.length === 0) return undefined
    for (const { action } of running) action?.stop()
    return new Promise<void>(resolve => {
      const cancel = this.options.core.clock.after(graceMs, () => {
        for (const { action } of running) action?.abandon()
        resolve()
      })
      void Promise.all(running.map(({ ended }) => ended)).then(() => {
        cancel()
        resolve()
      })
    })
  }

  /** Starts what is ready, and waits for what is next. */
  private look(): void {
    const { core, isPaused, hold = () => unheld } = this.options
    if (!this.agenda.mayRun || isPaused?.()) return this.rest()
    const delayMs = this.standByMs()
    for (;;) {
      const { timer, inMs, isDue, claimed } = this.next(delayMs)
      if (!isDue) this.rest()
      else {
        this.tellActions(claimed)
        // A room that slept while its timer waits for a claim or a turn would begin that wait anew.
        this.held ??= hold()
        this.onStarted()
        if (this.held === undefined) return
        if (!this.isAble) return this.waitForCluster()
      }
      if (timer === undefined) return
      if (inMs > 0) {
        this.cancelWait = core.clock.after(Math.min(alarmMsMax, Math.ceil(inMs)), () => this.look())
        return
      }
      this.start(timer)
    }
  }

  /** Nothing is due. */
  private rest(): void {
    if (this.agenda.isLoaded) this.onStarted()
    this.tellActions([])
    if (this.running.size > 0) return
    this.held?.release()
    this.held = undefined
  }

  private tellActions(claimed: Next['claimed']): void {
    const own = [...this.running.values()].filter(({ action }) => action !== undefined)
    this.options.onActions?.([...claimed, ...own.map(({ share }) => share)])
  }

  /** During a merge, a job may need data that are not added yet. */
  private get isAble(): boolean {
    const { health, merge } = this.options.core.statusSnapshot().cluster
    return (health === 'ok' || health === 'solo') && merge === undefined
  }

  private waitForCluster(): void {
    const { core } = this.options
    this.cancelWait = core.subscribe(() => {
      if (!this.isAble) return
      // While the cluster could not write, the owners of claims could not renew them either.
      this.ableMs = core.clock.now()
      this.lookSoon()
    }, true)
  }

  private standByMs(): number {
    const { cluster, members } = this.options.core.statusSnapshot()
    const ofHandle = this.options.handleRank?.() ?? 0
    const isFirst = cluster.role === 'leader' || cluster.health === 'solo'
    const before = members.filter(({ id, state, leader }) => state === 'connected' && !leader && id < cluster.self)
    const rank = (isFirst ? 0 : 1 + Math.min(standByMs.ranksMax, before.length)) + ofHandle
    return rank === 0 ? 0 : standByMs.first + (rank - 1) * standByMs.step
  }

  /** The timer that has waited longest, or is ready soonest, among those with a free slot. */
  private next(delayMs: number): Next {
    const [nowMs, wallMs] = [this.options.core.clock.now(), this.due.latestMs]
    let best: { timer: Listed | undefined; inMs: number } = { timer: undefined, inMs: Number.POSITIVE_INFINITY }
    let isDue = false
    const claimed: (number | undefined)[] = []
    for (const [name, lane] of this.agenda.lanes) {
      const { kind, othersMs, pausedUntilMs } = this.codes.get(name)!
      for (const timer of lane) {
        if (this.running.has(runningKeyOf(timer, kind))) continue
        if (!this.hasPlace(kind, timer)) break
        const { atMs, share = this.options.share } = timer
        const lease = kind === 'actions' && atMs <= wallMs ? this.agenda.leases.get(timer.id) : undefined
        const { claim, seenMs } = lease && lease.key !== timer.key ? { claim: lease, seenMs: lease.seenMs } : timer
        const isClaimed = claim !== undefined && !this.isOwnFormer(claim.by)
        const freeInMs = isClaimed ? Math.max(seenMs, this.ableMs) + claimMs - nowMs : atMs - wallMs
        if (isClaimed) claimed.push(share)
        else if (kind === 'actions' && freeInMs <= 0 && this.options.admits?.(share) === false) {
          if (admissionMs < best.inMs) best = { timer, inMs: admissionMs }
          continue
        }
        const turnInMs = delayMs === 0 ? freeInMs : Math.max(freeInMs, seenMs - nowMs, othersMs - nowMs) + delayMs
        const inMs = Math.max(turnInMs, pausedUntilMs - nowMs)
        isDue ||= isClaimed || freeInMs <= 0
        if (inMs < best.inMs) best = { timer, inMs }
        if (!isClaimed) break
      }
    }
    return { ...best, isDue, claimed }
  }

  /**
   * Whether this peer made the claim before a restart. With a single handle, that holds for each of
   * its claims that is not running.
   */
  private isOwnFormer(by: string): boolean {
    return this.options.handleRank === undefined && by === this.options.core.statusSnapshot().cluster.self
  }

  private hasPlace(kind: Kind, { share = this.options.share }: Listed): boolean {
    const busy = this.busy[kind]
    return busy === 0 || (busy < runningMax[kind] && this.shared.hasSpare(kind, share))
  }

  private start(timer: Listed): void {
    const code = this.codes.get(timer.name)!
    const { kind } = code
    const { spare, running: shares } = this.shared
    const { share = this.options.share } = timer
    const turns = this.options.turnsOf?.(share)
    this.agenda.take(timer)
    const demand = share === undefined ? undefined : shares.add([kind, `${share}`], undefined)
    if (this.busy[kind]++ > 0) spare[kind]--
    const action = kind === 'actions' ? new ActionTry(this.deps, timer, turns) : undefined
    const lease = this.agenda.leases.get(timer.id)
    const run = () => action?.run(code.run as AnyAction, lease) ?? tryJob(this.deps, timer, code.run as AnyJob, turns)
    const ended = this.runIfDue(timer, run)
      .catch((): Outcome => 'postponed')
      .then(outcome => {
        this.running.delete(runningKeyOf(timer, kind))
        if (--this.busy[kind] > 0) spare[kind]++
        if (demand !== undefined) shares.delete(demand)
        this.settle(timer, code, outcome)
        this.lookSoon()
      })
    this.running.set(runningKeyOf(timer, kind), { ended, action, share })
  }

  /** TIME3. A timer with a claim has been due already. */
  private async runIfDue({ claim, atMs }: Listed, run: () => Promise<Outcome>): Promise<Outcome> {
    const reading = this.due.read()
    if (reading !== undefined) await reading
    return claim === undefined && this.due.nowMs < atMs ? 'early' : await run()
  }

  /** Unless the try was early or postponed, the watch reports what has become of the row. */
  private settle(timer: Listed, code: Code, outcome: Outcome): void {
    const { counts } = this.shared
    if (outcome === 'early') return this.agenda.putBack(timer)
    if (outcome === 'postponed') {
      const nowMs = this.options.core.clock.now()
      this.agenda.putBack(timer)
      // Tries that ran side by side double the pause once.
      if (code.pausedUntilMs > nowMs) return
      code.pausedUntilMs = nowMs + code.backoff.nextMs()
      return
    }
    code.backoff.reset()
    if (outcome === 'changed') this.noteOthers(timer)
    else if (outcome === 'done') counts[code.kind]++
    else {
      counts[outcome.isFinal ? 'failed' : 'retries']++
      this.options.onFailure?.(outcome)
    }
  }

  /** While another runner works through a backlog, this one keeps standing by. */
  private noteOthers({ name, atMs, claim }: Listed): void {
    const { clock } = this.options.core
    if (claim === undefined && atMs <= this.due.latestMs) this.codes.get(name)!.othersMs = clock.now()
  }
}
