/**
 * A preview takes a connected guest several round trips. Meanwhile its new drafts run on a cache of
 * what the live results show, and the feed reports their writes. Each answer of the real feed comes
 * between the undoing of those writes and another run of the drafts that it still lacks.
 */
import { HarmonyError } from '../../base/errors.ts'
import { isCacheMiss } from '../../core/cache-miss.ts'
import { EntryReader } from '../../core/entries.ts'
import type { CoreOp, CoreReadOptions, CoreScan, CoreSnapshot, CoreWatch, Cursor, Data } from '../../core/ports.ts'
import { RangeSet } from '../../core/range-set.ts'
import { type CoreBatch, packBatches, unpackBatches } from '../../core/watch-batches.ts'
import { parseVersion, versionOf } from '../../shard/versioned.ts'
import type { Call } from '../draft.ts'
import { catalogKey, DraftedCore, isSame } from './drafted-core.ts'
import { Preview } from './preview.ts'
import { cachedName, ReadCache } from './read-cache.ts'
import { valueAt } from './trace.ts'

type Source = Pick<Data, 'getMany' | 'scan'>

interface Watch {
  readonly inner: Cursor
  readonly ranges: CoreWatch['ranges']
  /** A request to the real feed whose answer the results have not got. */
  pending: Promise<Uint8Array> | undefined
}

function cacheWithoutUndo(): ReadCache {
  const cache = new ReadCache()
  cache.setCheckpoint(Number.POSITIVE_INFINITY)
  return cache
}

export class EarlyPreviews extends DraftedCore {
  /** What the results have got, with real previews but without the early one. */
  private screen = cacheWithoutUndo()
  private readonly source: Source = {
    getMany: keys => this.screen.getMany(keys, cachedName),
    scan: request => ({ ...this.screen.scan(request), snapshot: cachedName }),
  }
  /** The drafts of this tab that `screen` lacks. */
  private calls: Call[] = []
  /** No draft runs early until a real preview has this one. */
  private barrier: Call | undefined
  private early: { readonly preview: Preview; readonly count: number } | undefined
  /**
   * What the results read: a real snapshot of this version, or `screen`. 'offered': they have just
   * got changes while there are drafts, so their next snapshot is of `screen`.
   */
  private reading: number | 'offered' | 'screen' | undefined
  private open: Watch | undefined
  private wake = (): void => {}

  onCall(call: Call): void {
    if (!this.isGuest || (this.open === undefined && this.reading === undefined)) return
    this.unpreviewed.add(call)
    this.calls.push(call)
    this.wake()
  }

  override authorOf(value: unknown): Call | undefined {
    return this.authorIn(this.early?.preview, value) ?? super.authorOf(value)
  }

  override snapshot(options: CoreReadOptions): Promise<CoreSnapshot> {
    if (this.open === undefined && !this.isGuest) return super.snapshot(options)
    this.reading = this.reading === 'offered' && !this.isOfflineGuest() ? 'screen' : undefined
    if (this.reading === 'screen') return Promise.resolve(this.screenSnapshot)
    return this.settle().then(async () => {
      const state = await super.snapshot(options)
      this.reading = parseVersion(state.version) ?? 0
      return state
    })
  }

  override release(snapshot: string): void {
    if (typeof this.reading === 'number') this.screen.advance(this.reading)
    if (this.reading !== 'screen') super.release(snapshot)
    this.reading = undefined
  }

  override getMany(keys: readonly Uint8Array[], options: CoreReadOptions) {
    if (this.reading === 'screen') return this.fromScreen(source => source.getMany(keys, options))
    return this.recorded(super.getMany(keys, options), (entries, asOf) => this.screen.addKeys(keys, entries, asOf))
  }

  override scan(request: CoreScan) {
    if (this.reading === 'screen') return this.fromScreen(source => source.scan(request))
    return this.recorded(super.scan(request), (page, asOf) => this.screen.addPage(request, page, asOf))
  }

  override watch(request: CoreWatch): Promise<Cursor> {
    return this.open === undefined && !this.isGuest ? super.watch(request) : this.watchAsGuest(request)
  }

  private get isGuest(): boolean {
    return this.statusSnapshot().cluster.access === 'guest'
  }

  private get screenSnapshot(): CoreSnapshot {
    return { name: cachedName, version: versionOf(this.screen.version as never) }
  }

  /** After a cache miss, the results take another snapshot, which is a real one. */
  private async fromScreen<T>(read: (source: Source) => T | Promise<T>): Promise<T> {
    try {
      return await read(this.early?.preview.state ?? this.source)
    } catch (error) {
      throw isCacheMiss(error) ? new HarmonyError('SNAPSHOT_TOO_OLD', 'only the host has these data') : error
    }
  }

  private recorded<T>(answer: T | Promise<T>, add: (answer: T, asOf: number) => void): T | Promise<T> {
    const { reading, screen } = this
    if (typeof reading !== 'number') return answer
    return Promise.resolve(answer).then(found => {
      if (screen === this.screen) add(found, reading)
      return found
    })
  }

  /** Waits for the pending answer, because only one real preview can be made at a time. */
  private async settle(): Promise<readonly CoreBatch[]> {
    if (this.open?.pending === undefined) return []
    this.open.inner.flush()
    return unpackBatches(await this.open.pending)
  }

