/**
 * Lets live results (`src/app/live/`) show drafts as if they were committed (D5).
 *
 * To live results, the *screen* looks like the core of a database, its interface for reads and
 * watches. A snapshot of it is the present *frame*: a committed state with the drafts over it. Its
 * feed has the difference to the next frame, as if that was a commit. Each call of the page becomes
 * an input of `machine.ts`.
 */

import type { ByteRange } from '../../../base/bytes.ts'
import { equalBytes } from '../../../base/bytes.ts'
import { systemRows } from '../../../engine/raft-group/system-rows.ts'
import { versionOf } from '../../../engine/raft-group/versioned.ts'
import { AwaitedRuns } from '../../../kv/database/live/awaited-runs.ts'
import { originOf } from '../../../kv/database/live/equal-results.ts'
import type { FramedPage, Frames } from '../../../kv/database/live/live-query-registry.ts'
import type { LiveQuery } from '../../../kv/database/live/live-result.ts'
import { RangeSet } from '../../../kv/encoding/range-set.ts'
import { encodeValue } from '../../../kv/encoding/value-encode.ts'
import { watchEnded } from '../../../kv/ports/cursor.ts'
import type {
  Backend,
  CoreContext,
  CoreOp,
  CoreReadOptions,
  CoreScan,
  CoreSnapshot,
  CoreWatch,
  CoreWrite,
  Cursor,
  Data,
} from '../../../kv/ports/ports.ts'
import { type CoreBatch, packBatches } from '../../../kv/ports/watch-batches.ts'
import type { Call } from '../lifecycle/call.ts'
import { type Below, DraftedState } from '../preview/drafted-state.ts'
import type { Executions } from '../preview/executions.ts'
import { groundOf, type Preview, type PreviewDeps, type ShownCreator } from '../preview/preview.ts'
import { Driver, type PageEffect, type PageSide } from './driver.ts'
import { expired } from './expired.ts'
import type { GuestResults, View } from './guest-results.ts'
import type { GuestScreen } from './guest-screen.ts'
import type { KnownOptions } from './known-rows.ts'
import { outdatedVersion } from './machine.ts'
import { OptimisticEdits } from './optimistic-edits.ts'

interface Pending<T> {
  readonly resolve: (value: T) => void
  readonly reject: (error: unknown) => void
}

/** The page's watch. It outlasts a change of its ranges. */
interface Watch {
  cursor: Cursor
  next: Pending<Uint8Array> | undefined
  failure: { readonly error: unknown } | undefined
}

export class Screen implements Data, Frames, PageSide {
  readonly context: CoreContext = {}
  readonly clock: Data['clock']
  /** No limit, because the driver merges the ranges, together with those of the drafts. */
  readonly liveRangesMax = Number.POSITIVE_INFINITY
  readonly overlay: OptimisticEdits
  readonly runs: AwaitedRuns
  readonly guest: GuestScreen | undefined
  page: FramedPage | undefined
  passed = 0
  readonly draftChanges = { made: 0, taken: 0 }
  results: GuestResults | undefined
  /** The preview of the last frame that the page has taken. */
  shown: Preview | undefined
  /** The last snapshot of which results were shown, by its name. Undefined without results. */
  displayedState: string | undefined
  /** Likewise, the last one that the page has got to read. */
  private grantedState: string | undefined
  private readonly core: Backend
  private readonly driver: Driver
  /** What each snapshot of the page reads, by its name. */
  private readonly readers = new Map<string | undefined, Below>()
  private names = 0
  private asking: Pending<CoreSnapshot> | undefined
  private open: Watch | undefined
  /** The commits that are published, and that the page has not taken yet. */
  private commits: readonly CoreBatch[] = []
  /** The preview of the last frame that listeners have got. Results may be slow to read a frame. */
  private displayed: Preview | undefined
  /** Refused drafts that are still displayed, each with the callback for when it is gone. */
  private readonly leaving = new Map<Call, () => void>()
  /** For a client of a host: the user whose rows the results show. */
  private shownUser: string | undefined

  constructor(core: Backend, deps: PreviewDeps, layoutOf: KnownOptions['layoutOf'], guest: GuestScreen | undefined) {
    this.guest = guest
    this.core = core
    this.clock = core.clock
    this.overlay = new OptimisticEdits(core.clock)
    this.runs = new AwaitedRuns(core.clock)
    this.driver = new Driver(core, deps, this, layoutOf)
    this.shownUser = this.driver.user
    if (deps.elsewhere !== undefined) core.subscribe(() => void Promise.resolve().then(() => this.onStatus()))
  }

