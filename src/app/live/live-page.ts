/**
 * Keeps the live results of a page up to date: the queries and functions that an app subscribes to.
 *
 * If each result followed the database by itself, a list could show a new task while the count
 * beside it still had the old number. So one loop serves them all. It watches the key ranges that
 * the results have read, and passes each commit to the results that it touches. A result applies
 * the commit to what it has, or else is *due*: it is read again from a snapshot. Listeners are
 * called only after that, so list and count change together.
 *
 * L4  All results belong to one commit. When something has to be read, the page takes a snapshot,
 *     applies the commits up to it to the other results, and then calls all listeners in one go.
 *     Newer commits wait for their turn. Only a result that waits for a script to load
 *     (`script-waits.ts`) lags behind.
 * L6  Reads are `local`: they continue without a quorum.
 * L8  Until a device has the data of its room, a new result stays pending, because the empty store
 *     would show a sold seat as free. Only a result that has a draft to show gets a value.
 */

import { detailsOf } from '../../base/error-details.ts'
import { isHarmonyError } from '../../base/errors.ts'
import { parseVersion } from '../../engine/raft-group/versioned.ts'
import { pause } from '../../kv/clocks/pause.ts'
import { timeoutClock } from '../../kv/clocks/timeout-clock.ts'
import { AwaitedRuns } from '../../kv/database/live/awaited-runs.ts'
import { type FramedPage, type LiveDeps, type LivePage, lacksRoom } from '../../kv/database/live/live-query-registry.ts'
import {
  isDenial,
  type LiveGroup,
  type LiveQuery,
  type LiveResult,
  RangesGroup,
  tellListeners,
  tracing,
} from '../../kv/database/live/live-result.ts'
import { RangeSet } from '../../kv/encoding/range-set.ts'
import { readOptions } from '../../kv/options/options.ts'
import { historyShownBy } from '../../kv/ports/conflicts.ts'
import type { CoreSnapshot, CoreWrite } from '../../kv/ports/ports.ts'
import type { CoreBatch } from '../../kv/ports/watch-batches.ts'
import { AwaitedWrites } from './awaited-writes.ts'
import { Feed } from './feed.ts'
import { FunctionQuery } from './function-query.ts'
import { Retries } from './retries.ts'
import { ScriptWaits } from './script-waits.ts'
import { Unshown } from './unshown.ts'

/** How long a result is kept without a listener. */
const keptMs = 5000
/** The pause after a failure, for example while the peer is replaced. */
const pauseMs = 200
/** How long a snapshot or a watch is asked for again. */
const patienceMs = 1000
const local = { ...readOptions({ consistency: 'local' }), isLive: true }
const numberOf = ({ version }: CoreSnapshot): number => parseVersion(version) ?? 0

export const createLivePage = (deps: LiveDeps): LivePage => new Page(deps)

class Page implements LivePage, FramedPage {
  private readonly deps: LiveDeps
  private readonly feed: Feed
  private readonly queries = new Map<LiveResult, LiveQuery>()
  private readonly functions = new RangesGroup()
  private readonly groups = new Set<LiveGroup>()
  /** The queries that have to be read. */
  private readonly due = new Set<LiveQuery>()
  /** The queries that were read, or have applied commits, since results were last shown. */
  private readonly changed = new Set<LiveQuery>()
  /** Commits that no result has taken in. */
  private queue: readonly CoreBatch[] = []
  /** The last commit that the results have taken in. */
  private version = 0
  /**
   * Identifies the data from which the results were read. Once those are replaced, as by a join,
   * the results' version means nothing.
   */
  private timeline: string | undefined
  /** Everything is shown up to this commit. */
  private shown = 0
  /** Identifies the data of the snapshot whose results were shown last (`historyShownBy`). */
  private history: string | undefined
  /** Joins that wait until the results have been read again. */
  private readonly joins: AwaitedWrites
  /** Writes that wait until they are shown. */
  private readonly writes: AwaitedWrites
  private readonly unshown: Unshown
  private readonly runs: AwaitedRuns
  private readonly retries: Retries
  private readonly scripts: ScriptWaits
  /** `isDetached` of the snapshot that was read last. */
  private isDetached = false
  /**
   * Set while the results are of a store that lacks its room's data (L8). It has those that were
   * pending then, and so have a value only for a draft.
   */
  private early: WeakSet<LiveResult> | undefined
  private isWorking = false
  private isReading = false
  /** The feed may watch more than needed, for example because results have gone. */
  private isWide = false
  /** Results without listeners and the times of their last use, the oldest first. */
  private readonly idle = new Map<LiveResult, number>()
  private isSweeping = false
  /** The results that had no value yet at the last check. */
  private readonly pending = new WeakSet<LiveResult>()

