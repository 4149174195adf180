/**
 * Sends each read and watch of a client to its replica (a member's copy of the room on the device),
 * or to the host if it has none that it may read. The state machine in `machine.ts` says which.
 *
 * REPL4  A linearizable read and a write end only when the replica has the host's version. Only
 *       an urgent read goes to the host instead, so that it waits for no download.
 */

import { limitOf } from '../../../app/drafts/format/refusal.ts'
import { databaseClosed, HarmonyError, isHarmonyError } from '../../../base/errors.ts'
import { parseVersion } from '../../../engine/raft-group/versioned.ts'
import { pause } from '../../../kv/clocks/pause.ts'
import { withResync } from '../../../kv/ports/cursor.ts'
import type { PackedEntries } from '../../../kv/ports/entries.ts'
import { forbiddenToGuests } from '../../../kv/ports/peers-only.ts'
import type {
  Backend,
  CorePage,
  CoreReadOptions,
  CoreScan,
  CoreSnapshot,
  CoreWatch,
  Cursor,
  Source,
} from '../../../kv/ports/ports.ts'
import { ResumingCursor } from '../../../kv/ports/resuming-cursor.ts'
import type { ReplicaView } from '../replica/replica-view.ts'
import type { HostLink } from './host-link.ts'
import type { HostSource } from './host-source.ts'
import { accessOf, exclusionOf } from './machine.ts'
import type { ReplicaDriver } from './replica-driver.ts'

const limitedMs = 50
const reopenMs = 500
const isOfReplica = (snapshot: string): boolean => /^\w+\.c\d/.test(snapshot)

export class RoutedSource implements Source {
  private readonly link: HostLink
  private readonly clock: Backend['clock']
  private readonly host: HostSource
  private readonly replicaDriver: ReplicaDriver
  private readonly cursors = new Set<ResumingCursor>()
  /** Linearizable reads that begin together share one request for the host's version. */
  private asking: { readonly timeoutMs: number; readonly version: Promise<number> } | undefined
  /** The replica has all that was committed before this time. */
  private confirmedMs = Number.NEGATIVE_INFINITY

  constructor(link: HostLink, clock: Backend['clock'], host: HostSource, replicaDriver: ReplicaDriver) {
    this.link = link
    this.clock = clock
    this.host = host
    this.replicaDriver = replicaDriver
  }

  /** Call it when the source may have changed. */
  reroute(): void {
    for (const cursor of this.cursors) cursor.refresh()
  }

  getMany(keys: readonly Uint8Array[], options: CoreReadOptions): Promise<PackedEntries> {
    const { snapshot } = options
    if (options.isUrgent && !this.link.isClosed) return this.host.getMany(keys, options)
    return this.read(
      options,
      snapshot,
      view => view.getMany(keys, snapshot),
      () => this.host.getMany(keys, options),
    )
  }

  scan(request: CoreScan): Promise<CorePage> {
    const state = request.snapshot ?? request.continuation?.snapshot
    return this.read(
      request,
      state,
      view => view.scan(request),
      () => this.host.scan(request),
    )
  }

  snapshot(options: CoreReadOptions): Promise<CoreSnapshot> {
    return this.read(
      options,
      undefined,
      view => view.snapshot(),
      () => this.host.snapshot(options),
    )
  }

  release(snapshot: string): void {
    if (isOfReplica(snapshot)) this.replicaDriver.replica?.release(snapshot)
    else this.host.release(snapshot)
  }

  peek(key: Uint8Array): PackedEntries | undefined {
    if (this.link.isClosed) throw databaseClosed()
    return this.replicaDriver.view?.peek(key)
  }

