/**
 * Gives a function of `db.live` one snapshot to read, and records the key ranges that it reads, so
 * that a commit in one of them can run it again.
 */

import type { CollectionReaders, NoNames } from '../../api/collection-types.ts'
import type { LiveState } from '../../api/types.ts'
import { type ByteRange, keySuccessor } from '../../base/bytes.ts'
import { HarmonyError, isHarmonyError } from '../../base/errors.ts'
import type { LiveDeps } from '../../kv/database/live/live-query-registry.ts'
import { ReadableSource, type ReadSource } from '../../kv/database/reads/reader.ts'
import { coveredBy } from '../../kv/database/transaction/merged-page.ts'
import { inState } from '../../kv/options/options.ts'
import { isCacheMiss } from '../../kv/ports/cache-miss.ts'
import type { PackedEntries } from '../../kv/ports/entries.ts'
import type { CorePage, CoreReadOptions, CoreScan, CoreSnapshot, Data } from '../../kv/ports/ports.ts'

const noConsistency = 'live functions take no consistency: they read one snapshot. Leave that option out'

const never = (): Promise<never> => new Promise(() => {})

export class RecordedState extends ReadableSource implements LiveState {
  readonly ranges: ByteRange[] = []
  readonly hasLoaded: Data['hasLoaded']
  readonly isPartial: CoreSnapshot['isPartial']
  readonly lackScript: ReadSource['lackScript']
  /** The state has expired, so what was read is incomplete. */
  isLost = false
  /** The page lacks something that was read: rows of a guest, or a script. */
  hasMissed = false
  /** Reads that have no answer yet. */
  unanswered = 0
  private readonly core: Data
  private readonly documents: LiveDeps['documents']
  private readonly snapshot: string
  /** Called when the run is given up because a script is not loaded yet (`script-waits.ts`). */
  onGivenUp = (): void => {}
  /** `given up`: reads never settle, because one that is not awaited would reject unhandled. */
  private phase: 'running' | 'returned' | 'given up' = 'running'
  private readers: CollectionReaders<NoNames> | undefined

  constructor(
    { core, documents }: Pick<LiveDeps, 'core' | 'documents'>,
    snapshot: Omit<CoreSnapshot, 'version'>,
    lackScript?: ReadSource['lackScript'],
  ) {
    super(noConsistency)
    this.core = core
    this.documents = documents
    this.snapshot = snapshot.name
    this.lackScript = lackScript && (loading => lackScript(loading).catch(error => this.giveUpAt(error)))
    this.hasLoaded = core.hasLoaded
    this.isPartial = snapshot.isPartial
  }

  get collections(): CollectionReaders<NoNames> {
    this.readers ??= this.documents?.reading(this, noConsistency) ?? {}
    return this.readers
  }

  /** Later reads fail. */
  end(): void {
    if (this.phase === 'running') this.phase = 'returned'
  }

  /** As in `AwaitedRuns.begin`. */
  postpone(until: Promise<void>): void {
    this.lackScript?.(until).catch(() => {})
  }

  private giveUpAt(error: unknown): Promise<never> {
    if (!isCacheMiss(error)) throw error
    this.hasMissed = true
    this.phase = 'given up'
    this.onGivenUp()
    return never()
  }

  ended(): HarmonyError | undefined {
    if (this.phase !== 'returned') return undefined
    return new HarmonyError(
      'CLOSED',
      'this live function has returned, so it can no longer read; await what it reads before it returns',
    )
  }

  async entriesOf(keys: readonly Uint8Array[], options: CoreReadOptions): Promise<PackedEntries> {
    const asked = keys.map(key => ({ from: key, to: keySuccessor(key) }))
    try {
      const entries = await this.watched(() => this.core.getMany(keys, inState(options, this.snapshot)))
      this.ranges.push(...asked)
      return entries
    } catch (error) {
      // What a guest may not read, it cannot watch.
      if (!isHarmonyError(error, 'FORBIDDEN')) this.ranges.push(...asked)
      throw error
    }
  }

  async pageOf(request: CoreScan): Promise<CorePage> {
    const { continuation } = request
    if (continuation !== undefined && continuation.snapshot !== this.snapshot)
      throw new HarmonyError(
        'VALIDATION',
        'this cursor belongs to an earlier run of the live function; start the scan again',
      )
    const page = await this.watched(() => this.core.scan({ ...request, snapshot: this.snapshot }))
    this.ranges.push(coveredBy(request, page))
    return page
  }

  private isGivenUp(): boolean {
    return this.phase === 'given up'
  }

  private async watched<T>(read: () => T | Promise<T>): Promise<T> {
    if (this.isGivenUp()) return never()
    this.unanswered++
    try {
      return await read()
    } catch (error) {
      if (this.isGivenUp()) return never()
      this.hasMissed ||= isCacheMiss(error)
      this.isLost ||= isHarmonyError(error, 'SNAPSHOT_TOO_OLD') || isHarmonyError(error, 'CLOSED')
      throw error
    } finally {
      this.unanswered--
    }
  }
}