  constructor(deps: LiveDeps) {
    this.deps = deps
    this.feed = new Feed(deps.core)
    this.writes = new AwaitedWrites(timeoutClock(deps.core.clock))
    this.joins = new AwaitedWrites(timeoutClock(deps.core.clock))
    this.unshown = new Unshown(this.writes, deps.frames?.draftChanges)
    this.runs = deps.frames?.runs ?? new AwaitedRuns(deps.core.clock)
    this.retries = new Retries(deps.core.clock, queries => this.readSoon(queries))
    this.scripts = new ScriptWaits(timeoutClock(deps.core.clock), this.runs, result => {
      const query = this.queries.get(result)
      if (query === undefined) this.scripts.forget(result)
      else this.readSoon([query])
    })
    if (deps.frames !== undefined) deps.frames.page = this
    if (deps.core.overlay === undefined) return
    deps.core.overlay.views = {
      exist: () => [...this.queries.keys()].some(({ views }) => views.size > 0),
      tell: () => this.tellViews(),
    }
  }

  use(result: LiveResult): void {
    this.idle.delete(result)
    if (result.listeners.size === 0) {
      this.idle.set(result, this.deps.core.clock.now())
      this.sweepLater(keptMs)
    }
    if (this.queries.has(result)) return
    result.overlay = this.deps.core.overlay
    result.scripts = this.scripts
    const query = this.queryOf(result)
    this.queries.set(result, query)
    this.groups.add(query.group)
    this.readSoon([query])
  }

  untilCurrent(): Promise<unknown> | undefined {
    return this.queries.size === 0 || this.deps.ended() !== undefined ? undefined : this.unshown.wait()
  }

  untilStalled(): Promise<void> | 'now' | undefined {
    return this.runs.untilStalled()
  }

  restart(): void {
    const results = [...this.queries.keys()]
    for (const result of results) {
      this.endQuery(this.queries.get(result)!)
      this.queries.delete(result)
      result.reset()
      this.use(result)
    }
    this.tell(results)
  }

  copyOf(result: LiveResult): LiveQuery {
    const query = this.queryOf(result)
    query.end()
    return query
  }

  private queryOf(result: LiveResult): LiveQuery {
    const { source } = result
    return 'functions' in source
      ? new FunctionQuery(this.deps, this.runs, this.functions, result, source.functions)
      : source.open(result, this.deps.core)
  }

  readSoon(queries: readonly LiveQuery[]): void {
    for (const query of queries) this.due.add(query)
    if (this.isWorking) this.feed.requestProgress()
    else void this.work()
  }

  shows(
    written: Pick<CoreWrite, 'ops' | 'idempotencyKey'> | undefined,
    version: string,
    untilMs: number,
  ): Promise<void> | undefined {
    const forScripts = () => this.scripts.forWrite(untilMs)
    return this.untilShown(written, version, untilMs)?.then(forScripts) ?? forScripts()
  }

  async showsHistoryOf(snapshot: string, untilMs: number): Promise<void> {
    const clock = timeoutClock(this.deps.core.clock)
    while (this.queries.size > 0 && this.history !== historyShownBy(snapshot) && clock.now() < untilMs)
      await this.joins.add(0, false, untilMs)
  }

  private untilShown(...[written, version, untilMs]: Parameters<LivePage['shows']>): Promise<void> | undefined {
    const at = parseVersion(version) ?? 0
    if (this.queries.size === 0 || at <= this.shown) return undefined
    // While results are being read, it is not known yet what they depend on.
    const { frames } = this.deps
    const isKnown = written !== undefined && !this.isReading && this.due.size === 0 && this.areWhole
    if (isKnown && !written.ops.some(({ key }) => this.feed.ranges.has(key))) return undefined
    if (frames !== undefined) {
      const shown = this.writes.add(at, true, untilMs)
      frames.onWrite(this.writes.newest, at)
      return shown
    }
    // A write that repeats an earlier one is no commit.
    const isReported =
      isKnown && written.idempotencyKey === undefined && written.ops.some(({ key }) => this.isReported(key))
    if (!isReported) this.feed.requestProgress()
    return this.writes.add(at, isReported, untilMs)
  }

