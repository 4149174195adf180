/**
 * Decides which cluster has a room after a recovery, when the old side is there too.
 *
 * ROOM17 Of the clusters with data that recoveries relate (`recovery/lineage.ts`), one has the
 *        room, whatever options their peers have: the one with a linked server, and otherwise the
 *        one that supersedes. Its members ignore the others, and so do newcomers. A member of
 *        another one that is not giving way is forked (FORK5), so it commits nothing more.
 *
 * Servers come first, so that one browser's `recover` cannot stop three of them. A witness that
 * votes comes before servers. A peer whose own cluster has a witness leaves the decision to that
 * (WIT6), and to it no cluster counts as beaten.
 *
 * Only linked servers count, because a lost server that was remembered would keep its survivors
 * from ever following a recovery. So a device may be forked while its own servers are down. It
 * loses no data by that.
 */
import type { ClusterId } from '../../../base/ids.ts'
import type { Advert } from '../../mesh/types.ts'
import { areRelated, supersedes } from '../../recovery/lineage.ts'

type Said = Pick<Advert, 'cluster' | 'server'>

export interface Claims {
  /** This peer, if its data belong to this room. After `leave` they do not, so it can give way. */
  readonly own: Said | undefined
  readonly linked: Iterable<Advert>
  /** The cluster for which a witness votes. */
  readonly witnessed: ClusterId | undefined
}

export const isMemberWithData = ({ status, hasData }: Advert): boolean => status === 'member' && hasData

/** Returns the cluster to which that of a peer has lost the room. Undefined if it has not. */
export type Succession = (peer: Said) => ClusterId | undefined

export function successionOf({ own, linked, witnessed }: Claims): Succession {
  const claimants: Said[] = [...linked].filter(isMemberWithData)
  if (own !== undefined) claimants.push(own)
  if (witnessed !== undefined) claimants.push({ cluster: witnessed })
  return peer => {
    const hasServer = (of: ClusterId): boolean => [peer, ...claimants].some(said => said.cluster === of && said.server)
    const rank = (of: ClusterId): number => (of === witnessed ? 2 : Number(hasServer(of)))
    const beats = (one: ClusterId, other: ClusterId): boolean =>
      rank(one) === rank(other) ? supersedes(one, other) : rank(one) > rank(other)
    let best = peer.cluster
    for (const { cluster } of claimants)
      if (cluster !== best && areRelated(cluster, peer.cluster) && beats(cluster, best)) best = cluster
    return best === peer.cluster ? undefined : best
  }
}
