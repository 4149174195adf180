/**
 * The autopilot: chooses which members of a cluster vote.
 *
 * Raft can change its configuration safely, but leaves it to an operator to say when. Here the
 * members are often browser tabs, which come and go by the minute. If every tab voted, closing half
 * of them would stop the database. If the voters were fixed, they would soon all be gone.
 *
 * So a peer is admitted as a *learner*, which receives the log but does not count for a majority.
 * The leader keeps a small, odd set of *voters* among the members that are alive, and moves votes
 * before the majority is at risk. The number is odd because four voters survive no more failures
 * than three. For example, with A as the leader:
 *
 *   event                      voters   learners
 *   A founds the room          A
 *   B joins                    A        B          two voters would each depend on the other
 *   C joins and catches up     A B C
 *   D joins                    A B C    D
 *   B is silent for 5 s        A C D    B          A and C are a majority, and commit the change
 *   B is silent for 60 s       A C D
 *   C closes in good order     A        C D        only two members can vote, so one does
 *
 * `planMembership` is a pure function from what the leader sees to the next configuration, or to
 * undefined if nothing should change. `membership-controller.ts` calls it on the leader's ticks,
 * and proposes the result to Raft. A bad choice here can cost availability, but no commit: Raft's
 * joint consensus protects those. See also "Voters" in `docs/internals/cluster.md`.
 *
 * In the rules, a *server* is a peer that has joined with `role: 'server'`, and a *cell* is a group
 * of hosts that replicate the rooms of their users.
 *
 *  PILOT1  One change at a time: none while another one is pending.
 *  PILOT2  The number of voters is odd, at most `votersMax`, and as large as the live members that
 *          can vote allow.
 *  PILOT3  A learner is promoted only if it is linked, active and caught up. It fills a vacancy
 *          at once, because that makes writes safer. It replaces a voter only after it was steady
 *          for `steadyAfterMs`, so that a peer that comes and goes moves no vote.
 *  PILOT4  A voter that was silent for `deadAfterMs` gives its vote to a learner that can take it.
 *          Without such a learner it keeps the vote: it may come back, and fewer voters would not
 *          be safer.
 *  PILOT5  Never without a live majority: no change whose old or new voters have none right now.
 *  PILOT6  A member that leaves in good order goes at once. It is replaced first, if possible.
 *  PILOT7  A learner that was silent for `removeAfterMs` is removed.
 *  PILOT8  If more members can vote than voters are needed, this order decides: the leader; members
 *          that asked to vote or were promoted; one member of each failure domain (PILOT10); Node
 *          peers before tabs; members that have a vote. An unlinked member counts as a Node peer.
 *  PILOT9  While a server can vote, only servers vote, because all other peers may vanish at any
 *          moment. An unlinked voter that this leader never met may be a server and keeps its vote.
 *          A server that closes keeps its vote unless another server takes it. One that leaves for
 *          good passes it to another server, or else to the other members. A room can choose
 *          otherwise (`everyone`).
 *  PILOT10 Peers that fail together, such as the tabs of a browser, are one failure domain. With
 *          three domains or more, none holds the majority of the votes.
 *  PILOT11 A room of a cell has three voters (`keepsVoterCount`). If only two members can vote, and
 *          no third is on its way, both vote beside a vacant voter. That is a voter which never
 *          speaks, so each commit is on two disks, and the third member takes the vote by PILOT4.
 *  PILOT12 Two voters are only a step of a hand-over, and neither can work without the other. So if
 *          the other voter departs or is gone, the leader becomes the only voter again, in spite of
 *          PILOT1 and PILOT5. No commit is lost, because each majority of two includes the leader.
 *  PILOT13 A member that has asked to be a learner gets no vote. If it has the only one, as the
 *          creator of a room does, it keeps that until another member can take it.
 */
import type { PeerId } from '../../../base/ids.ts'
import type { RequestedRole } from '../../mesh/types.ts'
import type { Configuration, ConfigurationChange } from '../../raft/types.ts'
import { isVacant, vacantVoters } from './vacant.ts'
import { oddSize, spread, withinDomains } from './voting.ts'

