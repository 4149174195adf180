/**
 * The source of a guest's live results and previews. A guest has no replica, so while its host is
 * away they read what they have read before (`read-cache.ts`).
 *
 *   source   on                                            goes to
 *   host     a request waits, and there is no connection   cache
 *   cache    the host answers, or refuses this guest       host; all is read again
 */
import { HarmonyError, isHarmonyError } from '../../base/errors.ts'
import { readOptions } from '../../core/options.ts'
import { pause } from '../../core/pause.ts'
import type {
  Backend,
  CoreReadOptions,
  CoreScan,
  CoreSnapshot,
  CoreWatch,
  CoreWrite,
  Cursor,
  Data,
} from '../../core/ports.ts'
import { type CoreBatch, packBatches, unpackBatches } from '../../core/watch-batches.ts'
import { parseVersion, versionOf } from '../../shard/versioned.ts'
import type { Call } from '../draft.ts'
import { cachedName, checkpointName, ReadCache } from './read-cache.ts'

const local = { ...readOptions({ consistency: 'local' }), isLive: true }
const probePauseMs = 200
/** Without live results, no feed moves the checkpoint past committed drafts. */
const committedMax = 2048

const expired = (): never => {
  throw new HarmonyError('SNAPSHOT_TOO_OLD', 'the connection to the host was lost, and with it this state')
}

export class OfflineSource implements Data {
  readonly context = {}
  readonly clock: Data['clock']
  readonly liveRangesMax: Data['liveRangesMax']
  /** Called when the source changes to the cache. */
  onOffline = (): void => {}
  private readonly core: Backend
  private cache = new ReadCache()
  private source: 'host' | 'cache' = 'host'
  /** Counts the returns to the host. A cursor from before the last one has missed commits. */
  private epoch = 0
  /** The host's snapshot that was taken last. Live results read one at a time. */
  private newest = { name: '', version: 0 }
  /** Waiting requests. Each is called when the health or the source changes. */
  private readonly waiting = new Set<() => void>()
  private readonly hasDrafts: () => boolean
  /** The feed's last answer. A watch that begins before its end expects those commits again. */
  private lastCommits: readonly CoreBatch[] = []
  private committed: readonly Call[] = []

  constructor(core: Backend, hasDrafts: () => boolean) {
    this.hasDrafts = hasDrafts
    this.core = core
    this.clock = core.clock
    this.liveRangesMax = core.liveRangesMax
    core.subscribe(() => this.wake(), true)
  }

  mayHide = (key: Uint8Array) => this.core.mayHide?.(key) === true
  peek = (key: Uint8Array) => this.core.peek(key)
  timeline = () => this.core.timeline?.() ?? ''
  write = (request: CoreWrite) => this.core.write(request)
  statusSnapshot = () => this.core.statusSnapshot()

  snapshot(options: CoreReadOptions): CoreSnapshot | Promise<CoreSnapshot> {
    if (!this.isGuest) return this.core.snapshot(options)
    const fromHost = async (): Promise<CoreSnapshot> => this.core.snapshot(options)
    const fromCache = (): CoreSnapshot => ({ name: cachedName, version: versionOf(this.cache.version as never) })
    return this.either(fromHost, fromCache, ({ name }) => this.core.release(name)).then(state => {
      this.newest = { name: state.name, version: parseVersion(state.version) ?? 0 }
      return state
    })
  }

  /** The state on which offline previews run, and the committed drafts that it lacks. */
  checkpoint(): { readonly version: string; readonly committed: readonly Call[] } {
    const version = versionOf(this.cache.checkpoint as never)
    return { version, committed: this.committed.filter(call => call.isCommittedAfter(version)) }
  }

  onCommitted(calls: readonly Call[]): void {
    if (!this.isGuest || this.cache.version === undefined) return
    this.committed = [...this.committed, ...calls].slice(-committedMax)
    this.advanceCheckpoint()
  }

  /** Once all drafts are decided, their versions tell which of them a state contains. */
  private advanceCheckpoint(): void {
    if (!this.hasDrafts()) this.cache.setCheckpoint(this.cache.version ?? 0)
    this.committed = this.checkpoint().committed
  }

  release(snapshot: string): void {
    if (snapshot !== cachedName) this.core.release(snapshot)
  }

  getMany(keys: readonly Uint8Array[], options: CoreReadOptions) {
    const { cache, newest } = this
    if (options.snapshot === cachedName || options.snapshot === checkpointName)
      return cache.getMany(keys, options.snapshot)
    if (options.snapshot !== newest.name) return this.core.getMany(keys, options)
    return this.either(async () => {
      const entries = await this.core.getMany(keys, options)
      cache.addKeys(keys, entries, newest.version)
      return entries
    }, expired)
  }

  scan(request: CoreScan) {
    const { cache, newest } = this
    if (request.snapshot === cachedName || request.snapshot === checkpointName)
      return { ...cache.scan(request), snapshot: cachedName }
    if (request.snapshot !== newest.name) return this.core.scan(request)
    return this.either(async () => {
      const page = await this.core.scan(request)
      cache.addPage(request, page, newest.version)
      return page
    }, expired)
  }

