/**
 * The database as live results read it: with what the drafts of this device would write (D5). To
 * `src/live/` it looks like any other core.
 *
 * Each snapshot is read together with a preview of the drafts (`preview.ts`). The feed of commits
 * leaves out changes that a preview covers. When another preview takes its place, the feed has the
 * difference between the two, as if it was a commit.
 */

import { equalBytes } from '../../base/bytes.ts'
import { HarmonyError, isHarmonyError } from '../../base/errors.ts'
import { KeyMap } from '../../base/key-map.ts'
import { isCacheMiss } from '../../core/cache-miss.ts'
import { collectionsTag } from '../../core/encoding/range.ts'
import { encodeValue } from '../../core/encoding/value-encode.ts'
import { EntryReader } from '../../core/entries.ts'
import { inState, readDefaults, readOptions } from '../../core/options.ts'
import type {
  CoreContext,
  CoreOp,
  CoreReadOptions,
  CoreScan,
  CoreSnapshot,
  CoreWatch,
  CoreWrite,
  Cursor,
  Data,
} from '../../core/ports.ts'
import { RangeSet } from '../../core/range-set.ts'
import { type CoreBatch, packBatches, unpackBatches } from '../../core/watch-batches.ts'
import { originOf } from '../../database/equal-results.ts'
import type { Cancel } from '../../platform.ts'
import { parseVersion, versionOf } from '../../shard/versioned.ts'
import type { Call } from '../draft.ts'
import { OptimisticEdits } from './optimistic-edits.ts'
import { Preview, type PreviewHost } from './preview.ts'

const local = { ...readOptions({ consistency: 'local' }), isLive: true }
/** As in `collections/format/layout.ts`, which drafts do not load. */
export const catalogKey = Uint8Array.of(collectionsTag, 0, 0)
/** Many drafts that take longer than this to run are not run after each commit. */
const quickMs = 20
/** The pause between two runs of those, in relation to the time that one takes. */
const restFactor = 3

/** A write of a draft, or a return to the value that was committed at `timestamp`. */
type Change = CoreOp & { readonly timestamp?: number }

/** A preview that the feed has not reached yet. */
interface Coming {
  readonly preview: Preview
  readonly version: number
  /** The newest optimistic edit that it contains. */
  readonly sequence: number
  /** Those of `unpreviewed` that it accounts for. */
  readonly calls: readonly Call[]
  /** What it changes in the one that is shown. */
  readonly ops: readonly Change[]
}

interface Feed {
  /** It changes with the drafts. */
  inner: Cursor
  readonly ranges: CoreWatch['ranges']
  version: number
  /** Commits that wait for their preview. */
  readonly held: CoreBatch[]
}

export class DraftedCore implements Data {
  readonly context: CoreContext = {}
  readonly overlay: OptimisticEdits
  private readonly core: Data
  protected readonly host: PreviewHost
  /** Drafts of `EarlyPreviews`, until the feed reaches a preview that was made after them. */
  protected readonly unpreviewed = new Set<Call>()
  /** The changes of the preview in the feed's last answer, if it had one. */
  protected reported: readonly Change[] | undefined
  /** By the names of the snapshots. */
  private readonly previews = new Map<string, Preview>()
  private shown: Preview | undefined
  private coming: Coming | undefined
  /** The preview that was made last. The next one builds on it. */
  private latest: Preview | undefined
  /** The drafts have changed, or what they have read. */
  private isStale = false
  private restUntil = 0
  /** A draft was added, or the last one was committed. Its user wants to see that at once. */
  private isUrgent = false
  private cancelRest: Cancel = () => {}
  private isProgressRequested = false
  /** The only watch that is open. */
  private feed: Feed | undefined

  constructor(core: Data, host: PreviewHost) {
    this.core = core
    this.host = host
    this.overlay = new OptimisticEdits(core.clock)
  }

  get clock(): Data['clock'] {
    return this.core.clock
  }

