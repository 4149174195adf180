/**
 * Starts watches (change feeds) on a local peer, and wraps each in a `Cursor` that the caller pulls
 * commits from. It keeps the open ones, to end them when the peer or its data are replaced.
 */

import { HarmonyError } from '../../../base/errors.ts'
import type { Watching } from '../../../engine/cluster/clients/clients.ts'
import type { Lifecycle } from '../../../engine/cluster/lifecycle/driver.ts'
import { type MergedSource, MergedWatch } from '../../../engine/cluster/spaces/merged-watch.ts'
import type { DataClients } from '../../../engine/cluster/spaces/space-clients.ts'
import { parseVersion, versionOf } from '../../../engine/raft-group/versioned.ts'
import type { Clock } from '../../../platform.ts'
import { invalid, shown } from '../../options/options.ts'
import { watchEnded } from '../../ports/cursor.ts'
import type { CoreWatch, Cursor } from '../../ports/ports.ts'
import { packBatches } from '../../ports/watch-batches.ts'
import { importRange } from '../../rows/backup-rows.ts'
import type { FormerState } from '../merge/former-state.ts'
import { wholeWatch } from '../readable/whole-watch.ts'
import { lastingWatch } from './lasting-watch.ts'

export interface WatchesDeps {
  lifecycle(): Lifecycle
  /** The clients of the present peer. */
  clients(): DataClients
  /** Lets other work run between answers that need no wait. */
  inTurn(answer: Promise<Uint8Array>): Promise<Uint8Array>
  /** Whether the store waits for the data of a room, while reads get the state before a merge. */
  isStaging(): boolean
}

export class Watches {
  private readonly deps: WatchesDeps
  private readonly open = new Set<Watching | MergedWatch>()
  /** The watches of live queries that read the store, and not the data from before a merge. */
  private readonly live = new WeakSet<Watching | MergedWatch>()

  constructor(deps: WatchesDeps) {
    this.deps = deps
  }

  get count(): number {
    return this.open.size
  }

  /** Another peer has replaced the old one, and its watches have ended. */
  clear(): void {
    for (const watching of this.open.values()) if ('isOfFormer' in watching) watching.close()
    this.open.clear()
  }

  /**
   * Ends the watches of live queries, so that those read again. A store that was emptied would
   * report that only with its next data.
   */
  endLive(): void {
    for (const watching of this.open) if (this.live.has(watching) && this.open.delete(watching)) watching.close()
  }

  /** Errors: VALIDATION (`since` is not a version), TIMEOUT, NO_QUORUM, CLOSED, TOO_LARGE. */
  start(request: CoreWatch, former?: FormerState): Promise<Cursor> {
    return this.asRequested(request, one => this.startOne(one, former))
  }

  /** Watches several spaces. Errors: as `start`. */
  startIn(
    request: CoreWatch,
    clientsOf: (space: Uint8Array | undefined) => DataClients,
    clock: Pick<Clock, 'after'>,
  ): Promise<Cursor> {
    return this.asRequested(request, one => this.startMerged(one, clientsOf, clock))
  }

  private asRequested(request: CoreWatch, start: (request: CoreWatch) => Promise<Cursor>): Promise<Cursor> {
    const { lifecycle, isStaging } = this.deps
    return request.isLasting ? lastingWatch({ lifecycle: lifecycle(), isStaging, start }, request) : start(request)
  }

  private async startOne(
    { ranges: asked, since, timeoutMs, isLive }: CoreWatch,
    former?: FormerState,
  ): Promise<Cursor> {
    const ranges = isLive ? [...asked, importRange] : asked
    const forCaller = (watching: Watching): Watching => (isLive ? wholeWatch(watching) : watching)
    if (former !== undefined && since === former.version) {
      const watching = former.watch(done => this.deps.clients().watch(ranges, undefined, timeoutMs, done), forCaller)
      return this.cursorOver(watching, since)
    }
    const { watching, version } = await startIn(this.deps.clients(), { ranges, since }, timeoutMs)
    const own = forCaller(watching)
    if (isLive) this.live.add(own)
    return this.cursorOver(own, version)
  }

  private async startMerged(
    { spaces = [], whole = false, timeoutMs }: CoreWatch,
    clientsOf: (space: Uint8Array | undefined) => DataClients,
    clock: Pick<Clock, 'after'>,
  ): Promise<Cursor> {
    const starting = spaces.map(async (watched): Promise<MergedSource & { readonly version: string }> => {
      const clients = clientsOf(watched.space)
      return { clients, ...(await startIn(clients, watched, timeoutMs)) }
    })
    const started = await Promise.allSettled(starting)
    const sources = started.flatMap(one => (one.status === 'fulfilled' ? one.value : []))
    const failed = started.find(one => one.status === 'rejected')
    if (failed !== undefined) {
      for (const { watching } of sources) watching.close()
      throw failed.reason
    }
    const versions = sources.map(({ version }) => version)
    return this.cursorOver(new MergedWatch(sources, whole, clock), versions[0]!, versions)
  }

  /** Errors of `next`: CLOSED, or what stopped the peer. */
  private cursorOver(watching: Watching | MergedWatch, version: string, versions?: readonly string[]): Cursor {
    const { open, deps } = this
    open.add(watching)
    const close = (): void => {
      if (open.delete(watching)) watching.close()
    }
    const commits = (): Promise<Uint8Array> =>
      new Promise((resolve, reject) => {
        if (!open.has(watching)) return reject(watchEnded())
        watching.next(result => {
          if (result instanceof HarmonyError) {
            open.delete(watching)
            watching.close()
            reject(result)
          } else resolve(packBatches(result.map(({ at, ...commit }) => ({ version: at, ...commit }))))
        })
      })
    const flush = (): void => {
      if (!open.has(watching)) return
      // A store that waits for the room's data makes no progress, so end the watch. Its caller then
      // reads again, and sees the data from before the merge (STAGE7).
      if (deps.isStaging() && !('isOfFormer' in watching)) close()
      // Only live results flush, and they are of one space.
      else if ('requestProgress' in watching) watching.requestProgress()
    }
    return { version, versions, next: () => deps.inTurn(commits()), flush, close }
  }
}

function startIn(
  clients: DataClients,
  { ranges, since }: Pick<CoreWatch, 'ranges' | 'since'>,
  timeoutMs: number,
): Promise<{ readonly watching: Watching; readonly version: string }> {
  const after = since === undefined ? undefined : parseVersion(since)
  if (since !== undefined && after === undefined)
    return Promise.reject(invalid(`since must be a version of this database, not ${shown(since)}`))
  return new Promise((resolve, reject) => {
    clients.watch(ranges, after, timeoutMs, started => {
      if (started instanceof HarmonyError) reject(started)
      else resolve({ watching: started.watching, version: versionOf(started.at) })
    })
  })
}