  readonly onDraft: Driver['onDraft'] = (...change) => this.driver.onDraft(...change)
  readonly timeline = () => this.core.timeline?.() ?? ''
  readonly write = (request: CoreWrite) => this.core.write(request)
  readonly statusSnapshot = () => this.core.statusSnapshot()
  readonly hasLoaded = (range: ByteRange) => this.driver.state.base.known?.covers(range)
  readonly isDrafted = (value: object): boolean => this.authorOf(value) !== undefined

  /** The draft whose change a value shows, as it was read from a live result. */
  authorOf(value: unknown): Call | undefined {
    if (!this.shown?.executions.hasWrites) return undefined
    try {
      return this.shown.executions.authorOf(encodeValue(originOf(value)))
    } catch {
      return undefined // It cannot have been stored.
    }
  }

  /** The draft without which the user would not see this document. */
  creatorOf(document: string): ShownCreator | undefined {
    return this.displayed?.executions.creatorOf(document)
  }

  get mayShowDrafts(): boolean {
    return [this.shown, this.driver.state.frame?.value.preview].some(one => one?.executions.hasWrites)
  }

  /** Whether the page, if it reads this document now, may get one that a preview has created. */
  mayBeDrafted(document: string): boolean {
    const newest = this.driver.state.frame?.value.preview
    return this.shown?.creates(document) === true || newest?.creates(document) === true
  }

  hasDraftIn({ ranges }: RangeSet): boolean {
    // Every query of a collection reads the catalog, which a draft of any collection may write.
    const isData = ({ key }: CoreOp): boolean => !equalBytes(key, systemRows.catalog.from)
    return ranges.some(({ from, to }) => this.shown?.executions.within(from, to).some(isData))
  }

  /** Resolves when the user no longer sees this draft. Undefined if it is not displayed. */
  untilGone(call: Call): Promise<void> | undefined {
    if (!this.displayed?.calls.includes(call)) return undefined
    return new Promise(resolve => this.leaving.set(call, resolve))
  }

  onShow(): void {
    this.displayedState = this.grantedState
    this.display(this.shown)
  }

  onIdle(): void {
    this.displayedState = undefined
  }

  peek(key: Uint8Array) {
    return this.shown?.executions.get(key) === undefined ? this.core.peek(key) : undefined
  }

  snapshot(): Promise<CoreSnapshot> {
    return new Promise((resolve, reject) => {
      this.asking = { resolve, reject }
      this.driver.dispatch({ type: 'page', page: 'asking' })
    })
  }

  release(snapshot: string): void {
    this.readers.delete(snapshot)
    this.driver.dispatch({ type: 'page', page: this.open === undefined ? 'absent' : 'busy' })
    if (this.driver.state.ranges !== undefined && !this.results?.isAnyShownLoading) this.shownUser = this.driver.user
  }

  getMany(keys: readonly Uint8Array[], options: CoreReadOptions) {
    return this.readerOf(options).getMany(keys, options)
  }

  scan(request: CoreScan) {
    return this.readerOf(request).scan(request)
  }

  async watch({ ranges, since }: CoreWatch): Promise<Cursor> {
    const isOpen = (): boolean => this.open?.cursor === cursor
    const cursor: Cursor = {
      version: since!,
      next: () => (isOpen() ? this.next(this.open!) : Promise.reject(watchEnded())),
      flush: () => void (isOpen() && this.deliver()),
      close: () => void (isOpen() && this.unwatch()),
    }
    this.open = { cursor, next: undefined, failure: this.open?.failure }
    this.driver.dispatch({ type: 'ranges', ranges: new RangeSet(ranges) })
    return cursor
  }

  onWrite(write: number, version: number): void {
    this.driver.dispatch({ type: 'written', write, version })
  }

  async read(query: LiveQuery, snapshot: CoreSnapshot): Promise<boolean> {
    const { base, frame, replacement } = this.driver.state
    if (frame === undefined) return false
    if (base.known === undefined) return query.read(snapshot)
    const loader = replacement === undefined ? this.driver.loader : undefined
    const view: View = { known: base.known, writes: frame.value.preview.executions, loader }
    this.results ??= new this.guest!.GuestResults({
      page: this.page!,
      isOnline: () => this.driver.state.origin.guest?.connection !== undefined,
      seen: () => this.driver.seen,
      read: (...given) => this.readKnown(...given),
    })
    await this.results.read(query, view)
    // Another user or history has come meanwhile.
    return this.driver.state.frame !== undefined
  }

