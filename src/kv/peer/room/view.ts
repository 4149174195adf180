/**
 * What the state machine that changes rooms (`machine.ts`) sees of its peer. Each part is a getter,
 * because the machine steps after each commit, and mostly reads few of them.
 */
import type { Lifecycle } from '../../../engine/cluster/lifecycle/driver.ts'
import { decodeHome, roomHashOf } from '../../../engine/cluster/lifecycle/home.ts'
import { membershipOf } from '../../../engine/cluster/peer-types.ts'
import { isSuccessor } from '../../../engine/recovery/lineage.ts'
import type { Platform } from '../../../platform.ts'
import { newRoom } from '../../encoding/new-room.ts'
import { endOfHistory } from '../move/history-end.ts'
import type { Copy, View } from './machine.ts'
import type { RoomSessions } from './room-session.ts'

interface Seen {
  readonly lifecycle: Lifecycle
  readonly platform: Pick<Platform, 'random'>
  copy(): Omit<Copy, 'isInherited'> | undefined
}

export const viewOf = ({ lifecycle, platform: { random }, copy }: Seen, sessions: RoomSessions): View => ({
  get cluster() {
    return lifecycle.peer.cluster
  },
  get home() {
    return decodeHome(lifecycle.store.superblock.home)
  },
  get session() {
    return sessions.current?.join
  },
  get last() {
    return sessions.last?.join
  },
  get isSearching() {
    return sessions.isSearching
  },
  get isMember() {
    return lifecycle.current.phase.type === 'member'
  },
  get isDeparting() {
    return lifecycle.current.phase.type === 'departing'
  },
  get hasLeft() {
    const { desired, phase } = lifecycle.current
    return desired.type === 'left' && phase.type === 'outside' && desired.room === (this.last && roomHashOf(this.last))
  },
  get isOver() {
    return lifecycle.current.desired.type === 'closed' || lifecycle.current.phase.type === 'stopped'
  },
  get isDropping() {
    return lifecycle.current.phase.type === 'replacing'
  },
  get isReplaced() {
    return lifecycle.store.generation > 1
  },
  get isForked() {
    return lifecycle.peer.isForked
  },
  get isRepairing() {
    return lifecycle.peer.isForked || lifecycle.current.callers.some(({ type }) => type === 'resolve')
  },
  get isSealed() {
    return lifecycle.peer.room!.revocation.isSealed
  },
  get isTurnedAway() {
    return lifecycle.peer.room!.witness.server?.isSealed === true
  },
  get isAbandoned() {
    return lifecycle.peer.room!.revocation.isAbandoned
  },
  get holdsRequests() {
    return lifecycle.peer.holdsRequests
  },
  get hasData() {
    return lifecycle.peer.hasData
  },
  get isAdmitted() {
    return lifecycle.peer.room!.isAdmitted
  },
  get hasOtherMembers() {
    return membershipOf(lifecycle.peer.id, lifecycle.peer.progress().raft).hasOtherMembers
  },
  get voters() {
    return lifecycle.peer.progress().raft.configuration.everyone ? 'everyone' : undefined
  },
  get witness() {
    const status = lifecycle.peer.room!.witness.report?.status
    return status === undefined || status === 'ok' || status === 'lost' ? status : 'other'
  },
  get copy() {
    const staged = copy()
    if (staged === undefined) return undefined
    const { cluster, replica } = lifecycle.peer
    const isListed = replica?.witness?.predecessors.some(one => one === staged.origin) === true
    return { ...staged, isInherited: isListed || isSuccessor(cluster, staged.origin as typeof cluster) }
  },
  get end() {
    return endOfHistory(lifecycle, false)
  },
  newRoom: signaling => ({ ...newRoom(random), signaling }),
})
