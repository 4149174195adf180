/**
 * Where the rows of a peer were written, whose history a fork or a recovery has split.
 *
 * FORK6  A merge leaves out the rows whose commits are in the history of the room. The room may
 *       have changed or deleted them since. The file has them all the same, because the peer may
 *       end up in another cluster (STAGE6).
 */
import { keyText } from '../../base/key-map.ts'
import type { Peer } from '../../cluster/peer.ts'
import type { Item, Provenance } from '../../core/merge-batch.ts'
import type { Replica } from '../../shard/replica.ts'
import { epochAt } from '../../shard/state-machine/epochs.ts'
import { isSuccessor } from '../../store/lineage.ts'

function replicaOf({ replica, spaces }: Peer, space: Uint8Array): Replica | undefined {
  if (space.length === 0) return replica
  const row = spaces.directory.spaces.byName.get(keyText(space))
  return row && spaces.get(row.group)?.replica
}

/** Empty if it is unknown. */
function epochIdAt(replica: Replica | undefined, at: number): string {
  return epochAt(replica?.epochs ?? [], at)?.id ?? ''
}

/** Another cluster in the room has the beginning of this peer's history. */
export const sharesHistory = ({ isForked, links, witness, cluster: own }: Peer): boolean =>
  isForked ||
  witness.finding.type === 'other' ||
  [...links.adverts.values()].some(({ cluster }) => isSuccessor(cluster, own) || isSuccessor(own, cluster))

export function provenanceIn(peer: Peer, space: Uint8Array): (at: number) => Provenance {
  const replica = replicaOf(peer, space)
  return at => ({ at, epoch: epochIdAt(replica, at) })
}

/** FORK6. The present epoch proves nothing, because the row may lie beyond its last commit. */
export function unknownTo(peer: Peer, space: Uint8Array, items: readonly Item[]): readonly Item[] {
  const replica = replicaOf(peer, space)
  const endedBefore = replica?.epochs.at(-1)?.first ?? 0
  const isKnown = ({ at, epoch }: Provenance): boolean =>
    epoch !== '' && at < endedBefore && epoch === epochIdAt(replica, at)
  return items.filter(({ written }) => written === undefined || !isKnown(written))
}