  get liveRangesMax(): number | undefined {
    return this.core.liveRangesMax
  }

  mayHide(key: Uint8Array): boolean {
    return this.core.mayHide?.(key) === true
  }

  /** Call it when a draft was added or decided. */
  renew(isUrgent: boolean): void {
    this.isStale = true
    this.isUrgent ||= isUrgent
    this.feed?.inner.flush()
  }

  /** A guest's feed has lost its host, so it will not reach the state of a coming preview. */
  onOffline(): void {
    if (this.previews.size === 0) this.coming = undefined
    this.renew(true)
  }

  /** The draft whose change a value shows, as it was read from a live result. */
  authorOf(value: unknown): Call | undefined {
    return this.authorIn(this.shown, value)
  }

  protected authorIn(preview: Preview | undefined, value: unknown): Call | undefined {
    if (preview === undefined || preview.state.writes.size === 0) return undefined
    try {
      return preview.authorOf(encodeValue(originOf(value)))
    } catch {
      return undefined // It cannot have been stored.
    }
  }

  readonly isDrafted = (value: object): boolean => this.authorOf(value) !== undefined

  async snapshot(options: CoreReadOptions): Promise<CoreSnapshot> {
    const state = await this.stateForPreview(options)
    try {
      this.previews.set(state.name, await this.previewOf(state))
      // Without a feed, everything that is shown next is read from this snapshot.
      if (this.feed === undefined) this.take(this.coming)
      return state
    } catch (error) {
      this.core.release(state.name)
      if (this.isCutOff(error)) return this.snapshot(options)
      throw error
    }
  }

  release(snapshot: string): void {
    this.previews.delete(snapshot)
    this.core.release(snapshot)
  }

  getMany(keys: readonly Uint8Array[], options: CoreReadOptions) {
    const preview = this.previewIn(options.snapshot)
    return preview === undefined ? this.core.getMany(keys, options) : preview.state.getMany(keys, options)
  }

  scan(request: CoreScan) {
    const preview = this.previewIn(request.snapshot)
    return preview === undefined ? this.core.scan(request) : preview.state.scan(request)
  }

  async watch(request: CoreWatch): Promise<Cursor> {
    const inner = await this.watchWithDrafts(request)
    this.feed?.inner.close()
    const feed: Feed = { inner, ranges: request.ranges, version: parseVersion(inner.version) ?? 0, held: [] }
    this.feed = feed
    return {
      version: inner.version,
      next: () => this.next(feed),
      flush: () => {
        if (this.feed !== feed) return
        // The inner call may not have been made yet.
        this.isProgressRequested = true
        feed.inner.flush()
      },
      close: () => {
        // Its successor has closed it already.
        if (this.feed !== feed) return
        feed.inner.close()
        this.feed = undefined
      },
    }
  }

