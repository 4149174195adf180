/**
 * Merges the watches on several spaces into one stream. The commits of each space arrive in its own
 * order, with its own versions. Between spaces there is no order.
 *
 * A transaction across spaces appears as one commit, a *part*, in each space that it wrote. If the
 * watch is `whole`, it delivers all watched parts together, so that the consumer never sees half a
 * transaction. A part is then buffered until every other space has produced its own, or is known to
 * have none.
 *
 * MERGE1  A space has no further part of a committed transaction once its replica has applied the
 *         decision (`Clients.whenDecided`), and the watch there has delivered everything up to
 *         then.
 * MERGE2  Two transactions may take effect in opposite orders in two spaces, if they do not depend
 *         on each other. Then they are delivered together, so that no space's order changes.
 * MERGE3  The buffer is bounded. If it overflows, its commits are replaced by a `resync` of their
 *         spaces, which tells the consumer to read them again.
 * MERGE4  Nothing waits for a space that has lost its majority while others have theirs. Its parts
 *         are delivered separately, once it is back. If no space has a majority, this peer is
 *         probably cut off, and everything waits.
 */
import { HarmonyError } from '../../../base/errors.ts'
import type { Clock } from '../../../platform.ts'
import type { Watching } from '../clients/clients.ts'
import { bytesOf, type WatchedCommit } from '../clients/watchers.ts'
import type { DataClients } from './space-clients.ts'

/** `source`: the position of its space in the list that the watch was given. */
export interface MergedCommit extends WatchedCommit {
  readonly source: number
  /** The next commit belongs together with this one. */
  readonly goesOn: boolean
}

export interface MergedSource {
  readonly watching: Watching
  readonly clients: Pick<DataClients, 'whenDecided'>
}

type Next = (result: readonly MergedCommit[] | HarmonyError) => void

const decidedTimeoutMs = 5000
const againAfterMs = 250
/**
 * After a network outage, the spaces find their leaders one after the other. So a space is left out
 * only after this many probes, `againAfterMs` apart, found a majority elsewhere but none in it.
 */
const looksMax = 12
const heldCommitsMax = 4096
const heldBytesMax = 4 * 1024 * 1024

interface Source extends MergedSource {
  readonly number: number
  /** Received, but not delivered yet. */
  commits: WatchedCommit[]
  isAsked: boolean
  /**
   * Transactions that are decided in this space, but whose part may not have left its watch yet.
   */
  readonly decided: Set<string>
  /** The space may have lost its majority, and is being probed (MERGE4). */
  isDoubted: boolean
  /** The space has lost its majority, so no transaction waits for its part (MERGE4). */
  isLeftOut: boolean
}

export class MergedWatch {
  private readonly sources: readonly Source[]
  private readonly isWhole: boolean
  private readonly clock: Pick<Clock, 'after'>
  /** For each transaction with a part that waits: the spaces that may still have another part. */
  private readonly missing = new Map<string, Set<Source>>()
  private heldCommits = 0
  private heldBytes = 0
  private asked: Next | undefined
  private why: HarmonyError | undefined
  private isPulling = false

  constructor(sources: readonly MergedSource[], isWhole: boolean, clock: Pick<Clock, 'after'>) {
    this.sources = sources.map((source, number) => {
      return { ...source, number, commits: [], isAsked: false, decided: new Set(), isDoubted: false, isLeftOut: false }
    })
    this.isWhole = isWhole
    this.clock = clock
  }

  /** Waits for the next commits. Call it again only after `done`. */
  next(done: Next): void {
    if (this.why !== undefined) return done(this.why)
    if (this.asked !== undefined)
      return done(new HarmonyError('VALIDATION', 'this watch is already waiting: await the last call first'))
    this.asked = done
    this.advance()
  }

  close(): void {
    this.end(new HarmonyError('CLOSED', 'this watch has ended'))
  }

  private end(why: HarmonyError): void {
    if (this.why !== undefined) return
    this.why = why
    for (const { watching } of this.sources) watching.close()
    this.missing.clear()
    this.answer(why)
  }

  private answer(result: readonly MergedCommit[] | HarmonyError): void {
    const { asked } = this
    this.asked = undefined
    asked?.(result)
  }

  /** Asks the spaces for what is needed, and delivers what can be delivered. */
  private advance(): void {
    // A space may answer within the call.
    if (this.isPulling) return
    this.isPulling = true
    let ready: readonly MergedCommit[] = []
    for (let goesOn = true; goesOn && ready.length === 0 && this.asked !== undefined;) {
      ready = this.takeReady()
      goesOn = ready.length === 0 && this.pull()
    }
    this.isPulling = false
    if (ready.length > 0) this.answer(ready)
  }

  /** Returns whether anything has arrived. */
  private pull(): boolean {
    let hasArrived = false
    for (const source of this.sources) {
      if (this.why !== undefined) return false
      // Keep reading from a space with buffered commits while parts are missing: one of those parts
      // may come later in its stream.
      if (source.isAsked || (source.commits.length > 0 && this.missing.size === 0)) continue
      source.isAsked = true
      const decided = [...source.decided]
      source.watching.next(result => {
        source.isAsked = false
        if (this.why !== undefined) return
        if (result instanceof HarmonyError) return this.end(result)
        hasArrived = true
        if (result.length === 0) for (const id of decided) this.stopWaitingFor(id, source)
        for (const commit of result) this.take(source, commit)
        this.advance()
      })
      if (decided.length > 0) source.watching.requestProgress()
    }
    return hasArrived
  }