  private get areWhole(): boolean {
    const results = this.deps.frames?.results
    return results === undefined || [...this.queries.values()].every(query => results.isWhole(query))
  }

  private isReported(key: Uint8Array): boolean {
    return !this.isDetached && this.feed.ranges.has(key) && this.deps.core.mayHide?.(key) !== true
  }

  private async work(): Promise<void> {
    this.isWorking = true
    while (this.queries.size > 0) {
      try {
        this.followTimeline()
        this.followArrival()
        if (this.due.size > 0) await this.readDue()
        else if (this.isWide) await this.openFeed()
        else await this.advance()
      } catch (error) {
        this.feed.close()
        this.renew()
        this.unshown.release()
        this.explain(error)
        // A lost snapshot, as when another tab takes over the store, only delays the results that
        // writes await.
        if (!isHarmonyError(error, 'SNAPSHOT_TOO_OLD') || this.isReplaced) this.writes.shown(Number.POSITIVE_INFINITY)
        const ended = this.deps.ended()
        if (ended !== undefined) this.end(ended)
        else if (!isHarmonyError(error)) this.end(error)
        else await this.pause()
      }
    }
    this.feed.close()
    this.writes.shown(Number.POSITIVE_INFINITY)
    this.joins.shown(0)
    this.unshown.release()
    this.deps.core.overlay?.retire(Number.POSITIVE_INFINITY)
    this.deps.frames?.onIdle()
    this.early = undefined
    this.isWorking = false
  }

  /** Only for a pending result, because the status costs as much as a write. */
  private noteLack(): void {
    if (this.early !== undefined || ![...this.due].some(({ result }) => !result.isReady)) return
    if (!lacksRoom(this.deps.core)) return
    const early = new WeakSet<LiveResult>()
    this.early = early
    // No commit may follow the arrival of the data, so the loop has to be woken.
    const look = (): void => {
      if (this.early !== early || this.deps.ended() !== undefined) return
      if (!lacksRoom(this.deps.core)) this.feed.requestProgress()
      this.deps.core.clock.after(pauseMs, look)
    }
    this.deps.core.clock.after(pauseMs, look)
  }

  private followArrival(): void {
    if (this.early === undefined || lacksRoom(this.deps.core)) return
    this.early = undefined
    // The feed may not have brought all of the data yet.
    this.feed.close()
    this.renew()
  }

  /** L8. Returns whether that has changed the result. */
  private showQuery(query: LiveQuery): boolean {
    const { early } = this
    const { result, ranges } = query
    if (early === undefined || (result.isReady && !early.has(result))) return query.show()
    early.add(result)
    if (ranges.ranges.length === 0 || this.deps.frames?.hasDraftIn(ranges)) return query.show()
    const { isReady } = result
    if (isReady) result.reset()
    return isReady
  }

  /** A watch that opens just after the history was replaced reports no `resync`. */
  private followTimeline(): void {
    if (!this.isReplaced) return
    this.timeline = this.deps.core.timeline?.()
    this.feed.close()
    this.renew()
  }

  private get isReplaced(): boolean {
    return this.timeline !== this.deps.core.timeline?.()
  }

  /**
   * Without a quorum no data arrive, so pending results get the error. Others keep their values.
   */
  private explain(error: unknown): void {
    if (detailsOf(error).awaitsData && this.deps.core.statusSnapshot().cluster.health === 'no-quorum')
      this.tell([...this.queries.keys()].filter(result => result.isPending && result.fail(error)))
  }

  private pause(): Promise<void> {
    return pause(this.deps.core.clock, pauseMs)
  }

  /**
   * Retries after a timeout: a guest's reads may have used up its request limit for a moment. After
   * a failure all results are read again, which would use it up once more.
   */
  private async patiently<T>(ask: () => T | Promise<T>): Promise<T> {
    const { clock } = this.deps.core
    const endMs = clock.now() + patienceMs
    for (;;) {
      try {
        return await ask()
      } catch (error) {
        if (!isHarmonyError(error, 'TIMEOUT') || detailsOf(error).awaitsData || clock.now() >= endMs) throw error
        await this.pause()
      }
    }
  }

