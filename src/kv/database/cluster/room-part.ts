/** Connects `db.cluster`, the joins and the merges of one database to its opening and closing. */
import { isPeer } from '../../ports/peers-only.ts'
import { quorumLoss } from '../../ports/quorum-loss.ts'
import type { LoadMerge } from '../merge/adding.ts'
import { Merges } from '../merge/merges.ts'
import type { DatabaseParts, RoomPart } from '../rooms.ts'
import { ClusterFacade } from './cluster.ts'
import { Joins, joinOnOpen, warnOfJoins } from './joins.ts'

export function roomPartOf(store: DatabaseParts, loadMerge: LoadMerge): RoomPart {
  const { core, layers } = store
  const merges = core.isPeer || core.merging !== undefined ? new Merges(store, loadMerge) : undefined
  const joins = new Joins(core)
  const cluster = new ClusterFacade(store, joins, merges)
  return {
    cluster,
    async enter(room) {
      // Not earlier: the first listener gets the events so far, and that must be the app's.
      if (core.isPeer && layers.warn !== undefined) warnOfJoins(core, layers.warn)
      if (room !== undefined) await joinOnOpen(core, room)
      if (core.statusSnapshot().cluster.merge !== undefined)
        await (core.isPeer ? merges?.whileRestoring() : merges?.whileAdding())
    },
    stop() {
      merges?.close()
      return joins.untilLeft()
    },
    leave: () => (isPeer(core) ? joins.leave() : undefined),
    warningOfLeaving: () => quorumLoss(cluster.members()),
  }
}
