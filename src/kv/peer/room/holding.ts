/**
 * Whose data a device has (`Holding`). Health, exports, requests and drafts all ask this function.
 *
 * The first row that applies decides. "The join" is that of the stay, or else the coming one.
 *
 *       if                                                                       then
 *   1   a copy is staged, and the room's data have not arrived                   former
 *   2   a copy is staged, and the room has all of it                             room
 *   3   a copy is staged                                                         merging
 *   4   the peer is not admitted, and has at most a part of its first download   nothing
 *   5   the join is for the room that the store belongs to                       room
 *   6   the join may not found its room, and the store is empty                  nothing
 *   7   the store is given up (`isVacant`)                                       vacant
 *   8   the peer has been a member, or its cluster has other members             room
 *   9   otherwise                                                                own
 *
 * The state is not stored. That write would not be atomic with the drop of the store, and an
 * earlier release would leave it stale.
 */
import { type Home, hasBeenMember, isAtHome, isElsewhere, roomHashOf } from '../../../engine/cluster/lifecycle/home.ts'
import type { Holding } from '../../ports/holding.ts'
import type { CoreJoin } from '../../ports/ports.ts'

/** The superblock, the staged file and the stay, as in the `View` of `machine.ts`. */
interface Facts {
  readonly home: Home
  readonly copy: { readonly isRedundant: boolean } | undefined
  readonly session: CoreJoin | undefined
  readonly hasData: boolean
  readonly hasOtherMembers: boolean
  readonly isAdmitted: boolean
  readonly isMember: boolean
  readonly isReplaced: boolean
}

/** @param coming A join that has no stay yet, or none at the moment. */
export function holdingOf(view: Facts, coming?: Pick<CoreJoin, 'room' | 'bootstrap'>): Holding {
  const { copy, home, session, hasData, hasOtherMembers, isAdmitted } = view
  if (copy !== undefined) {
    const hasArrived = view.isMember || (hasOtherMembers && (isAdmitted || home.status === 'member'))
    return !hasArrived ? 'former' : copy.isRedundant ? 'room' : 'merging'
  }
  const join = session ?? coming
  const hasHome = hasBeenMember(home)
  // To another room, the part that a device has left with counts as data.
  const hasPart = home.isPartial === true && (join === undefined || !isElsewhere(home, roomHashOf(join)))
  // The store is that of the room's cluster, and has at most a part of its data.
  if (!isAdmitted && (home.status === 'asked' || hasPart || (!hasData && (session !== undefined || !hasHome))))
    return 'nothing'
  if (join !== undefined) {
    const room = roomHashOf(join)
    // LIFE10. Also, a store of release 0.1 has no home.
    if (isAtHome(home, room) || (hasOtherMembers && !isElsewhere(home, room))) return 'room'
    if (join.bootstrap === false && !hasData) return 'nothing'
  }
  if (isVacant(view, hasHome)) return 'vacant'
  return hasHome || hasOtherMembers ? 'room' : 'own'
}

function isVacant(view: Facts, hasHome: boolean): boolean {
  const { session } = view
  switch (session?.bootstrap) {
    case undefined:
      return !hasHome && !view.hasData && !view.hasOtherMembers && (view.isReplaced || view.home.status === 'asked')
    case true:
      return false
    case 'auto':
      return !view.hasData && (view.isReplaced || hasHome)
    case false:
      return session.onConflict === 'discard-local' && !view.hasOtherMembers
  }
}