export interface MemberView {
  readonly id: PeerId
  readonly kind: 'tab' | 'node' | 'unknown'
  /** Undefined: the leader has never met it. */
  readonly server: boolean | undefined
  /** Members with the same one fail together. Undefined: it fails alone. */
  readonly domain: string | undefined
  /** Time since the leader last heard from it; 0 for the leader itself. */
  readonly silentMs: number
  /**
   * How long the member has been linked and active without a break, as far as this leader knows.
   */
  readonly steadyMs: number
  /** It answers the leader, and its log reaches the end of the leader's log, or nearly. */
  readonly caughtUp: boolean
  readonly requestedRole: RequestedRole
  /** `demote`: it closes and will come back. `remove`: it leaves for good. */
  readonly departing: 'no' | 'demote' | 'remove'
}

export interface ClusterView {
  readonly leader: PeerId
  readonly configuration: Configuration
  readonly changePending: boolean
  /** Every member may vote, not only servers: the rule that the room is to have. */
  readonly everyone: boolean
  /** Another peer is about to ask for admission. */
  readonly isAwaiting?: boolean
  /**
   * The number of declared servers. Once the room has this many votes, it keeps them (SERVERS3).
   */
  readonly votersMin?: number
  /**
   * The members of the configuration, the leader included, and the peers that ask for admission.
   */
  readonly members: readonly MemberView[]
}

export interface AutopilotPolicy {
  readonly votersMax: number
  readonly aliveWithinMs: number
  readonly deadAfterMs: number
  /** How long a learner must be steady before it replaces a voter. */
  readonly steadyAfterMs: number
  readonly removeAfterMs: number
  /**
   * For the rooms of a cell, which keep three voters (PILOT11). A peer that closes keeps its vote.
   */
  readonly keepsVoterCount?: boolean
}

/** How long two members wait for a third one that is on its way. */
const thirdMsMax = 2000

export const defaultPolicy: AutopilotPolicy = {
  votersMax: 5,
  aliveWithinMs: 1500,
  deadAfterMs: 5000,
  steadyAfterMs: 2000,
  removeAfterMs: 60_000,
}

