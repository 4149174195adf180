/**
 * Tracks the last versions that a tab's watch has received, so that the watch can be reopened when
 * another tab becomes the holder (the tab that runs the peer).
 *
 * RPC11  At a new holder, a watch continues after the last version that the tab has received. If
 *       that is not possible, its next batch is a `resync`, which tells the caller to read again.
 */

import { timestamp } from '../../base/ids.ts'
import { versionOf } from '../../engine/raft-group/versioned.ts'
import { resyncAt } from '../ports/cursor.ts'
import type { Result } from '../ports/methods.ts'
import type { CoreWatch, Cursor } from '../ports/ports.ts'
import { unpackBatches } from '../ports/watch-batches.ts'
import type { Connection, SpaceName } from './client.ts'

interface PositionDeps {
  cluster(): string
  /** The tab has received this version of a space. */
  saw(space: SpaceName, version: string, connection: Connection): void
}

export class WatchPosition {
  private readonly space: SpaceName
  private readonly request: CoreWatch
  private readonly deps: PositionDeps
  /** The last version that was received, for each space of the request. */
  private versions: string[] = []
  /** The cluster of these versions, or of the first `since`. Undefined: they are invalid. */
  private cluster: string | undefined
  /** The connection on which the watch was last opened. Undefined: it has to be opened again. */
  private connection: Connection | undefined
  /** Commits may be missing before `versions`. */
  private owesResync = false

  constructor(space: SpaceName, request: CoreWatch, deps: PositionDeps) {
    this.space = space
    this.request = request
    this.deps = deps
    this.cluster = deps.cluster()
  }

  get isStale(): boolean {
    return this.connection?.hasEnded ?? true
  }

  /**
   * Returns the cursor of a watch that a holder has opened. Its commits advance this position.
   * @param mayHaveMissed Commits between the caller's request and this start are unknown.
   */
  follow(connection: Connection, watching: Result<'watch'>, request: CoreWatch, mayHaveMissed: boolean): Cursor {
    const cursor = connection.cursorOf(this.space, watching)
    const { version, versions = [version] } = cursor
    const hasSince = (request.spaces ?? [request]).some(({ since }) => since !== undefined)
    // The holder may have looked for `since` in another history.
    this.connection = hasSince && this.cluster !== this.deps.cluster() ? undefined : connection
    if (this.connection === undefined) return cursor
    // If the holder cannot start at `since`, it names another version and owes a `resync`. Should
    // it end before that, the next holder must owe it, too.
    this.versions = versions.map((start, source) => (request.spaces?.[source] ?? request).since ?? start)
    this.cluster = this.deps.cluster()
    this.owesResync ||= mayHaveMissed
    return { ...cursor, next: () => this.next(cursor, connection) }
  }

  /**
   * Local reads have gone back to an older state, which this holder has. Unless the watch runs
   * there already, it has to report what follows that state.
   */
  wentBack(connection: Connection): void {
    if (this.connection === connection) return
    this.cluster = undefined
    this.owesResync = true
  }

  async reopen(connection: Connection): Promise<Cursor> {
    const { request } = this
    const isSameCluster = this.cluster === this.deps.cluster()
    const since = (source: number): string | undefined => (isSameCluster ? this.versions[source] : undefined)
    const spaces = request.spaces?.map((watched, source) => ({ ...watched, since: since(source) }))
    const resumed = spaces === undefined ? { ...request, since: since(0) } : { ...request, spaces }
    return this.follow(connection, await connection.ask(this.space, 'watch', resumed), resumed, !isSameCluster)
  }

  private async next(cursor: Cursor, connection: Connection): Promise<Uint8Array> {
    if (this.owesResync) return this.resync()
    const packed = await cursor.next()
    for (const { version, source = 0, resync } of unpackBatches(packed)) {
      const text = versionOf(timestamp(version))
      this.versions[source] = text
      if (resync) this.cluster = this.deps.cluster()
      const { spaces } = this.request
      this.deps.saw(spaces === undefined ? this.space : spaces[source]?.space, text, connection)
    }
    return packed
  }

  private resync(): Uint8Array {
    this.owesResync = false
    const { versions, request } = this
    return resyncAt({ version: versions[0]!, versions: request.spaces && versions })
  }
}