  /** Waits for commits, and takes them in. */
  private async advance(): Promise<void> {
    const { frames } = this.deps
    const newest = frames === undefined ? this.writes.newest : this.isHeld ? 0 : frames.passed
    const isUrgent = frames === undefined ? !this.writes.areReported : this.writes.hasUpTo(newest)
    const commits = this.queue.length > 0 ? this.queue : await this.feed.next(isUrgent)
    this.queue = []
    if (this.isReplaced || commits.some(({ resync }) => resync)) return this.renew()
    this.applyAll(commits, none)
    if (this.due.size > 0) return
    this.show()
    if (commits.length === 0) this.writes.passed(newest)
  }

  private async readDue(): Promise<void> {
    const { core } = this.deps
    let state: CoreSnapshot
    this.noteLack()
    try {
      state = await this.patiently(() => core.snapshot(local))
    } catch (error) {
      // The guest is no longer admitted.
      if (isDenial(error)) this.tell([...this.queries.keys()].filter(result => result.fail(error)))
      if (!isHarmonyError(error, 'CLOSED')) throw error
      return this.end(error)
    }
    // In a page, the status may learn of a join only while the snapshot is taken.
    this.noteLack()
    if (state.isDetached && !this.isDetached) {
      this.feed.close()
      this.renew()
    }
    this.isDetached = state.isDetached === true
    this.isReading = true
    try {
      const reading = new Set<LiveQuery>()
      // A guest's result that cannot be read goes on with its rows, so it needs the commits, too.
      const first = this.deps.frames === undefined ? this.read(state, reading) : true
      // Reads that are under way must not overtake those of the next round.
      const isSameHistory = await this.catchUp(state, reading).finally(() => first)
      if (!isSameHistory || this.isReplaced) return this.renew()
      if (!(await first) || !(await this.read(state, reading))) {
        // The snapshot has expired. The feed has kept the other results up to date.
        for (const query of reading) if (this.queries.get(query.result) === query) this.due.add(query)
        if (this.deps.ended() !== undefined) throw this.deps.ended()
        return await this.pause()
      }
      this.version = numberOf(state)
      for (const query of reading) this.changed.add(query)
      this.show()
      this.history = historyShownBy(state.name)
      this.joins.shown(0)
      // Only a read changes the ranges of a query.
      if (!this.feed.isOpen || this.isWide || !this.feed.ranges.covers(this.rangesOf(reading))) await this.openFeed()
    } finally {
      this.isReading = false
      core.release(state.name)
    }
  }

  private async read(state: CoreSnapshot, reading: Set<LiveQuery>): Promise<boolean> {
    const queries = [...this.due]
    this.due.clear()
    for (const query of queries) reading.add(query)
    for (const { result } of queries) this.scripts.onRead(result)
    const reads = queries.map(query => this.deps.frames?.read(query, state) ?? query.read(state))
    for (const [i, read] of reads.entries()) tracing.tracer?.reading(queries[i]!.result, read)
    const outcomes = await Promise.all(reads)
    return !outcomes.includes(false)
  }

  /**
   * Applies all commits up to the snapshot, except to what is read from it. Returns false if the
   * snapshot may be of another history than the results.
   */
  private async catchUp(state: CoreSnapshot, reading: ReadonlySet<LiveQuery>): Promise<boolean> {
    const to = numberOf(state)
    let commits = this.queue
    while (this.feed.isOpen) {
      if (commits.some(({ resync }) => resync)) return false
      this.applyAll(
        commits.filter(({ version }) => version <= to),
        reading,
      )
      this.queue = commits.filter(({ version }) => version > to)
      if (this.queue.length > 0) break
      commits = await this.feed.next(true)
      if (commits.length === 0) break
    }
    return true
  }

  private applyAll(commits: readonly CoreBatch[], except: ReadonlySet<LiveQuery>): void {
    for (const commit of commits) this.apply(commit, except)
    if (commits.length > 0) for (const query of this.deps.frames?.results?.due ?? []) this.due.add(query)
  }

