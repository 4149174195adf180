/**
 * Linearizable reads from any peer with ReadIndex (Ongaro's thesis, section 6.4). All reads of one
 * event-loop turn share one round. A round returns an index, and once this replica has applied it,
 * it has everything that was acknowledged before the round began.
 *
 * READ1  A context is used once. After a refused round, the reads ask again under a new one. Each
 *       life of a peer begins at a random one: the leader may still answer to the life before.
 * READ2  A `bounded` read may use the last successful round if that round *began* within the
 *       allowed staleness.
 */
import * as advice from '../../../base/advice.ts'
import { HarmonyError } from '../../../base/errors.ts'
import type { Index } from '../../../base/ids.ts'
import type { Clock } from '../../../platform.ts'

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
  /** For the age of what this replica has, which also grows while the process is suspended. */
  readonly hostClock: Pick<Clock, 'now'>
  readIndex(context: number): void
  whenApplied(index: Index, run: () => void): void
}

export class Reads {
  private readonly deps: ReadsDeps
  private nextContext: number
  private gathering: Waiter[] = []
  private readonly rounds = new Map<number, Round>()
  /** Rounds that have their index and wait for this replica to apply it. */
  private readonly applying = new Set<Round>()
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

  /** `done(undefined)`: this replica may answer now, in the same event-loop turn. */
  barrier(timeoutMs: number, done: (error: HarmonyError | undefined) => void): void {
    if (this.gathering.length >= readsMax) {
      return done(
        new HarmonyError('TIMEOUT', `${readsMax} reads are already waiting; await some of them before you send more`),
      )
    }
    this.gathering.push({ deadlineMs: this.deps.clock.now() + timeoutMs, done })
    this.askSoon()
  }

  boundedBarrier(maxStalenessMs: number, timeoutMs: number, done: (error: HarmonyError | undefined) => void): void {
    if (this.deps.hostClock.now() - this.lastFreshMs <= maxStalenessMs) done(undefined)
    else this.barrier(timeoutMs, done)
  }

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
      this.lastFreshMs = Math.max(this.lastFreshMs, round.startedMs)
      for (const waiter of round.waiters) waiter.done(undefined)
    })
  }

  /** A leader is known: sends the reads that wait for one. */
  kick(): void {
    this.askSoon()
  }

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

  /** The replica starts a new history, in which the rounds of the old one are void. */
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