  perform(effect: PageEffect): void {
    const { asking, open } = this
    switch (effect.type) {
      case 'cleared':
        this.results = undefined
        return
      case 'outdated':
        return this.results?.onOtherHistory()
      case 'publish':
        this.commits = this.commits.concat(withCatalogFirst(effect.commits))
        return this.deliver()
      case 'resolve':
        this.passed = effect.write
        return this.deliver()
      case 'grant':
        this.asking = undefined
        // Without a watch, the page reads all its results from this frame.
        if (open === undefined) this.take()
        return asking!.resolve(this.presentFrame())
      case 'fail':
        if (effect.of === 'read' && asking !== undefined) {
          this.asking = undefined
          asking.reject(effect.error)
          if (open === undefined) this.unwatch()
        } else if (open !== undefined) {
          open.failure = effect
          this.deliver()
        }
    }
  }

  /** Results that have waited for a host go on without it, but not with another user's rows. */
  private onStatus(): void {
    this.driver.dispatch()
    const { guest } = this.driver.state.origin
    if (guest !== undefined && guest.connection === undefined && this.shownUser !== this.driver.user) {
      this.shownUser = this.driver.user
      this.page?.restart()
    }
    const due = this.results?.due ?? []
    if (due.length > 0) this.page!.readSoon(due)
  }

  private presentFrame(): CoreSnapshot {
    const { core } = this
    const { base, pin, frame } = this.driver.state
    if (base.known !== undefined || !('snapshot' in pin)) return this.knownSnapshot()
    const { snapshot } = pin
    this.grantedState = snapshot.name
    const { executions } = frame!.value.preview
    this.readers.set(
      snapshot.name,
      executions.hasWrites ? new DraftedState(groundOf(core, snapshot), executions) : core,
    )
    return snapshot
  }

  /** The snapshot's name begins with the history, as `historyOf` expects. */
  private knownSnapshot(): CoreSnapshot {
    const { version } = this.driver.state.base
    const history = version === outdatedVersion ? 'outdated' : this.timeline()
    return { name: `${history}.known${++this.names}`, version: versionOf((version ?? 0) as never) }
  }

  private readKnown(query: LiveQuery, below: Below, writes: Executions, isPartial = () => false): Promise<boolean> {
    const snapshot = { ...this.knownSnapshot(), isPartial }
    const { core, readers } = this
    readers.set(snapshot.name, writes.hasWrites ? new DraftedState({ core, below, snapshot }, writes) : below)
    return query.read(snapshot).finally(() => readers.delete(snapshot.name))
  }

  private readerOf({ snapshot }: CoreReadOptions): Below {
    const reader = this.readers.get(snapshot)
    if (reader === undefined) throw expired()
    return reader
  }

  private next(watch: Watch): Promise<Uint8Array> {
    return new Promise((resolve, reject) => {
      watch.next = { resolve, reject }
      if (this.commits.length > 0 || watch.failure !== undefined) this.deliver()
      else if (this.driver.state.page.type !== 'reading') this.driver.dispatch({ type: 'page', page: 'waiting' })
    })
  }

  /** Ends a pending `next` with what has been published, perhaps nothing. */
  private deliver(): void {
    const { next, failure } = this.open ?? {}
    if (next === undefined) return
    this.open!.next = undefined
    if (failure !== undefined) next.reject(failure.error)
    else next.resolve(packBatches(this.take()))
    if (this.driver.state.page.type === 'waiting') this.driver.dispatch({ type: 'page', page: 'busy' })
  }

  private take(): readonly CoreBatch[] {
    const { commits } = this
    const frame = this.driver.state.frame?.value
    this.commits = []
    if (frame === undefined) return commits
    this.shown = frame.preview
    if (frame.isPartial) return commits
    this.overlay.previewed = frame.sequence
    if (frame.loading.length === 0) this.draftChanges.taken = frame.draftChanges
    return commits
  }

  private display(preview: Preview | undefined): void {
    this.displayed = preview
    if (this.leaving.size === 0) return
    const calls = new Set(preview?.calls)
    for (const [call, resolve] of this.leaving) if (!calls.has(call) && this.leaving.delete(call)) resolve()
  }

  private unwatch(): void {
    this.display(undefined)
    this.open?.next?.reject(watchEnded())
    this.open = undefined
    if (this.driver.state.page.type !== 'reading') this.driver.dispatch({ type: 'page', page: 'absent' })
  }
}

/**
 * The room may use the number of a drafted collection for other rows. So results must get the
 * frame's *catalog*, the row that lists the collections, before they decode any of its changes.
 */
function withCatalogFirst(commits: readonly CoreBatch[]): readonly CoreBatch[] {
  const catalog = commits.at(-1)!.ops.find(({ key }) => equalBytes(key, systemRows.catalog.from))
  return catalog ? [{ version: commits[0]!.version, resync: false, ops: [catalog] }, ...commits] : commits
}