  async watch(request: CoreWatch): Promise<Cursor> {
    const since = parseVersion(request.since ?? '') ?? 0
    // Results that were read from the cache must be read again, also if the host is back by now.
    const epoch = this.source === 'host' && this.newest.name === cachedName ? -1 : this.epoch
    if (this.source === 'cache') this.cache.advance(since)
    else if (this.isGuest) this.cache.watch(request.ranges, since)
    else this.cache = new ReadCache()
    this.advanceCheckpoint()
    const inner = await this.either<Cursor | undefined>(
      () => this.core.watch(request),
      () => undefined,
      late => late?.close(),
    )
    return inner !== undefined && !this.isGuest ? inner : this.cursorOver(inner, since, epoch)
  }

  /** @param inner Undefined if the watch has begun without the host. */
  private cursorOver(inner: Cursor | undefined, since: number, epoch: number): Cursor {
    let missed = this.lastCommits.filter(({ version }) => version > since)
    let flush = (): void => {}
    const next = (): Promise<Uint8Array> => {
      const { version } = this.newest
      const isAtHost = (): boolean => this.source === 'host' && epoch === this.epoch
      const repeated = missed
      missed = []
      let isFlushed = false
      return this.wait<Uint8Array>((resolve, reject) => {
        if (isAtHost()) {
          inner?.next().then(
            packed => isAtHost() && resolve(this.record(packed, version)),
            error => isAtHost() && reject(error),
          )
        }
        flush = () => {
          isFlushed = true
          if (isAtHost()) inner?.flush()
          this.wake()
        }
        return () => {
          // Without a connection, only a preview can show the drafts that the feed still lacks.
          if (this.committed.length > 0) this.usesCache()
          if (this.source === 'cache' || epoch === this.epoch) {
            if (repeated.length > 0 && this.usesCache()) resolve(this.record(packBatches(repeated), version))
            else if (isFlushed && this.usesCache()) resolve(packBatches([]))
          } else reject(new HarmonyError('SNAPSHOT_TOO_OLD', 'this watch has missed commits; read again'))
        }
      })
    }
    return {
      version: inner?.version ?? versionOf(since as never),
      next,
      flush: () => flush(),
      close: () => inner?.close(),
    }
  }

  /** @param version An answer without commits says that the feed has reached it. */
  private record(packed: Uint8Array, version: number): Uint8Array {
    const commits = unpackBatches(packed)
    this.lastCommits = commits.some(({ resync }) => resync) ? [] : commits
    if (commits.some(({ resync }) => resync)) this.cache = new ReadCache()
    else if (commits.length === 0) this.cache.advance(version)
    else for (const commit of commits) this.cache.addCommit(commit)
    this.advanceCheckpoint()
    return packed
  }

  private get isGuest(): boolean {
    return this.core.statusSnapshot().cluster.access === 'guest'
  }

  /** Changes to the cache if a request cannot be answered otherwise. */
  private usesCache(): boolean {
    if (this.source === 'cache') return true
    if (this.cache.version === undefined || this.core.statusSnapshot().cluster.health !== 'no-quorum') return false
    this.source = 'cache'
    void this.awaitHost()
    this.onOffline()
    return true
  }

  private async awaitHost(): Promise<void> {
    for (;;) {
      try {
        this.core.release((await this.core.snapshot(local)).name)
        break
      } catch (error) {
        if (!isHarmonyError(error) || !error.retryable) break
        await pause(this.clock, probePauseMs)
      }
    }
    // The user, its rights or the history may have changed.
    this.cache = new ReadCache()
    this.committed = []
    this.lastCommits = []
    this.source = 'host'
    this.epoch++
    this.wake()
  }

  /** @param discard Gets an answer of the host that has come too late. */
  private async either<T>(fromHost: () => Promise<T>, fromCache: () => T, discard?: (late: T) => void): Promise<T> {
    if (this.usesCache()) return fromCache()
    const asked = fromHost()
    const answer = await this.wait<{ readonly value: T } | undefined>((resolve, reject) => {
      asked.then(value => resolve({ value }), reject)
      return () => void (this.usesCache() && resolve(undefined))
    })
    if (answer !== undefined) return answer.value
    asked.then(discard, () => {})
    return this.either(fromHost, fromCache, discard)
  }

  /** @param start Returns what to do now, and after each change of the health or the source. */
  private wait<T>(start: (resolve: (value: T) => void, reject: (error: unknown) => void) => () => void): Promise<T> {
    let check = (): void => {}
    return new Promise<T>((resolve, reject) => {
      check = start(resolve, reject)
      this.waiting.add(check)
      check()
    }).finally(() => this.waiting.delete(check))
  }

  private wake(): void {
    for (const check of [...this.waiting]) check()
  }
}