  private async watchAsGuest(request: CoreWatch): Promise<Cursor> {
    if (this.reading === 'offered') this.reading = undefined
    // A new watch would not repeat the preview in the pending answer, so it continues after that.
    const last = (await this.settle()).at(-1)
    const inner = await super.watch(last ? { ...request, since: versionOf(last.version as never) } : request)
    const watch: Watch = { inner, ranges: request.ranges, pending: this.open?.pending }
    // That answer lacks the commits in added ranges.
    if (last && !new RangeSet(this.open?.ranges ?? []).covers(new RangeSet(request.ranges)))
      watch.pending = Promise.resolve(packBatches([{ version: last.version, resync: true, ops: [] }]))
    this.open = watch
    this.screen.watch(request.ranges, parseVersion(request.since ?? '') ?? 0)
    return {
      version: inner.version,
      next: () => this.nextOf(watch),
      flush: () => inner.flush(),
      close: () => {
        inner.close()
        if (this.open !== watch) return
        this.open = undefined
        this.calls = []
        if (this.reading === 'offered') this.reading = undefined
        this.forgetScreen()
      },
    }
  }

  private forgetScreen(): void {
    this.screen = cacheWithoutUndo()
    this.early = undefined
  }

  private async nextOf(watch: Watch): Promise<Uint8Array> {
    if (this.reading === 'screen') return packBatches([])
    if (this.reading === 'offered') this.reading = undefined
    const isResumed = watch.pending !== undefined
    if (!isResumed) this.dropPreviewed()
    const pending = watch.pending ?? watch.inner.next()
    watch.pending = pending
    let answer: Uint8Array | undefined
    do {
      answer = await new Promise<Uint8Array | undefined>((resolve, reject) => {
        pending.then(resolve, reject)
        // Offline, the real preview is as quick.
        this.wake = () => void (this.hasNewCalls && !this.isOfflineGuest() && resolve(undefined))
        this.wake()
      })
      const written = answer === undefined ? await this.runCalls() : []
      if (written.length === 0) continue
      this.reading = 'offered'
      return packBatches(written)
    } while (answer === undefined)
    watch.pending = undefined
    const commits = unpackBatches(answer)
    if (commits.length > 0) return packBatches(await this.rebase(commits, watch))
    if (!isResumed) return answer
    // An empty answer says that the feed is up to date, which an older request cannot tell.
    const next = this.nextOf(watch)
    watch.inner.flush()
    return next
  }

  private async rebase(commits: readonly CoreBatch[], watch: Watch): Promise<readonly CoreBatch[]> {
    if (commits.some(({ resync }) => resync)) {
      this.forgetScreen()
      this.screen.watch(watch.ranges, 0)
      return commits
    }
    const undone = this.changeTo(undefined)
    for (const commit of commits) this.screen.addCommit(commit)
    for (const { key, timestamp = 0 } of this.reported ?? []) this.screen.setTimestamp(key, timestamp)
    this.dropPreviewed()
    // Only while a snapshot is read do commits pass without a preview of all drafts before them.
    if (typeof this.reading === 'number' && commits.at(-1)!.version > this.reading) this.barrier = this.calls.at(-1)
    const written = this.hasNewCalls ? await this.runCalls() : []
    if (this.reported !== undefined || this.host.undecided().length > 0) this.reading ??= 'offered'
    return [...undone, ...commits, ...written]
  }

  private dropPreviewed(): void {
    this.calls = this.calls.filter(call => this.unpreviewed.has(call))
    if (!this.calls.some(call => call === this.barrier)) this.barrier = undefined
  }

  private get hasNewCalls(): boolean {
    return this.reading === undefined && this.barrier === undefined && this.calls.length > (this.early?.count ?? 0)
  }

  private async runCalls(): Promise<readonly CoreBatch[]> {
    const count = this.calls.length
    const calls = this.calls.filter(({ reason }) => reason === undefined)
    const source = { ...this.source, clock: this.clock, statusSnapshot: this.statusSnapshot }
    const host = { ...this.host, undecided: () => calls, checkpoint: () => undefined }
    // A preview uses nothing else of a core.
    const preview = await Preview.of(source as Data, this.screenSnapshot, host, this.early?.preview)
    if (preview.state.writes.get(catalogKey) === undefined) return this.changeTo({ preview, count })
    // Another catalog has all results read again, which takes a real preview anyway.
    this.barrier = calls.at(-1)
    return []
  }

  /** Returns what changes on the screen, as a commit. */
  private changeTo(early: EarlyPreviews['early']): readonly CoreBatch[] {
    const [before, after] = [this.early?.preview.state.writes, early?.preview.state.writes]
    this.early = early
    const ops = [
      ...(before?.ops ?? []).filter(({ key }) => after?.get(key) === undefined).map(({ key }) => this.restore(key)),
      ...(after?.ops ?? []).filter(op => !isSame(before?.get(op.key), op)),
    ]
    return ops.length === 0 ? [] : [{ version: this.screen.version ?? 0, resync: false, ops }]
  }

  private restore(key: Uint8Array): CoreOp {
    try {
      const reader = new EntryReader(this.screen.getMany([key], cachedName))
      reader.next()
      const value = valueAt(reader)
      if (value !== undefined) return { type: 'put', key, value }
    } catch (error) {
      if (!isCacheMiss(error)) throw error
    }
    return { type: 'delete', key }
  }
}
