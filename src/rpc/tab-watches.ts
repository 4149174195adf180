/**
 * A watch of a shared tab.
 *
 * RPC11  At a new holder it continues after the last version that the tab has received. If that is
 *       not possible, its next batch is a `resync`.
 */

import { isHarmonyError } from '../base/errors.ts'
import { timestamp } from '../base/ids.ts'
import { resyncAt, watchEnded } from '../core-ports/cursor.ts'
import type { Result } from '../core-ports/methods.ts'
import type { CoreWatch } from '../core-ports/ports.ts'
import { packBatches, unpackBatches } from '../core-ports/watch-batches.ts'
import { versionOf } from '../raft-group/versioned.ts'
import type { Connection, SpaceName } from './client.ts'

export interface TabWatchHost {
  cluster(): string
  /** The tab has received this version of a space. */
  saw(space: SpaceName, version: string, connection: Connection): void
}

export class TabWatch {
  private readonly space: SpaceName
  private readonly request: CoreWatch
  private readonly host: TabWatchHost
  /** The last version that was received, for each space of the request. */
  private versions: string[] = []
  /** The cluster of these versions, or of the first `since`. Undefined: they are of no use. */
  private cluster: string | undefined
  /** The watch at a holder. */
  private current: { readonly connection: Connection; readonly name: string } | undefined
  /** Commits may be missing before `versions`. */
  private owesResync = false
  private isProgressRequested = false
  private isClosed = false

  constructor(space: SpaceName, request: CoreWatch, host: TabWatchHost) {
    this.space = space
    this.request = request
    this.host = host
    this.cluster = host.cluster()
  }

  /** @param mayHaveMissed Commits between the caller's request and this start are unknown. */
  started(connection: Connection, watching: Result<'watch'>, request: CoreWatch, mayHaveMissed: boolean): void {
    const { watch: name, version, versions = [version] } = watching
    const hasSince = (request.spaces ?? [request]).some(({ since }) => since !== undefined)
    // The holder may have looked for `since` in another history. `next` opens a new watch.
    if (hasSince && this.cluster !== this.host.cluster()) return void connection.send(this.space, 'unwatch', [name])
    this.current = { connection, name }
    // If the holder cannot start at `since`, it names another version and owes a `resync`. Should
    // it end before that, the next holder must owe it, too.
    this.versions = versions.map((start, source) => (request.spaces?.[source] ?? request).since ?? start)
    this.cluster = this.host.cluster()
    this.owesResync ||= mayHaveMissed
    if (this.isClosed) this.close()
  }

  /**
   * Local reads have gone back to an older state, which this holder has. Unless the watch runs
   * there already, it has to report what follows that state.
   */
  wentBack(connection: Connection): void {
    if (this.current?.connection === connection) return
    this.cluster = undefined
    this.owesResync = true
  }

  /** Begins a call of `watched`. A `requestProgress` before it has no meaning for it. */
  asked(): void {
    this.isProgressRequested = false
  }

  async next(connection: Connection): Promise<Uint8Array> {
    try {
      while (!this.isClosed && this.current?.connection !== connection) await this.resume(connection)
    } catch (error) {
      // The holder is behind this watch and has no leader, so it has nothing to report for now.
      if (this.isProgressRequested && isHarmonyError(error, 'NO_QUORUM')) return packBatches([])
      throw error
    }
    if (this.isClosed || this.current === undefined) throw watchEnded()
    if (this.owesResync) return this.resync()
    const asking = connection.ask(this.space, 'watched', this.current.name)
    if (this.isProgressRequested) this.requestProgress()
    const packed = await asking
    for (const { version, source = 0, resync } of unpackBatches(packed)) {
      const text = versionOf(timestamp(version))
      this.versions[source] = text
      if (resync) this.cluster = this.host.cluster()
      const { spaces } = this.request
      this.host.saw(spaces === undefined ? this.space : spaces[source]?.space, text, connection)
    }
    return packed
  }

  requestProgress(): void {
    this.isProgressRequested = true
    this.current?.connection.send(this.space, 'requestProgress', [this.current.name])
  }

  close(): void {
    this.isClosed = true
    this.current?.connection.send(this.space, 'unwatch', [this.current.name])
  }

  private async resume(connection: Connection): Promise<void> {
    const { request } = this
    const isSameCluster = this.cluster === this.host.cluster()
    const since = (source: number): string | undefined => (isSameCluster ? this.versions[source] : undefined)
    const spaces = request.spaces?.map((watched, source) => ({ ...watched, since: since(source) }))
    const resumed = spaces === undefined ? { ...request, since: since(0) } : { ...request, spaces }
    this.started(connection, await connection.ask(this.space, 'watch', resumed), resumed, !isSameCluster)
  }

  private resync(): Uint8Array {
    this.owesResync = false
    const { versions, request } = this
    return resyncAt({ version: versions[0]!, versions: request.spaces && versions })
  }
}
