/** What the life machine sees of a peer, on every tick. */
import type { Store } from '../store/store.ts'
import type { Group } from './group.ts'
import type { Vitals } from './life/health.ts'
import { decodeHome } from './life/home.ts'
import type { View } from './life/view.ts'
import type { Links } from './links.ts'
import type { PeerHost } from './peer-host.ts'
import { membershipOf } from './peer-types.ts'
import type { MembershipController } from './voters/membership-controller.ts'

interface Seen
  extends Pick<
    View,
    'cluster' | 'failure' | 'health' | 'isRestored' | 'isForked' | 'hasStagedData' | 'dissolvedInto' | 'hasFoundingLock'
  > {
  readonly store: Store
  /** The Raft group of space 0. */
  readonly group: Group
  readonly links: Links
  readonly controller: MembershipController
  isHeldNearby(): boolean
}

export function peerVitals(host: PeerHost, group: Group, own: Pick<Vitals, 'isRestored' | 'isForked'>): Vitals {
  const { identity, superblock } = host.store
  const membership = () => membershipOf(identity.id, group.replica?.status())
  return {
    ...own,
    membership,
    hasData: () => group.hasData || (host.hasStagedData() && membership().isSoleVoter),
    hasLeader: () => group.leader !== undefined,
    hasLeftHome: () => decodeHome(superblock.home).standing === 'left',
    isElecting: () => group.isElecting,
    now: () => host.clientClock.now(),
  }
}

/** The getters are for what few phases need. */
export function peerView(seen: Seen): View {
  const { store, group, links, controller } = seen
  const { id } = store.identity
  const { replica } = group
  const status = replica?.status()
  const membership = membershipOf(id, status)
  const isEmpty = !membership.inConfiguration && !membership.hasOtherMembers && status?.term === 0
  return {
    id,
    cluster: seen.cluster,
    membership,
    home: decodeHome(store.superblock.home),
    failure: seen.failure,
    health: seen.health,
    isRestored: seen.isRestored,
    isForked: seen.isForked,
    hasData: group.hasData,
    hasStagedData: seen.hasStagedData,
    // Files that have replaced damaged ones wait for data which this peer once had.
    isBlank: isEmpty && !store.isReplacement,
    isDissolved: replica?.isDissolved === true,
    dissolvedInto: seen.dissolvedInto,
    received: replica?.received ?? 0,
    linked: links.adverts,
    isReachable: links.reachable(),
    hasFoundingLock: seen.hasFoundingLock,
    isLed: cluster => links.leaders.isLed(cluster),
    get hasRival() {
      return links.hasRival
    },
    get hasAllVoters() {
      return controller.isSettled(status)
    },
    get heard() {
      return links.heard()
    },
    get linking() {
      return links.linking()
    },
    get isHeldNearby() {
      return seen.isHeldNearby()
    },
  }
}
