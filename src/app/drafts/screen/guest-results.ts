/**
 * Loads the rows that a guest's live results lack. The page reads a result from the guest's cache,
 * the *known rows* (`known-rows.ts`), and does not wait for the host. A *prefetch* does: it is a
 * copy of the result that reads beside the page, only to load what it touches. Then the page reads
 * the result again.
 *
 * An insert whose id is not cached assumes that the id is free. A query by the id of a pending
 * document shows only drafts, if the field is a reference or the id has at least 16 characters.
 */

import type { FramedPage } from '../../../kv/database/live/live-query-registry.ts'
import type { LiveQuery, LiveResult } from '../../../kv/database/live/live-result.ts'
import type { CoreSnapshot } from '../../../kv/ports/ports.ts'
import type { Below } from '../preview/drafted-state.ts'
import type { Executions } from '../preview/executions.ts'
import { expired } from './expired.ts'
import { ResultReads } from './known-reads.ts'
import type { KnownRows } from './known-rows.ts'
import type { Loader } from './loader.ts'
import type { LoadScope, Want } from './machine.ts'

/** The known rows under the writes of drafts. */
export interface View {
  readonly known: KnownRows
  readonly writes: Executions
  /** Undefined while no snapshot of their version is pinned. */
  readonly loader: Loader | undefined
}

export interface ResultsDeps {
  readonly page: FramedPage
  isOnline(): boolean
  /** The newest version that the app has seen. */
  seen(): number
  /** Lets the query read these rows and writes. False: the snapshot has expired. */
  read(query: LiveQuery, below: Below, writes: Executions, isPartial?: CoreSnapshot['isPartial']): Promise<boolean>
}

interface Lacking {
  /** `unread`: since the screen was last cleared, each read has stopped at an unknown row. */
  outcome: 'unread' | ResultReads['outcome']
  /** A number: it wants a load (`Want.seen`). `denied`: it waits for a draft to give it a right. */
  load: number | 'running' | 'done' | 'denied'
}

/** How many recently closed results are loaded again after a gap in the feed of commits. */
const recentMax = 32

export class GuestResults {
  private readonly deps: ResultsDeps
  private readonly lacking = new Map<LiveQuery, Lacking>()
  private readonly whole = new Set<LiveQuery>()
  private readonly recent = new Map<string, LiveResult>()

  constructor(deps: ResultsDeps) {
    this.deps = deps
  }

  get want(): Want | undefined {
    let want: Want | undefined
    for (const { outcome, load } of this.lacking.values()) {
      if (load === 'done' || load === 'denied') continue
      const seen = load === 'running' ? want?.seen : Math.min(want?.seen ?? load, load)
      want = { seen, isShown: want?.isShown === true || outcome === 'partial' }
    }
    return want
  }

  /** The results to read again for any frame, because their ranges are not known. */
  get due(): LiveQuery[] {
    return [...this.lacking.keys()].filter(query => !this.isLoading(query))
  }

  isWhole(query: LiveQuery): boolean {
    return this.whole.has(query)
  }

  /** Whether the result is blocked, and the host is about to send its rows. */
  isLoading(query: LiveQuery): boolean {
    const { outcome, load } = this.lacking.get(query) ?? {}
    return (outcome === 'unread' || outcome === 'blocked') && load !== 'denied' && this.deps.isOnline()
  }

  get isAnyShownLoading(): boolean {
    for (const query of this.lacking.keys()) if (query.result.isReady && this.isLoading(query)) return true
    return false
  }

  async read(query: LiveQuery, { known, writes, loader }: View): Promise<void> {
    const { deps } = this
    const entry = this.entryOf(query)
    const isUnread = entry.outcome === 'unread'
    // The feed may lag behind what the app has seen, so a new result begins at the host.
    if (isUnread && entry.load !== 'done' && this.isLoading(query)) return
    // A function may read other keys in each run, for example by the time. So the read after its
    // prefetch waits for the host. That also gives the result the host's errors.
    const isLoaded = entry.load === 'done'
    const reads = new ResultReads(known, {
      fetch: isLoaded && deps.isOnline() ? loader?.forResult : undefined,
      isLenient: entry.outcome === 'partial' || (!isUnread && !deps.isOnline()),
      isNew: !query.result.isReady,
    })
    if (!(await deps.read(query, reads, writes, () => reads.outcome !== 'whole')) && isLoaded) {
      entry.load = deps.seen()
      if (this.lacking.has(query)) await this.read(query, { known, writes, loader: undefined })
      return
    }
    if (!this.lacking.has(query)) return
    if (reads.outcome === 'whole') {
      this.lacking.delete(query)
      this.whole.add(query)
      return
    }
    if (!isUnread || reads.outcome === 'partial') entry.outcome = reads.outcome
    if (!reads.wantsLoad) entry.load = 'denied'
    else if (isLoaded || entry.load === 'denied') entry.load = deps.seen()
  }

  /**
   * Prefetches the results in this scope.
   * @param seen The pinned snapshot serves the results that want a version up to this one.
   * @throws SNAPSHOT_TOO_OLD, TIMEOUT
   */
  async load(scope: LoadScope, seen: number, view: Promise<View>): Promise<void> {
    if (scope !== 'lacking') {
      if (scope === 'in use') this.recent.clear()
      const results = [...this.whole, ...this.lacking.keys()].map(({ result }) => result)
      const loading = [...results, ...this.recent.values()].map(result => this.prefetch(result, view))
      await Promise.all([view, ...loading])
      return
    }
    const wanting = [...this.lacking].filter(([, { load }]) => typeof load === 'number' && load <= seen)
    const loading = wanting.map(async ([query, entry]) => {
      entry.load = 'running'
      await this.prefetch(query.result, view)
      if (this.lacking.get(query) !== entry) return
      entry.load = 'done'
      this.deps.page.readSoon([query])
    })
    await Promise.all([view, ...loading])
  }

  /** The snapshot is gone, so the prefetches in flight will fail. */
  onRelease(): void {
    for (const entry of this.lacking.values()) if (entry.load === 'running') entry.load = 0
  }

  /** The host's data were replaced, and may never reach the versions that the app has seen. */
  onOtherHistory(): void {
    for (const entry of this.lacking.values()) if (typeof entry.load === 'number') entry.load = 0
  }

  forget(query: LiveQuery): void {
    const { result } = query
    this.lacking.delete(query)
    this.recent.delete(result.id)
    // An app's function does not run once its result has ended.
    if (this.whole.delete(query) && 'open' in result.source) this.recent.set(result.id, result)
    if (this.recent.size > recentMax) this.recent.delete(this.recent.keys().next().value!)
  }

  private entryOf(query: LiveQuery): Lacking {
    const entry = this.lacking.get(query) ?? { outcome: this.whole.delete(query) ? 'whole' : 'unread', load: 0 }
    if (!this.lacking.has(query) && entry.outcome === 'unread') entry.load = this.deps.seen()
    this.lacking.set(query, entry)
    return entry
  }

  private async prefetch(result: LiveResult, view: Promise<View>): Promise<void> {
    const { known, writes, loader } = await view
    const reads = new ResultReads(known, { fetch: loader!.forResult })
    const held = (): ResultReads => {
      loader!.assertHeld()
      return reads
    }
    const below: Below = { getMany: (...read) => held().getMany(...read), scan: (...read) => held().scan(...read) }
    if (!(await this.deps.read(this.deps.page.copyOf(result), below, writes))) throw expired()
    loader!.assertHeld()
  }
}