export function planMembership(
  view: ClusterView,
  policy: AutopilotPolicy = defaultPolicy,
): ConfigurationChange | undefined {
  if (view.changePending || view.configuration.outgoing.length > 0) return undefined
  const { configuration, leader, everyone, votersMin = 0 } = view
  const byId = new Map(view.members.map(member => [member.id, member]))
  const isVoter = (id: PeerId): boolean => configuration.voters.includes(id)
  const silent = (id: PeerId): number => byId.get(id)?.silentMs ?? Number.POSITIVE_INFINITY
  const alive = (id: PeerId): boolean => silent(id) <= policy.aliveWithinMs

  const stays = view.members.filter(({ id, departing }) => departing !== 'remove' && !(votersMin > 0 && isVacant(id)))
  const canVote = (member: MemberView): boolean =>
    member.departing === 'no' &&
    member.requestedRole !== 'learner' &&
    alive(member.id) &&
    (member.caughtUp || isVoter(member.id))
  // A leader that has asked to be a learner keeps its vote until another can take it (PILOT13).
  const wantsVote = ({ id, requestedRole }: MemberView): boolean =>
    requestedRole !== 'learner' || (id === leader && !stays.some(canVote))

  // While a server can vote, other members are not eligible (PILOT9).
  const serves = (member: MemberView): boolean =>
    member.server === true &&
    member.requestedRole !== 'learner' &&
    (isVoter(member.id)
      ? member.silentMs < policy.deadAfterMs
      : canVote(member) && member.steadyMs >= policy.steadyAfterMs)
  const forServers = !everyone && stays.some(serves)
  const maySit = ({ id, server }: MemberView): boolean => server ?? isVoter(id)
  const eligible = stays.filter(member => !forServers || maySit(member))

  const presentVoters = eligible.filter(member => isVoter(member.id) && member.departing === 'no' && wantsVote(member))
  const sitting = presentVoters.filter(member => member.silentMs < policy.deadAfterMs)
  const silentSitters = presentVoters.filter(member => member.silentMs >= policy.deadAfterMs)
  const isVoterDeparting = view.members.some(({ id, departing }) => isVoter(id) && departing !== 'no')
  const candidates = eligible.filter(member => !isVoter(member.id) && canVote(member))

  // The leader keeps its vote (it cannot be silent to itself); the rest in a fixed order.
  const rank = (member: MemberView): number =>
    (member.id === leader ? 8 : 0) +
    (member.requestedRole === 'voter' ? 4 : 0) +
    (member.kind === 'tab' ? 0 : 2) +
    (isVoter(member.id) ? 1 : 0)
  // With declared servers, the room gets more votes than declared only if all those servers are
  // steady (SERVERS3). A machine that has just been replaced still looks alive.
  const votersMaxOf = (able: readonly MemberView[]): number => {
    if (votersMin === 0) return policy.votersMax
    if (able.length <= votersMin) return votersMin
    const areSteady = able.every(({ id, steadyMs }) => id === leader || steadyMs >= policy.steadyAfterMs)
    return areSteady ? policy.votersMax : Math.max(votersMin, configuration.voters.length)
  }
  // The best set of voters among the present ones and these learners.
  const voter = (newcomers: readonly MemberView[]): PeerId[] => {
    const ranked = [...sitting, ...newcomers].sort((a, b) => rank(b) - rank(a) || (a.id < b.id ? -1 : 1))
    const able = spread(ranked, member => rank(member) >= 4)
    if (policy.keepsVoterCount === true && able.length === 2 && presentVoters.length < 3) {
      const isLate = able.every(member => member.steadyMs >= thirdMsMax || member.id === leader)
      if (isLate || view.isAwaiting !== true) return [...able.map(member => member.id), vacantVoters[0]].sort()
    }
    // Silent voters keep the number from shrinking (PILOT4).
    const size = withinDomains(able, oddSize(Math.max(able.length, presentVoters.length), votersMaxOf(able)))
    // Vacant voters keep the declared number of votes (SERVERS3). A room that never had that many
    // gets none, because it would have no majority.
    if (size < votersMin && configuration.voters.length >= votersMin) {
      const padded = [...[...able, ...silentSitters].map(({ id }) => id), ...vacantVoters].slice(0, votersMin)
      return padded.length === votersMin && majorityAlive(padded, alive) ? padded.sort() : [...configuration.voters]
    }
    const best = [...able, ...silentSitters].map(({ id }) => id)
    // A departing voter cannot wait (PILOT6). If the best set has no live majority, prefer members
    // that are alive.
    const isStuck = isVoterDeparting && !majorityAlive(best.slice(0, size), alive)
    return (isStuck ? [...best.filter(alive), ...best.filter(id => !alive(id))] : best).slice(0, size).sort()
  }
  // Any candidate may fill a vacancy, but only a steady one may replace a voter (PILOT3).
  const filled = voter(candidates)
  const voters = presentVoters.every(member => filled.includes(member.id))
    ? filled
    : voter(candidates.filter(member => member.steadyMs >= policy.steadyAfterMs))

  const learners = stays
    .map(member => member.id)
    .filter(
      id => !voters.includes(id) && (isVoter(id) || !isMember(configuration, id) || silent(id) < policy.removeAfterMs),
    )
    .sort()

  if (voters.length === 0) return undefined
  const isSameRule = everyone === (configuration.everyone === true)
  if (isSameRule && same(voters, configuration.voters) && same(learners, configuration.learners)) return undefined
  // PILOT5: both sets must agree on the change, and the new one must be able to commit after it.
  if (!majorityAlive(voters, alive) || !majorityAlive(configuration.voters, alive)) return undefined
  return isSameRule ? { voters, learners } : { voters, learners, everyone }
}

/** Makes the leader the only voter again if the other one of two departs or is gone (PILOT12). */
export function planSoleVote(view: ClusterView, policy: AutopilotPolicy): ConfigurationChange | undefined {
  const { leader, members } = view
  const { voters, outgoing, learners } = view.configuration
  if (voters.length !== 2 || outgoing.length > 0 || !voters.includes(leader)) return undefined
  const other = members.find(({ id }) => id !== leader && voters.includes(id))
  if (other === undefined || (other.departing === 'no' && other.silentMs <= policy.aliveWithinMs)) return undefined
  return { voters: [leader], learners: [...learners, other.id].sort() }
}

const isMember = (configuration: Configuration, id: PeerId): boolean =>
  configuration.voters.includes(id) || configuration.learners.includes(id)

const same = (a: readonly PeerId[], b: readonly PeerId[]): boolean =>
  a.length === b.length && a.every((id, at) => id === b[at])

const majorityAlive = (voters: readonly PeerId[], alive: (id: PeerId) => boolean): boolean =>
  voters.filter(alive).length * 2 > voters.length
