/**
 * Reads from any replica. Every peer has a full copy of the data, also a learner, which has no
 * vote. But a copy may be stale: a follower lags behind, and a leader may have been deposed without
 * knowing it. So each read chooses a consistency model, and first passes a *barrier* that waits
 * until this copy is fresh enough:
 *
 *   linearizable   sees every write that was acknowledged anywhere before the read began
 *   bounded        sees every write that was acknowledged `maxStalenessMs` before it began
 *   local          sees what this replica has applied, which includes this peer's own
 *                  acknowledged writes. After the replica's first catch-up, it needs no barrier
 *
 * The linearizable barrier is a *round* of ReadIndex (Ongaro's thesis, 6.4), which writes nothing
 * to the log. For a follower that has applied the log up to index 40:
 *
 *   follower                             leader (`raft/read-index.ts`)
 *   asks for the read index ───────────► notes its commit index, 42, and confirms with a
 *                                        majority that it still leads
 *   waits until it has applied 42 ◄───── answers 42
 *   reads its own copy
 *
 * Every write that was acknowledged before the round began has an index of at most 42, so the read
 * sees it. All reads of one event-loop turn share a round. A read cannot share a round that has
 * already begun, whose index could miss a write that was acknowledged since.
 *
 * `Clients.barrier` in `clients.ts` picks the barrier, and skips it on a leader that holds a lease
 * or is the only voter. See docs/internals/cluster.md#reads.
 *
 * READ1  A round's id, its *context*, is used once. After a refused round, the reads ask again
 *        under a new one. A peer begins with a random context each time it starts, because the
 *        leader may still answer a request from before the restart.
 * READ2  A `bounded` read needs no new round if the last successful one *began* within the allowed
 *        staleness. Both times are from this peer's clock, so clocks need not agree.
 */
import * as advice from '../../../base/advice.ts'
import { HarmonyError } from '../../../base/errors.ts'
import type { Index } from '../../../base/ids.ts'
import type { Clock } from '../../../platform.ts'

/** The pause after a refused round, for example while there is no leader. */
const askAgainAfterMs = 50
const readsMax = 100_000

interface Waiter {
  readonly deadlineMs: number
  readonly done: (error: HarmonyError | undefined) => void
}

interface Round {
  readonly startedMs: number
  readonly waiters: Waiter[]
}

export interface ReadsDeps {
  /** Random, and at least 1. */
  readonly firstContext: number
  readonly clock: Clock
  /** Measures staleness. Unlike `clock`, it keeps running while the process is suspended. */
  readonly hostClock: Pick<Clock, 'now'>
  /** Asks Raft for a read index. The answer arrives in `onReadIndex`. */
  readIndex(context: number): void
  whenApplied(index: Index, run: () => void): void
}

export class Reads {
  private readonly deps: ReadsDeps
  private nextContext: number
  /** Reads that wait for the next round to begin. */
  private gathering: Waiter[] = []
  /** Rounds that wait for their index, by context. */
  private readonly rounds = new Map<number, Round>()
  /** Rounds that have their index and wait for this replica to apply it. */
  private readonly applying = new Set<Round>()
  /** When the newest successful round began (READ2). */
  private lastFreshMs = Number.NEGATIVE_INFINITY
  private asking = false

  constructor(deps: ReadsDeps) {
    this.deps = deps
    this.nextContext = deps.firstContext
  }

  get count(): number {
    let count = this.gathering.length
    for (const round of this.rounds.values()) count += round.waiters.length
    for (const round of this.applying) count += round.waiters.length
    return count
  }

  /**
   * The barrier of a linearizable read. After `done(undefined)`, the caller may read this replica
   * in the same event-loop turn.
   */
  barrier(timeoutMs: number, done: (error: HarmonyError | undefined) => void): void {
    if (this.gathering.length >= readsMax) {
      return done(
        new HarmonyError('TIMEOUT', `${readsMax} reads are already waiting; await some of them before you send more`),
      )
    }
    this.gathering.push({ deadlineMs: this.deps.clock.now() + timeoutMs, done })
    this.askSoon()
  }

