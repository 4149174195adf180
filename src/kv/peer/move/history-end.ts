/**
 * When a room moves to a new link, that link records where the old room's history ended. A device
 * with commits beyond that end may have got them from a thief, and must not bring them along
 * unasked (SEAL7). These functions compute the end, and compare a device with it.
 */
import * as advice from '../../../base/advice.ts'
import { HarmonyError } from '../../../base/errors.ts'
import type { Lifecycle } from '../../../engine/cluster/lifecycle/driver.ts'
import { decodeHome } from '../../../engine/cluster/lifecycle/home.ts'
import type { Peer } from '../../../engine/cluster/peer.ts'
import { manifestIn } from '../../../engine/cluster/witness/finding.ts'
import type { FormerRoom } from '../../encoding/link.ts'
import { historyUpTo, lacksEndOf } from '../../merge/branch.ts'

/** @param isWhole This peer has the whole sealed log, though it may not have applied all of it. */
export function endOfHistory({ peer, store }: Lifecycle, isWhole: boolean): FormerRoom {
  const { cluster, replica, spaces } = peer
  const { room = 0 } = decodeHome(store.superblock.home)
  // A position in space 0 says nothing about later commits in other spaces, so claim none.
  if (replica === undefined || (!isWhole && spaces.directory.spaces.byName.size > 0))
    return { room, cluster, index: 0, at: 0 }
  const sealedIndex = (isWhole && peer.room!.witness.server?.report?.state.log?.last.index) || 0
  return { room, cluster, index: Math.max(sealedIndex, replica.status().commit), at: replica.stateTimestamp }
}

/**
 * Whether the peer has commits past the old room's end. False proves nothing after a restore from a
 * backup, which makes a room use the same positions again.
 */
export function isBeyond(peer: Peer, former: readonly FormerRoom[]): boolean {
  const end = former.find(({ cluster }) => cluster === peer.cluster)
  const own = peer.replica?.position()
  const isWithin = end !== undefined && own !== undefined && (own.index <= end.index || own.at <= end.at)
  return !isWithin && peer.summary().hasData
}

/** Whether the witness of the new room has answered with a history that lacks this peer's end. */
export function isContradicted(peer: Peer): boolean {
  const [own, room] = [peer.replica?.position(), manifestIn(peer.room!.witness.server?.report)?.position]
  return own !== undefined && room !== undefined && lacksEndOf(historyUpTo(own.epochs, own.at), room.epochs, room.at)
}

export const unprovenCommits = (): HarmonyError =>
  new HarmonyError(
    'ROOM_CONFLICT',
    `this device has commits that the moved room may lack, and a lost device may have made them: ${advice.bringOrDiscard}`,
  )
