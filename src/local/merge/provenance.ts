/**
 * Where the rows of a forked peer were written.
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

function replicaOf({ replica, spaces }: Peer, space: Uint8Array): Replica | undefined {
  if (space.length === 0) return replica
  const row = spaces.directory.spaces.byName.get(keyText(space))
  return row && spaces.get(row.group)?.replica
}

/** With the cluster, because a recovery skips versions within an epoch. Empty if it is unknown. */
function epochIdAt(replica: Replica | undefined, at: number): string {
  const epoch = replica && epochAt(replica.epochs, at)
  return replica === undefined || epoch === undefined ? '' : replica.cluster + epoch.id
}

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