  private apply({ version, ops }: CoreBatch, except: ReadonlySet<LiveQuery>): void {
    this.version = version
    for (const op of ops) {
      for (const group of this.groups) {
        for (const query of group.concerned(op)) {
          if (except.has(query) || (this.due.has(query) && this.deps.frames?.results === undefined)) continue
          const effect = query.apply(op)
          tracing.tracer?.woken(query.result, op, effect)
          if (effect === 'changed') this.changed.add(query)
          else if (effect === 'due') this.due.add(query)
        }
      }
    }
  }

  /** Changes may be missing: everything has to be read again. */
  private renew(): void {
    this.queue = []
    if (this.deps.frames !== undefined) {
      // The screen has forgotten the ranges, and the version may be one of another history.
      this.isWide = true
      this.shown = -1
    }
    // The awaited writes wait for these reads. In another history, their versions may never come.
    this.writes.doubt()
    for (const query of this.queries.values()) this.due.add(query)
  }

  private rangesOf(queries: Iterable<LiveQuery>): RangeSet {
    const whole = [...queries].filter(query => this.deps.frames?.results?.isWhole(query) ?? true)
    return new RangeSet(whole.flatMap(query => query.ranges.ranges))
  }

  /** Continues after what the results have taken in, with the ranges that they need now. */
  private async openFeed(): Promise<void> {
    this.isWide = false
    this.writes.doubt()
    await this.patiently(() => this.feed.open(this.rangesOf(this.queries.values()), this.version))
    this.queue = []
  }

  /** L4 for a guest: a commit is shown once all results on the screen have their rows for it. */
  private get isHeld(): boolean {
    return this.version !== this.shown && this.deps.frames?.results?.isAnyShownLoading === true
  }

  private show(): void {
    if (this.isHeld) return
    const results = this.deps.frames?.results
    const changed = [...this.changed].filter(one => this.queries.get(one.result) === one && !results?.isLoading(one))
    const shown = changed.filter(query => this.showQuery(query))
    this.retries.shown(changed)
    for (const { result } of changed) this.scripts.onShown(result)
    this.changed.clear()
    this.shown = this.version
    this.deps.frames?.onShow()
    if (!results?.isAnyShownLoading) this.unshown.onShown()
    const hasRetired = !results?.isAnyShownLoading && this.deps.core.overlay?.retire()
    this.tell(shown.map(({ result }) => result))
    if (hasRetired) this.tellViews()
    this.writes.shown(this.version)
  }

  private tellViews(): void {
    tellListeners(
      [...this.queries.keys()].map(({ views }) => ({ listeners: views })),
      this.deps.core.clock,
    )
  }

  private tell(results: readonly LiveResult[]): void {
    tellListeners(results, this.deps.core.clock)
  }

  /**
   * Ends all results with this error. Those with a value keep it if the application itself has
   * closed the database.
   */
  end(error: unknown): void {
    const areKept = this.deps.ended() !== undefined && !isDenial(error)
    const results = [...this.queries.keys()].filter(result => !(areKept && result.isReady) && result.fail(error))
    for (const query of this.queries.values()) this.endQuery(query)
    for (const set of [this.queries, this.changed, this.idle]) set.clear()
    this.tell(results)
  }

  private endQuery(query: LiveQuery): void {
    this.due.delete(query)
    this.retries.forget(query)
    this.scripts.forget(query.result)
    this.deps.frames?.results?.forget(query)
    query.end()
  }

  /** One timer serves all results. */
  private sweepLater(delayMs: number): void {
    if (this.isSweeping) return
    this.isSweeping = true
    this.deps.core.clock.after(delayMs, () => {
      this.isSweeping = false
      this.sweep()
    })
  }

  private sweep(): void {
    const now = this.deps.core.clock.now()
    for (const [result, lastUse] of this.idle) {
      const leftMs = lastUse + keptMs - now
      if (leftMs > 0) return this.sweepLater(leftMs)
      // A caller that has waited for its first value needs time to use it.
      const wasPending = this.pending.delete(result)
      if (result.isPending) this.pending.add(result)
      if (result.isPending || wasPending) {
        this.idle.delete(result)
        this.idle.set(result, now)
      } else this.drop(result)
    }
  }

  private drop(result: LiveResult): void {
    const query = this.queries.get(result)
    this.idle.delete(result)
    this.queries.delete(result)
    if (query !== undefined) this.endQuery(query)
    this.deps.drop(result)
    result.reset()
    this.isWide = true
    this.feed.requestProgress()
  }
}

const none: ReadonlySet<LiveQuery> = new Set()