  /** The barrier of a `bounded` read: passes at once after a recent round (READ2). */
  boundedBarrier(maxStalenessMs: number, timeoutMs: number, done: (error: HarmonyError | undefined) => void): void {
    if (this.isFresh(maxStalenessMs)) done(undefined)
    else this.barrier(timeoutMs, done)
  }

  /**
   * This replica has applied an entry that was submitted at this time, by `hostClock`. Each write
   * that was acknowledged before precedes it in the log, so it counts as a round for READ2.
   */
  confirmedSince(startedMs: number): void {
    this.lastFreshMs = Math.max(this.lastFreshMs, startedMs)
  }

  /** Whether a `bounded` read needs no new round (READ2). */
  isFresh(maxStalenessMs: number): boolean {
    return this.deps.hostClock.now() - this.lastFreshMs <= maxStalenessMs
  }

  /** Raft's answer to a round. `index` is undefined if the round was refused. */
  onReadIndex(context: number, index: Index | undefined): void {
    const round = this.rounds.get(context)
    if (round === undefined) return
    this.rounds.delete(context)
    if (index === undefined) {
      this.gathering.push(...round.waiters)
      this.deps.clock.after(askAgainAfterMs, () => this.askSoon())
      return
    }
    this.applying.add(round)
    this.deps.whenApplied(index, () => {
      if (!this.applying.delete(round)) return
      this.confirmedSince(round.startedMs)
      for (const waiter of round.waiters) waiter.done(undefined)
    })
  }

  /** A leader is known: sends the reads that wait for one. */
  kick(): void {
    this.askSoon()
  }

  /** Called regularly: fails the reads whose time is up. */
  tick(): void {
    const now = this.deps.clock.now()
    const late = (waiter: Waiter): boolean => waiter.deadlineMs <= now
    const error = (): HarmonyError =>
      new HarmonyError(
        'TIMEOUT',
        `no leader confirmed the read in time, or this process was too busy; try again, with fewer calls at once, or read with ${advice.localReads}`,
      )
    this.drop(late, error)
  }

  failAll(error: () => HarmonyError, dueMs = Number.POSITIVE_INFINITY): void {
    this.drop(({ deadlineMs }) => deadlineMs <= dueMs, error)
  }

  /**
   * The replica has given up its log for another cluster's. Indexes of the old log mean nothing
   * there, so all waiting reads ask again.
   */
  restart(): void {
    for (const round of [...this.rounds.values(), ...this.applying]) this.gathering.push(...round.waiters)
    this.rounds.clear()
    this.applying.clear()
    this.lastFreshMs = Number.NEGATIVE_INFINITY
    this.askSoon()
  }

  private askSoon(): void {
    if (this.asking) return
    this.asking = true
    this.deps.clock.soon(() => {
      this.asking = false
      this.ask()
    })
  }

  private ask(): void {
    if (this.gathering.length === 0) return
    const context = this.nextContext++
    this.rounds.set(context, { startedMs: this.deps.hostClock.now(), waiters: this.gathering })
    this.gathering = []
    this.deps.readIndex(context)
  }

  private drop(which: (waiter: Waiter) => boolean, error: () => HarmonyError): void {
    const dropped: Waiter[] = []
    const sift = (waiters: Waiter[]): Waiter[] => {
      const kept = waiters.filter(waiter => !which(waiter))
      if (kept.length < waiters.length) dropped.push(...waiters.filter(which))
      return kept
    }
    this.gathering = sift(this.gathering)
    for (const [context, round] of this.rounds) {
      const kept = sift(round.waiters)
      if (kept.length < round.waiters.length) this.rounds.set(context, { ...round, waiters: kept })
      if (kept.length === 0) this.rounds.delete(context)
    }
    for (const round of this.applying) {
      const kept = sift(round.waiters)
      round.waiters.splice(0, round.waiters.length, ...kept)
    }
    for (const waiter of dropped) waiter.done(error())
  }
}
