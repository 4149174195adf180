/**
 * Helpers for the cursors of watches, shared by peers, tabs and hosts. A cursor that may have
 * missed commits reports a `resync`, which tells the watcher to read its data again.
 */
import { HarmonyError } from '../../base/errors.ts'
import { parseVersion } from '../../engine/raft-group/versioned.ts'
import type { Cursor } from './ports.ts'
import { packBatches } from './watch-batches.ts'

export const watchEnded = (): HarmonyError => new HarmonyError('CLOSED', 'this watch has ended')

/** A packed `resync` of each space, at these versions. */
export function resyncAt({ version, versions }: Pick<Cursor, 'version' | 'versions'>): Uint8Array {
  return packBatches(
    (versions ?? [version]).map((text, source) => ({
      version: parseVersion(text) ?? 0,
      resync: true,
      ops: [],
      source: versions && source,
    })),
  )
}

/** For a cursor that may have missed commits: its first answer is a `resync`. */
export function withResync(cursor: Cursor): Cursor {
  const { version, versions } = cursor
  let isOwed = true
  return {
    version,
    versions,
    next() {
      if (!isOwed) return cursor.next()
      isOwed = false
      return Promise.resolve(resyncAt(cursor))
    },
    flush: () => cursor.flush(),
    close() {
      isOwed = false
      cursor.close()
    },
  }
}
