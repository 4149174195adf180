/**
 * A device that calls `leave` and then `share` founds an independent copy of its room, while the
 * original goes on. That is a split. The two share a history, so a later merge would take the
 * copy's edits and deletions for the room's own. To prevent that, the copy records the split in a
 * replicated row, which all its devices have. No backup or merge carries that row.
 *
 *   60 000a 02   for each split, the latest last: id128 the room's cluster | id128 the copy's.
 *                The copy's id appears twice if the room's is unknown
 *
 * FORK10  The two rooms have different users. So a merge from the copy neither deletes nor
 *       overwrites, unless the target room has the copy's last split too.
 */

import { decodeIds } from '../../../engine/cluster/revocation/revocation.ts'
import { systemRows } from '../../../engine/raft-group/system-rows.ts'
import { branchesRow } from '../../merge/notes.ts'
import { readDefaults } from '../../options/options.ts'
import type { CoreReadOptions, Data } from '../../ports/ports.ts'
import { rawRows } from '../../rows/own-row.ts'
import { changeIds, type Rows } from './rows.ts'

export const splitsRow = systemRows.splits.from
const splitsMax = 8
const locally: CoreReadOptions = { ...readDefaults, consistency: 'local' }

export const noteSplit = (rows: Rows, from: string, copy: string): Promise<void> =>
  changeIds(rows, splitsRow, ids => (ids.at(-1) === copy ? undefined : [...ids, from, copy].slice(-2 * splitsMax)))

/** Copies the row into a new store of the same device. @param own Its value in the former store. */
export const keepSplits = (rows: Rows, own: Uint8Array): Promise<void> =>
  changeIds(rows, splitsRow, ids => (ids.length === 0 ? decodeIds(own) : undefined))

async function splitsIn(rows: Pick<Data, 'getMany'>, read: CoreReadOptions): Promise<readonly string[]> {
  const [row] = rawRows(await rows.getMany([splitsRow], read))
  return row === undefined ? [] : decodeIds(row.value)
}

/** Whether these data include merged ones, such as those that a device got back from a merge. */
export async function hasMergedBranches(rows: Pick<Data, 'getMany'>): Promise<boolean> {
  return rawRows(await rows.getMany([branchesRow], locally))[0] !== undefined
}

/** Whether these data have split from this cluster. It needs no network. */
export async function hasSplitFrom(rows: Pick<Data, 'getMany'>, cluster: string): Promise<boolean> {
  const ids = await splitsIn(rows, locally)
  return ids.some((id, at) => at % 2 === 0 && id === cluster && ids[at + 1] !== cluster)
}

/**
 * Whether the device's data come from a copy that has split from this room (FORK10).
 * @param own The value of the row in the device's data.
 */
export async function isApart(own: Uint8Array | undefined, room: Pick<Data, 'getMany'>): Promise<boolean> {
  const copy = own && decodeIds(own).at(-1)
  return copy !== undefined && !(await splitsIn(room, readDefaults)).includes(copy)
}

/** Whether the room has split off without this device. @param own As for `isApart`. */
export async function isCopyFor(own: Uint8Array | undefined, room: Pick<Data, 'getMany'>): Promise<boolean> {
  const copy = (await splitsIn(room, readDefaults)).at(-1)
  return copy !== undefined && !(own && decodeIds(own).includes(copy))
}
