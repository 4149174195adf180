/**
 * Measures how far the leader's wall clock is ahead of this peer's. Timers need that, because the
 * clock of a device can be hours off (TIME3, TIME12).
 *
 * The measurement is a round trip, made when a caller needs it. The times in the log would not do:
 * an idle room has no fresh entries. A read round runs beside the question. It finds the leader,
 * gives the caller the errors of a read, and tells a deposed leader that it no longer leads.
 *
 * SKEW1  A measurement counts for two seconds, and only while the leader stays the same. It also
 *        ends if the wall clock moves against the monotonic one, as by a jump or a sleep.
 * SKEW2  A round trip only bounds the difference. If the bounds include zero, the clocks agree.
 *        Otherwise the bound that is farther from zero counts, so that no timer is early.
 * SKEW3  The difference is zero on the leader, and under a leader that cannot be asked.
 */
import { HarmonyError } from '../../../base/errors.ts'
import type { PeerId } from '../../../base/ids.ts'
import type { Clock, Done } from '../../../platform.ts'
import type { ClockMessage, Moment } from '../network/wire.ts'

const keptMs = 2000
/** A slower answer bounds the difference too loosely, so the question is repeated. */
const roundTripMsMax = 10_000
/** The two clocks of a machine drift apart by less than this within a measurement. */
const driftMsMax = 500
/** Callers within this time share a question. */
const sharedMs = 20

type Caller = (aheadMs: number | HarmonyError) => void

export interface LeaderClockDeps {
  readonly self: PeerId
  /** It keeps running while the process is suspended. */
  readonly clock: Pick<Clock, 'now' | 'wall'>
  /** For time limits. */
  readonly clientClock: Pick<Clock, 'now'>
  leader(): PeerId | undefined
  /** Whether this peer is linked, and its build knows the question. */
  canAsk(peer: PeerId): boolean
  send(to: PeerId, message: ClockMessage): void
  /** That of a linearizable read. */
  barrier(timeoutMs: number, done: Done): void
}

export class LeaderClock {
  private readonly deps: LeaderClockDeps
  private readonly callers = new Set<Caller>()
  private measured: { readonly leader: PeerId; readonly at: Moment; readonly aheadMs: number } | undefined
  private asked: { readonly leader: PeerId; readonly nowMs: number } | undefined

  constructor(deps: LeaderClockDeps) {
    this.deps = deps
  }

  /** Calls back with whole milliseconds, negative if the leader is behind. Errors: as a read. */
  read(timeoutMs: number, done: Caller): void {
    const { measured, deps } = this
    if (measured !== undefined && measured.leader === deps.leader() && this.isWithin(measured.at, keptMs))
      return done(measured.aheadMs)
    this.callers.add(done)
    this.measure(done, deps.clientClock.now() + timeoutMs)
  }

  received(from: PeerId, message: ClockMessage): void {
    const { self, clock, leader, send } = this.deps
    const { asked } = message
    if (message.type === 'clockAsk') {
      if (leader() === self) send(from, { type: 'clock', asked, wallMs: clock.wall() })
      return
    }
    if (from !== leader() || !this.isWithin(asked, roundTripMsMax)) return
    // SKEW2. Wall clocks count whole milliseconds, which adds one to each bound.
    const [least, most] = [message.wallMs - clock.wall() - 1, message.wallMs - asked.wallMs + 1]
    this.found(from, least > 0 ? Math.ceil(most) : most < 0 ? Math.floor(least) : 0)
  }

  private measure(caller: Caller, untilMs: number): void {
    const { deps } = this
    this.ask()
    deps.barrier(Math.max(1, untilMs - deps.clientClock.now()), error => {
      if (!this.callers.has(caller)) return
      const leader = deps.leader()
      const failure = error ?? (deps.clientClock.now() < untilMs ? undefined : silentLeader())
      if (error === undefined && leader !== undefined && !deps.canAsk(leader)) return this.found(leader, 0)
      // The question has left before the round, so it was lost, or has gone to another leader.
      if (failure === undefined) return this.measure(caller, untilMs)
      this.callers.delete(caller)
      caller(failure)
    })
  }

  private ask(): void {
    const { deps, asked } = this
    const [leader, now] = [deps.leader(), this.now()]
    if (leader === undefined || !deps.canAsk(leader)) return
    if (asked?.leader === leader && now.nowMs - asked.nowMs < sharedMs) return
    this.asked = { leader, nowMs: now.nowMs }
    deps.send(leader, { type: 'clockAsk', asked: now })
  }

  private found(leader: PeerId, aheadMs: number): void {
    this.measured = { leader, at: this.now(), aheadMs }
    this.asked = undefined
    const callers = [...this.callers]
    this.callers.clear()
    for (const done of callers) done(aheadMs)
  }

  private now(): Moment {
    const { clock } = this.deps
    return { nowMs: clock.now(), wallMs: clock.wall() }
  }

  /** SKEW1 */
  private isWithin(since: Moment, limitMs: number): boolean {
    const { nowMs, wallMs } = this.now()
    const elapsedMs = nowMs - since.nowMs
    return elapsedMs >= 0 && elapsedMs <= limitMs && Math.abs(wallMs - since.wallMs - elapsedMs) <= driftMsMax
  }
}

const silentLeader = (): HarmonyError => new HarmonyError('TIMEOUT', 'the leader has not told its time; try again')
