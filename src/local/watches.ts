/** The watches of a core. Each has a name that can cross a worker boundary. */

import { HarmonyError } from '../base/errors.ts'
import type { Watching } from '../cluster/clients/clients.ts'
import { type MergedSource, MergedWatch } from '../cluster/spaces/merged-watch.ts'
import type { DataClients } from '../cluster/spaces/space-clients.ts'
import { invalid, shown } from '../core/options.ts'
import type { CoreWatch, CoreWatching, WatchedSpace } from '../core/ports.ts'
import { packBatches } from '../core/watch-batches.ts'
import type { FormerState } from '../database/merge/former-state.ts'
import { FormerWatch } from '../database/merge/former-watch.ts'
import { formerAt } from '../database/merge/mark.ts'
import type { Clock } from '../platform.ts'
import { parseVersion, versionOf } from '../shard/versioned.ts'

export class Watches {
  private readonly clients: () => DataClients
  private readonly open = new Map<string, Watching | MergedWatch>()
  private next = 1

  /** @param clients Of the present peer. */
  constructor(clients: () => DataClients) {
    this.clients = clients
  }

  get count(): number {
    return this.open.size
  }

  /** Another peer has replaced the old one, and its watches have ended. */
  clear(): void {
    for (const watching of this.open.values()) if (watching instanceof FormerWatch) watching.close()
    this.open.clear()
  }

  /** Errors: VALIDATION (`since` is not a version), TIMEOUT, NO_QUORUM, CLOSED, TOO_LARGE. */
  async start({ ranges, since, timeoutMs }: CoreWatch, former?: FormerState): Promise<CoreWatching> {
    if (former !== undefined && since === versionOf(formerAt)) {
      const watching = new FormerWatch(former, done => this.clients().watch(ranges, undefined, timeoutMs, done))
      return { watch: this.named(watching), version: since }
    }
    const { watching, version } = await startIn(this.clients(), { ranges, since }, timeoutMs)
    return { watch: this.named(watching), version }
  }

  /** Watches several spaces. Errors: as `start`. */
  async startIn(
    spaces: readonly WatchedSpace[],
    clientsOf: (space: Uint8Array | undefined) => DataClients,
    { whole = false, timeoutMs }: CoreWatch,
    clock: Pick<Clock, 'after'>,
  ): Promise<CoreWatching> {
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
    return { watch: this.named(new MergedWatch(sources, whole, clock)), version: versions[0]!, versions }
  }

  private named(watching: Watching | MergedWatch): string {
    const watch = `${this.next++}`
    this.open.set(watch, watching)
    return watch
  }

  /** Packed batches (`watch-batches.ts`). Errors: CLOSED, or what stopped the peer. */
  more(watch: string): Promise<Uint8Array> {
    return new Promise((resolve, reject) => {
      const watcher = this.open.get(watch)
      if (watcher === undefined) return reject(new HarmonyError('CLOSED', 'this watch has ended'))
      watcher.next(result => {
        if (result instanceof HarmonyError) {
          this.open.delete(watch)
          watcher.close()
          reject(result)
        } else resolve(packBatches(result.map(({ at, ...commit }) => ({ version: at, ...commit }))))
      })
    })
  }

  requestProgress(watch: string): void {
    const watching = this.open.get(watch)
    // Only live results request progress, and they are of one space.
    if (watching !== undefined && 'requestProgress' in watching) watching.requestProgress()
  }

  followsStore(watch: string): boolean {
    return !(this.open.get(watch) instanceof FormerWatch)
  }

  end(watch: string): void {
    this.open.get(watch)?.close()
    this.open.delete(watch)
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