  private async next(feed: Feed): Promise<Uint8Array> {
    if (this.feed !== feed) throw new HarmonyError('CLOSED', 'this feed has been closed')
    this.isProgressRequested = false
    this.reported = undefined
    const found = feed.held.splice(0)
    // Under an older preview, commits would show as a state that the room never had.
    const awaitsPreview = (): boolean => found.length > 0 && this.isStale && this.previews.size === 0
    for (;;) {
      if (this.coming === undefined && this.isDue()) await this.takePreview()
      if (this.coming === undefined && found.length > 0 && !awaitsPreview()) return packBatches(found)
      // The preview became stale while it was made, when `renew` had no wait to end.
      if (this.coming === undefined && this.isDue()) continue
      const next = feed.inner.next()
      // Commits up to the coming preview are there already.
      if (this.coming !== undefined || (this.isProgressRequested && !awaitsPreview())) feed.inner.flush()
      const commits = unpackBatches(await next)
      // A guest may have other rights now, with the same data.
      const isResync = commits.some(({ resync }) => resync)
      if (isResync) this.latest = undefined
      const { coming } = this
      const before = coming === undefined ? commits : commits.filter(({ version }) => version <= coming.version)
      if (coming === undefined) this.isStale ||= commits.some(commit => this.concerns(commit))
      for (const commit of before) found.push(this.visible(commit))
      feed.version = before.at(-1)?.version ?? feed.version
      if (coming === undefined) {
        // Commits and what the drafts make of them are shown together.
        if (this.isDue() || awaitsPreview()) continue
        // No preview can be made while a snapshot is read, and these commits are newer than that.
        if (commits.some(commit => this.concerns(commit)) && !isResync) feed.held.push(...found.splice(0))
        return packBatches(found)
      }
      if (commits.length > 0 && before.length === commits.length) continue
      this.take(coming)
      this.reported = coming.ops
      // The next watch repeats the later commits, but not a `resync` among them.
      found.push({ version: Math.max(coming.version, feed.version), resync: isResync, ops: coming.ops })
      // The room may use the number of a drafted collection for other rows. So results must hear of
      // the new catalog before they decode any of these changes.
      const catalog = coming.ops.find(({ key }) => equalBytes(key, catalogKey))
      if (catalog !== undefined) found.unshift({ version: found[0]!.version, resync: false, ops: [catalog] })
      // Continues after the preview, with what its drafts have read.
      const since = versionOf(Math.max(coming.version, feed.version) as Parameters<typeof versionOf>[0])
      const request = { ranges: feed.ranges, since, timeoutMs: readDefaults.timeoutMs, isLive: true }
      const inner = await this.watchWithDrafts(request)
      feed.inner.close()
      feed.inner = inner
      if (this.feed !== feed) inner.close()
      return packBatches(found)
    }
  }

  peek(key: Uint8Array) {
    return this.shown?.state.writes.get(key) === undefined ? this.core.peek(key) : undefined
  }

  timeline = () => this.core.timeline?.() ?? ''
  write = (request: CoreWrite) => this.core.write(request)
  statusSnapshot = () => this.core.statusSnapshot()

  private previewIn(snapshot: string | undefined): Preview | undefined {
    const preview = snapshot === undefined ? undefined : this.previews.get(snapshot)
    return preview?.state.writes.size === 0 ? undefined : preview
  }

  /** A guest may read a document by its id, but not always watch it. The results go on without. */
  private async watchWithDrafts(request: CoreWatch) {
    const ranges = this.with(request.ranges)
    try {
      return await this.core.watch({ ...request, ranges })
    } catch (error) {
      if (ranges === request.ranges || !isHarmonyError(error, 'FORBIDDEN')) throw error
      return this.core.watch(request)
    }
  }

  private with(ranges: CoreWatch['ranges']): CoreWatch['ranges'] {
    if (this.shown === undefined || this.shown.ranges.ranges.length === 0) return ranges
    return new RangeSet([...ranges, ...this.shown.ranges.ranges]).joinedFor(this).ranges
  }

  private take(coming: Coming | undefined): void {
    this.coming = undefined
    if (coming === undefined) return
    this.shown = coming.preview
    this.overlay.previewed = coming.sequence
    for (const call of coming.calls) this.unpreviewed.delete(call)
  }

  /**
   * Whether the drafts have to run now. Not while results are read from a snapshot: they would miss
   * what is new in a later preview of the same state.
   */
  private isDue(): boolean {
    if (!this.isStale || this.previews.size > 0) return false
    const leftMs = this.isUrgent ? 0 : this.restUntil - this.clock.now()
    if (leftMs <= 0) return true
    this.cancelRest()
    this.cancelRest = this.clock.after(leftMs, () => {
      this.feed?.inner.flush()
    })
    return false
  }

  private async takePreview(): Promise<void> {
    const state = await this.stateForPreview(local)
    try {
      await this.previewOf(state).finally(() => this.core.release(state.name))
    } catch (error) {
      if (!this.isCutOff(error)) throw error
      await this.takePreview()
    }
  }