  private take(source: Source, commit: WatchedCommit): void {
    source.commits.push(commit)
    if (!this.isWhole) return
    this.heldCommits++
    this.heldBytes += commitBytes(commit)
    const { transaction: id } = commit
    if (id !== undefined) {
      if (!this.missing.has(id)) this.expect(id)
      this.stopWaitingFor(id, source)
    }
    if (this.heldCommits > heldCommitsMax || this.heldBytes > heldBytesMax) this.giveUp()
  }

  /** The first part of a transaction has arrived: finds out which other spaces have one. */
  private expect(id: string): void {
    const missing = new Set(this.sources.filter(({ isLeftOut }) => !isLeftOut))
    this.missing.set(id, missing)
    const ask = (source: Source): void => {
      if (!this.missing.get(id)?.has(source)) return
      source.clients.whenDecided(id, decidedTimeoutMs, error => {
        if (!this.missing.get(id)?.has(source)) return
        if (error !== undefined) {
          if (error.code === 'NO_QUORUM') this.doubt(source, id)
          return void this.clock.after(againAfterMs, () => ask(source))
        }
        source.decided.add(id)
        // Only an empty answer to a `next` that begins from now on proves that there is no part
        // (MERGE1). So end the one that is in progress.
        if (source.isAsked) source.watching.requestProgress()
        else this.advance()
      })
    }
    // Parts usually arrive together, so wait a turn before asking the spaces.
    this.clock.after(0, () => {
      for (const source of missing) ask(source)
    })
  }

  /**
   * Probes a space that has reported `NO_QUORUM` until it answers otherwise, and leaves it out if
   * other spaces keep answering meanwhile (MERGE4).
   * @param id Any committed transaction: waiting for its decision serves as the probe.
   */
  private doubt(source: Source, id: string): void {
    if (source.isDoubted) return
    source.isDoubted = true
    let looks = 0
    const lookElsewhere = ([other, ...rest]: readonly Source[]): void => {
      if (other === undefined) {
        looks = 0
        return void this.clock.after(againAfterMs, look)
      }
      other.clients.whenDecided(id, decidedTimeoutMs, error => {
        if (error !== undefined) return lookElsewhere(rest)
        if (++looks === looksMax) this.leaveOut(source)
        this.clock.after(againAfterMs, look)
      })
    }
    const look = (): void => {
      if (this.why !== undefined) return
      source.clients.whenDecided(id, decidedTimeoutMs, error => {
        if (error?.code === 'NO_QUORUM') return lookElsewhere(this.sources.filter(one => one !== source))
        source.isDoubted = false
        source.isLeftOut = false
      })
    }
    look()
  }

  private leaveOut(source: Source): void {
    if (source.isLeftOut || this.why !== undefined) return
    source.isLeftOut = true
    for (const id of this.missing.keys()) this.stopWaitingFor(id, source)
    this.advance()
  }

  /** The space has delivered its part of the transaction, or has none. */
  private stopWaitingFor(id: string, source: Source): void {
    source.decided.delete(id)
    this.missing.get(id)?.delete(source)
  }

  private takeReady(): readonly MergedCommit[] {
    const found: MergedCommit[] = []
    for (let before = -1; before < found.length;) {
      before = found.length
      for (const source of this.sources) {
        while (source.commits.length > 0 && !this.isPart(source.commits[0]!)) this.deliver(found, source, 1, false)
      }
      for (const { commits } of this.sources) {
        const counts = commits.length > 0 ? this.together(commits[0]!) : undefined
        for (const [source, count] of counts ?? []) this.deliver(found, source, count, true)
        if (counts !== undefined) found[found.length - 1] = { ...found.at(-1)!, goesOn: false }
      }
    }
    return found
  }

  private isPart({ transaction }: WatchedCommit): boolean {
    return this.isWhole && transaction !== undefined
  }

  /**
   * How many commits of each space have to be delivered with this one (MERGE2). Undefined: a part
   * is missing.
   */
  private together({ transaction }: WatchedCommit): ReadonlyMap<Source, number> | undefined {
    const counts = new Map<Source, number>()
    const ids = new Set([transaction])
    for (const id of ids) {
      if (id === undefined) continue
      if (this.missing.get(id)?.size !== 0) return undefined
      for (const source of this.sources) {
        const count = source.commits.findIndex(commit => commit.transaction === id) + 1
        for (let i = counts.get(source) ?? 0; i < count; i++) ids.add(source.commits[i]!.transaction)
        if (count > (counts.get(source) ?? 0)) counts.set(source, count)
      }
    }
    return counts
  }

  private deliver(to: MergedCommit[], source: Source, count: number, goesOn: boolean): void {
    for (const commit of source.commits.splice(0, count)) {
      to.push({ ...commit, source: source.number, goesOn })
      if (!this.isWhole) continue
      this.heldCommits--
      this.heldBytes -= commitBytes(commit)
      if (commit.transaction !== undefined) this.missing.delete(commit.transaction)
    }
  }

  /** The buffer has overflowed: replaces each space's buffered commits by a `resync` (MERGE3). */
  private giveUp(): void {
    for (const source of this.sources) {
      const last = source.commits.at(-1)
      source.decided.clear()
      source.commits = last === undefined ? [] : [{ at: last.at, ops: [], resync: true }]
    }
    this.missing.clear()
    this.heldCommits = this.sources.filter(({ commits }) => commits.length > 0).length
    this.heldBytes = 0
  }
}

function commitBytes({ ops, resync }: WatchedCommit): number {
  let bytes = resync ? 0 : 64
  for (const op of ops) bytes += bytesOf(op)
  return bytes
}
