/** What the machine that changes rooms sees of its peer. Each part is found out when it is read. */
import { generateSecret } from '../../../base/secret.ts'
import type { Life } from '../../../engine/cluster/life/driver.ts'
import { decodeHome, roomHashOf } from '../../../engine/cluster/life/home.ts'
import { membershipOf } from '../../../engine/cluster/peer-types.ts'
import { isSuccessor } from '../../../engine/recovery/lineage.ts'
import { randomId } from '../../../engine/recovery/store.ts'
import type { Platform } from '../../../platform.ts'
import { endOfHistory } from '../move/history-end.ts'
import type { Copy, View } from './machine.ts'
import type { Stays } from './stay.ts'

/** 80 random bits. The name is no secret, and only has to differ from all others. */
const roomDigits = 20

interface Seen {
  readonly life: Life
  readonly platform: Pick<Platform, 'random'>
  copy(): Omit<Copy, 'isInherited'> | undefined
}

export const viewOf = ({ life, platform: { random }, copy }: Seen, stays: Stays): View => ({
  get cluster() {
    return life.peer.cluster
  },
  get home() {
    return decodeHome(life.store.superblock.home)
  },
  get stay() {
    return stays.current?.join
  },
  get last() {
    return stays.last?.join
  },
  get isSearching() {
    return stays.isSearching
  },
  get isMember() {
    return life.current.phase.type === 'member'
  },
  get hasLeft() {
    const { desired, phase } = life.current
    return desired.type === 'left' && phase.type === 'outside' && desired.room === (this.last && roomHashOf(this.last))
  },
  get isOver() {
    return life.current.desired.type === 'closed' || life.current.phase.type === 'stopped'
  },
  get isDropping() {
    return life.current.phase.type === 'replacing'
  },
  get isReplaced() {
    return life.store.generation > 1
  },
  get isForked() {
    return life.peer.isForked
  },
  get isRepairing() {
    return life.peer.isForked || life.current.callers.some(({ type }) => type === 'resolve')
  },
  get isSealed() {
    return life.peer.lockout.isSealed
  },
  get isTurnedAway() {
    return life.peer.witness.server?.isSealed === true
  },
  get isAbandoned() {
    return life.peer.lockout.isAbandoned
  },
  get holdsRequests() {
    return life.peer.holdsRequests
  },
  get hasData() {
    return life.peer.hasData
  },
  get isAdmitted() {
    return life.peer.isAdmitted
  },
  get hasOtherMembers() {
    return membershipOf(life.peer.id, life.peer.progress().raft).hasOtherMembers
  },
  get voters() {
    return life.peer.progress().raft.configuration.everyone ? 'everyone' : undefined
  },
  get witness() {
    const status = life.peer.witness.standing?.status
    return status === undefined || status === 'ok' || status === 'lost' ? status : 'other'
  },
  get copy() {
    const staged = copy()
    if (staged === undefined) return undefined
    const { cluster, replica } = life.peer
    const isListed = replica?.witness?.predecessors.some(one => one === staged.origin) === true
    return { ...staged, isInherited: isListed || isSuccessor(cluster, staged.origin as typeof cluster) }
  },
  get end() {
    return endOfHistory(life, false)
  },
  newRoom: signaling => ({ room: randomId(random).slice(0, roomDigits), secret: generateSecret(random), signaling }),
})