  /** A guest has lost its snapshot with its connection. The next one is of its cache. */
  private isCutOff(error: unknown): boolean {
    return isHarmonyError(error, 'SNAPSHOT_TOO_OLD') && this.isOfflineGuest()
  }

  protected isOfflineGuest(): boolean {
    const { access, health } = this.core.statusSnapshot().cluster
    return access === 'guest' && health === 'no-quorum'
  }

  /** A draft that is committed while the snapshot is on its way needs yet another preview. */
  private stateForPreview(options: CoreReadOptions): CoreSnapshot | Promise<CoreSnapshot> {
    this.isStale = false
    this.isUrgent = false
    return this.core.snapshot(options)
  }

  private async previewOf(state: CoreSnapshot): Promise<Preview> {
    const startMs = this.clock.now()
    const { sequence } = this.overlay
    const earlier = [...this.unpreviewed]
    const preview = await Preview.of(this.core, state, this.host, this.latest)
    const endMs = this.clock.now()
    this.restUntil = endMs - startMs > quickMs ? endMs + (endMs - startMs) * restFactor : 0
    const ops = await this.difference(this.shown, preview, state)
    this.latest = preview
    // The usual case: there are no drafts, and have not been any.
    if (
      this.overlay.isEmpty &&
      earlier.length === 0 &&
      ops.length === 0 &&
      preview.ranges.ranges.length === 0 &&
      !this.shown?.ranges.ranges.length
    )
      return preview
    const calls = this.unpreviewed.size === 0 ? [] : [...earlier, ...preview.calls]
    this.coming = { preview, version: parseVersion(state.version) ?? 0, sequence, calls, ops }
    return preview
  }

  /** Whether drafts have read something that this commit changes. */
  private concerns({ resync, ops }: CoreBatch): boolean {
    const { shown } = this
    return shown !== undefined && (resync || ops.some(({ key }) => shown.ranges.has(key)))
  }

  /** What a commit changes on the screen. */
  private visible(commit: CoreBatch): CoreBatch {
    const { shown } = this
    if (shown === undefined) return commit
    const { writes } = shown.state
    return { ...commit, ops: commit.ops.filter(({ key }) => writes.get(key) === undefined) }
  }

  private async difference(from: Preview | undefined, to: Preview, state: CoreSnapshot): Promise<readonly Change[]> {
    const before = new KeyMap<CoreOp>()
    for (const op of from?.state.writes.ops ?? []) before.set(op.key, op)
    const after = to.state.writes
    const ops = after.ops.filter(op => !isSame(before.get(op.key), op))
    const gone = before.values.map(({ key }) => key).filter(key => after.get(key) === undefined)
    return gone.length === 0 ? ops : [...ops, ...(await this.stored(gone, state))]
  }

  /** What is stored under these keys. A guest's draft may write keys that are closed to it. */
  private async stored(keys: readonly Uint8Array[], state: CoreSnapshot): Promise<readonly Change[]> {
    try {
      const reader = new EntryReader(await this.core.getMany(keys, inState(local, state.name)))
      return keys.map(key => {
        reader.next()
        const { bytes, valueFrom, valueTo } = reader
        const value = bytes.slice(valueFrom, valueTo)
        return reader.present ? { type: 'put', key, value, timestamp: reader.timestamp() } : { type: 'delete', key }
      })
    } catch (error) {
      if (!isHarmonyError(error, 'FORBIDDEN') && !isCacheMiss(error)) throw error
      if (keys.length === 1) return keys.map(key => ({ type: 'delete', key }))
      const half = keys.length >> 1
      return [...(await this.stored(keys.slice(0, half), state)), ...(await this.stored(keys.slice(half), state))]
    }
  }
}

export const isSame = (a: CoreOp | undefined, b: CoreOp): boolean =>
  a !== undefined && a.type === b.type && (a.type === 'delete' || b.type === 'delete' || equalBytes(a.value, b.value))
