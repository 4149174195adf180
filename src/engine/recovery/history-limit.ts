/**
 * Decides how much space a store gives to past versions. Its superblock records the last limit that
 * it was given, so that an `openDatabase` or a command without the option deletes nothing.
 */
import type { Completion } from '../../platform.ts'
import type { SuperblockStore } from '../storage/page-file/superblock.ts'

export interface HistoryLimit {
  /** The limit while the store is open. 0: it keeps no past versions. */
  readonly bytes: number
  /** The store has kept past versions until now, and is to delete them. */
  readonly isDropped: boolean
}

/**
 * @param given As `StoreOptions.historyBytes`.
 * @param hasRuns The newest checkpoint has past versions. Releases before 0.3 recorded no limit, so
 *   such a store of theirs keeps all.
 */
export function settleHistoryLimit(
  superblock: SuperblockStore,
  given: number | undefined,
  hasRuns: boolean,
  done: Completion<HistoryLimit>,
): void {
  const all = Number.POSITIVE_INFINITY
  const before = superblock.historyBytes ?? (hasRuns ? all : 0)
  const limit = given === undefined || given === all ? before : given
  const value = { bytes: given === all && limit === 0 ? all : limit, isDropped: before > 0 && limit === 0 }
  superblock.historyBytes = limit
  if (limit === before) done({ ok: true, value })
  else superblock.rewrite(error => done(error === undefined ? { ok: true, value } : { ok: false, error }))
}
