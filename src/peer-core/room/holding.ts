/**
 * Whose data a device has (`Holding`). Health, exports, requests and drafts all ask this function.
 *
 * The state is not stored. That write would not be atomic with the drop of the store, and an
 * earlier release would leave it stale.
 */
import { type Home, hasBeenMember, isAtHome, isElsewhere, roomHash } from '../../cluster/life/home.ts'
import type { Holding } from '../../core-ports/holding.ts'
import type { CoreJoin } from '../../core-ports/ports.ts'

/** The superblock, the staged file and the stay, as in the `View` of `machine.ts`. */
interface Facts {
  readonly home: Home
  readonly copy: { readonly isRedundant: boolean } | undefined
  readonly stay: CoreJoin | undefined
  readonly hasData: boolean
  readonly hasOtherMembers: boolean
  readonly isAdmitted: boolean
  readonly isMember: boolean
  readonly isReplaced: boolean
}

/** @param coming A join that has no stay yet, or none at the moment. */
export function holdingOf(view: Facts, coming?: Pick<CoreJoin, 'room' | 'bootstrap'>): Holding {
  const { copy, home, stay, hasData, hasOtherMembers, isAdmitted } = view
  if (copy !== undefined) {
    const hasArrived = view.isMember || (hasOtherMembers && (isAdmitted || home.standing === 'member'))
    return !hasArrived ? 'former' : copy.isRedundant ? 'room' : 'merging'
  }
  const join = stay ?? coming
  const hasHome = hasBeenMember(home)
  // To another room, the part that a device has left with counts as data.
  const hasPart = home.isPartial === true && (join === undefined || !isElsewhere(home, roomHash(join.room)))
  // The store is that of the room's cluster, and has at most a part of its data.
  if (!isAdmitted && (home.standing === 'asked' || hasPart || (!hasData && (stay !== undefined || !hasHome))))
    return 'nothing'
  const settled = hasHome || hasOtherMembers ? 'room' : 'own'
  if (join !== undefined) {
    const room = roomHash(join.room)
    // LIFE10. Also, a store of release 0.1 has no home.
    if (isAtHome(home, room) || (hasOtherMembers && !isElsewhere(home, room))) return 'room'
    if (join.bootstrap === false && !hasData) return 'nothing'
  }
  if (stay === undefined)
    return settled === 'own' && !hasData && (view.isReplaced || home.standing === 'asked') ? 'vacant' : settled
  if (stay.bootstrap === true) return settled
  if (stay.bootstrap === 'auto') return !hasData && (view.isReplaced || hasHome) ? 'vacant' : settled
  return stay.onConflict === 'discard-local' && !hasOtherMembers ? 'vacant' : settled
}
