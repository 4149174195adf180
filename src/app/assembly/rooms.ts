/**
 * What makes a store a peer of a room, or the client of a host, for the `db` object: `db.cluster`,
 * joins and merges. Every entry but `harmonydb/local` passes this to `openOptions` and `assemble`.
 */
import { assertClusterOption } from '../../kv/database/cluster/cluster-option.ts'
import { roomPartOf } from '../../kv/database/cluster/room-part.ts'
import { partOf } from '../../kv/database/layers/load-part.ts'
import type { Rooms } from '../../kv/database/rooms.ts'
import { transfers } from './transfers.ts'

const loadMerge = partOf(() => import('../collections/transfer/merge.ts'), 'addBatch')

export const rooms: Rooms = {
  assertOption: assertClusterOption,
  attach: store => roomPartOf(store, loadMerge),
}

/** Loads exports, imports and merges in advance, for platforms in which a call cannot wait. */
export const loadTransfers = (): Promise<unknown> =>
  Promise.all([transfers.loadExport(), transfers.loadImport(), loadMerge()])
