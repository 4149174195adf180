/**
 * Translates a peer's view of its cluster to the public types: the cluster's status, its list of
 * members, and the events that report their changes.
 */

import type { ClusterStatus, DatabaseEvent, Member } from '../../../api/types.ts'
import type { PeerId } from '../../../base/ids.ts'
import { leaderOf, membershipOf, type PeerStatus, type PeerSummary } from '../../../engine/cluster/peer-types.ts'
import { vacantVoters } from '../../../engine/cluster/voters/vacant.ts'
import { electionOf } from '../../../engine/raft/random-terms.ts'
import type { Configuration } from '../../../engine/raft/types.ts'
import type { Platform } from '../../../platform.ts'
import type { Holding } from '../../ports/holding.ts'

function roleOf({ id, raft }: PeerSummary): ClusterStatus['role'] {
  if (raft.role === 'leader') return 'leader'
  const { learners, voters } = raft.configuration
  if (learners.includes(id) || !voters.includes(id)) return 'learner'
  return raft.role === 'follower' ? 'follower' : 'candidate'
}

/** How far a peer has got with joining its room, the database that it shares with other devices. */
interface Seeking {
  /**
   * Whose data the store has. `nothing`: the room's data have not arrived yet. `former`: the peer
   * has only a copy of the data that it had before the join.
   */
  readonly holding: Holding
  /** The peer is still a cluster of its own, and looks for its room. */
  readonly isStranger: boolean
  /** Requests wait, because the peer may yet give up its own log for the room's. */
  readonly holdsRequests: boolean
  /** The room has a leader, and requests wait only until its data have arrived. */
  readonly isDownloading: boolean
}

/**
 * Adjusts Raft's view for the application. Raft may have a leader before the device has the room's
 * data, and that may be the device itself. The lifecycle needs to know that, but to an operator
 * `ok` means that another server can be stopped. Conversely, a device that refuses calls during its
 * first download lacks no quorum, and its user is not offline.
 */
export function asShown<S extends PeerSummary>(summary: S, seeking: Seeking): S {
  const { holding, isStranger, holdsRequests, isDownloading } = seeking
  const { id, health, raft } = summary
  if (health === 'no-quorum' && isDownloading) return { ...summary, health: 'electing', waitingFor: undefined }
  const lacksRoom = holding === 'nothing' || (health === 'ok' && (holding === 'former' || isStranger))
  if (!lacksRoom) return summary
  const { inConfiguration, hasOtherMembers } = membershipOf(id, raft)
  const commitsAlone = inConfiguration && !hasOtherMembers && !holdsRequests
  return {
    ...summary,
    health: health !== 'ok' && health !== 'solo' ? health : commitsAlone ? 'solo' : 'electing',
    raft: holding === 'nothing' && raft.leader === id ? { ...raft, role: 'follower', leader: undefined } : raft,
  }
}

export function clusterStatus(status: PeerSummary): ClusterStatus {
  const { raft } = status
  return {
    health: status.health,
    self: status.id,
    clusterId: status.cluster,
    room: status.room,
    role: roleOf(status),
    voters: raft.configuration.everyone === true ? 'everyone' : 'servers',
    level: raft.level,
    ...(status.witness && { witness: status.witness }),
    ...(status.transfers && { transfers: status.transfers }),
    leader: leaderOf(raft),
    term: electionOf(raft.term),
    commitIndex: raft.commit,
    appliedIndex: raft.applied,
    lastIndex: raft.lastIndex,
    lag: Math.max(0, raft.commit - raft.applied),
    ...(status.waitingFor && { waitingFor: status.waitingFor }),
    ...(status.isSignallingDown && { signalingDown: true }),
    ...(status.isInConflict && { roomConflict: true }),
  }
}

/** Sorted by id. Omits the witness and the placeholders for missing voters: neither is a peer. */
function memberRoles(configuration: Configuration): Map<PeerId, Member['role']> {
  const voters = new Set<PeerId>([...configuration.voters, ...configuration.outgoing])
  const ids = new Set<PeerId>([...voters, ...configuration.learners, ...configuration.learnersNext])
  if (configuration.witness !== undefined) ids.delete(configuration.witness.id)
  for (const id of vacantVoters) ids.delete(id)
  const votes = (id: PeerId): boolean =>
    configuration.voters.includes(id) || (voters.has(id) && !configuration.learnersNext.includes(id))
  return new Map([...ids].sort().map(id => [id, votes(id) ? 'voter' : 'learner']))
}

export function members(status: PeerStatus, kind: Platform['kind']): Member[] {
  const { configuration } = status.raft
  const links = new Map(status.links.map(link => [link.id, link]))
  const progress = new Map(status.raft.progress.map(one => [one.id, one]))
  const leader = leaderOf(status.raft)
  return [...memberRoles(configuration)].map(([id, role]) => {
    const link = links.get(id)
    const self = id === status.id
    return {
      id,
      role,
      state: self ? 'self' : link === undefined ? 'unreachable' : link.state === 'linked' ? 'connected' : 'connecting',
      kind: self ? kind : (link?.kind ?? 'unknown'),
      server: status.servers.includes(id),
      essential: status.essential.includes(id),
      leader: id === leader,
      self,
      link: link?.medium,
      rttMs: link?.rttMs,
      matchIndex: self ? status.raft.lastIndex : progress.get(id)?.match,
    }
  })
}

/** The part of a status whose changes are events. */
export interface ObservedStatus {
  readonly role: ClusterStatus['role']
  readonly health: ClusterStatus['health']
  readonly configuration: Configuration
}

export const observedOf = (status: PeerSummary): ObservedStatus => ({
  role: roleOf(status),
  health: status.health,
  configuration: status.raft.configuration,
})

/** The events that lead from one status to the next. */
export function differences(before: ObservedStatus, after: ObservedStatus, term: number): DatabaseEvent[] {
  const events: DatabaseEvent[] = []
  if (before.role !== after.role) events.push({ type: 'role', role: after.role, term: electionOf(term) })
  if (before.health !== after.health) events.push({ type: 'health', health: after.health })
  if (before.configuration === after.configuration) return events
  const known = memberRoles(before.configuration)
  for (const [id, role] of memberRoles(after.configuration)) {
    const was = known.get(id)
    known.delete(id)
    if (was === undefined) events.push({ type: 'member', id, change: 'joined' })
    else if (was !== role) events.push({ type: 'member', id, change: role === 'voter' ? 'promoted' : 'demoted' })
  }
  for (const id of known.keys()) events.push({ type: 'member', id, change: 'left' })
  return events
}