  async watch(request: CoreWatch): Promise<Cursor> {
    const { spaces, since, timeoutMs } = request
    if (spaces !== undefined) throw forbiddenToGuests('use spaces')
    const after = since === undefined ? 0 : (parseVersion(since) ?? 0)
    // The caller may have got this version from elsewhere, ahead of the replica.
    if (
      this.replicaDriver.view !== undefined &&
      after > this.replicaDriver.view.version &&
      after > (await this.versionInStore())
    )
      await this.catchUp(timeoutMs)
    return this.cursorFor(request)
  }

  /** Where watches run now: on one generation (downloaded copy) of the replica, or at the host. */
  private get watchSource(): Pick<Source, 'watch'> {
    return this.replicaDriver.view?.watches ?? this.host
  }

  /** When its source changes, the cursor reports `resync` and continues at the new one. */
  private async cursorFor(request: CoreWatch): Promise<Cursor> {
    let source = this.watchSource
    const isStale = (): boolean => source !== this.watchSource
    const open = (since: string | undefined): Promise<Cursor> => {
      source = this.watchSource
      return source.watch({ ...request, since }).catch(error => (isStale() ? reopen() : Promise.reject(error)))
    }
    const reopen = (): Promise<Cursor> => open(undefined).then(withResync)
    const cursor: ResumingCursor = new ResumingCursor(await open(request.since), {
      clock: this.clock,
      reopen,
      isStale,
      retryAfterMs(error, during) {
        if (isStale()) return 0
        return during === 'reopen' && isHarmonyError(error) && error.retryable ? reopenMs : undefined
      },
      onClose: () => this.cursors.delete(cursor),
    })
    this.cursors.add(cursor)
    return cursor
  }

  private async versionInStore(): Promise<number> {
    return (await this.replicaDriver.replica!.stored.refresh()).version
  }

  /** @param state The snapshot that is read, if any. */
  private async read<T>(
    { consistency, maxStalenessMs, timeoutMs }: CoreReadOptions,
    state: string | undefined,
    inReplica: (view: ReplicaView) => Promise<T | undefined>,
    atHost: () => Promise<T>,
  ): Promise<T> {
    if (this.link.isClosed) throw databaseClosed()
    if (state !== undefined && !isOfReplica(state)) return atHost()
    const isStale = consistency === 'linearizable' || this.clock.now() - this.confirmedMs > maxStalenessMs
    if (state === undefined && this.replicaDriver.view !== undefined && consistency !== 'local' && isStale)
      await this.catchUp(timeoutMs)
    while (this.replicaDriver.view !== undefined) {
      const found = await inReplica(this.replicaDriver.view)
      if (found !== undefined) return found
    }
    if (state === undefined) return atHost()
    throw new HarmonyError('SNAPSHOT_TOO_OLD', 'this state belongs to a copy that is no longer read; read again')
  }

  private async catchUp(timeoutMs: number): Promise<void> {
    const startMs = this.clock.now()
    const endMs = this.link.timeouts.now() + timeoutMs
    const version = await this.latest(timeoutMs)
    await this.replicaDriver.reach(version, endMs - this.link.timeouts.now())
    if (accessOf(this.link.state) === false) throw exclusionOf(this.link.state)
    this.confirmedMs = Math.max(this.confirmedMs, startMs)
  }

  private latest(timeoutMs: number): Promise<number> {
    if (this.asking?.timeoutMs === timeoutMs) return this.asking.version
    const endMs = this.link.timeouts.now() + timeoutMs
    const ask = async (): Promise<number> => {
      await undefined
      this.asking = undefined
      for (let leftMs = timeoutMs; ; leftMs = Math.ceil(endMs - this.link.timeouts.now())) {
        try {
          return (await this.link.ask('latest', number => ({ type: 'latest', number }), { timeoutMs: leftMs })).version
        } catch (error) {
          // A loop of reads is slowed down, as it would be by a slower connection.
          if (limitOf(error) === undefined || this.link.timeouts.now() + limitedMs >= endMs) throw error
          await pause(this.clock, limitedMs)
        }
      }
    }
    this.asking = { timeoutMs, version: ask() }
    return this.asking.version
  }
}
