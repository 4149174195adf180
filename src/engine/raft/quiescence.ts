/**
 * Quiescence: an idle group stops its heartbeats, so that a peer can have many groups at little
 * cost. While a group is *awake*, it runs ordinary Raft. While it is *quiesced*, the leader sends
 * nothing, and the followers do not campaign.
 *
 *   awake --idle for `idleTicks`, every peer up to date--> quiesced --any activity--> awake
 *
 * The caller is the code that drives this core. It reports each link that opens or closes.
 *
 * QUIET1  A leader quiesces the group when every member, itself included, has the same log, all of
 *       it is committed and applied at the leader, and every member was heard recently. It then
 *       sends `rest` once, and no more heartbeats. CheckQuorum is suspended, too.
 * QUIET2  A follower quiesces on a `rest` if its log ends at the commit index in that message. It
 *       then waits without a limit, for as long as it is linked to its leader.
 * QUIET3  A proposal, a read, a vote request, or another message of the leader wakes a peer. So
 *       does the caller when a link changes or a client needs the group (`wakeGroup`). A follower
 *       that the caller wakes tells all members (`wake`), and they tell the leader. Then all
 *       timeouts run again, and a peer that does not hear from its leader within an election
 *       timeout campaigns.
 * QUIET4  A group quiesces without the members that are not linked, as long as a majority is, and
 *       names them (`restWithout`). Otherwise one dead member would keep all groups awake. A new
 *       link to an absent member must wake the group, because that member may have missed entries.
 * QUIET5  When the link to the leader closes, the caller wakes the group. So an idle group needs no
 *       ticks, and one ping of the link serves all groups. A new link gets `rest` again. A learner
 *       that has lost its leader cannot campaign, so it sends `wake` instead.
 *
 * Quiescence can only cost time. If a leader stops and no link breaks, the others notice when a
 * client needs the group. Safety does not depend on it: leases come from confirmed rounds, of which
 * there are none while quiesced, and the voting rules are unchanged.
 */
import type { PeerId } from '../../base/ids.ts'
import { isWitnessed, membersOf } from './configuration.ts'
import type { Progress } from './progress.ts'
import { resetElectionTimer, type State } from './state.ts'
import type { Message } from './types.ts'

/** One tick of a leader. True if the group is quiesced, and the tick has nothing else to do. */
export function tickQuiescence(state: State): boolean {
  if (state.quiesced) return true
  const { limits, peers } = state
  if (limits.idleTicks === 0 || !isIdle(state)) {
    state.idleElapsed = 0
    return false
  }
  if (++state.idleElapsed < limits.idleTicks) return false
  state.quiesced = true
  state.absent = peers.followers.map(({ id }) => id).filter(id => !state.isLinked(id))
  for (const { id } of peers.followers) sendRest(state, id)
  return true
}

function sendRest({ id, term, commit, absent, messages }: State, to: PeerId): void {
  const common = { from: id, to, term, commit }
  messages.push(absent.length === 0 ? { type: 'rest', ...common } : { type: 'restWithout', ...common, absent })
}

/**
 * QUIET5: repeats `rest` on a new link, because the member may have restarted, and know no leader.
 * For an absent member, the caller wakes the group instead.
 */
export function onNewLink(state: State, id: PeerId): void {
  if (!state.quiesced || state.role !== 'leader' || state.absent.includes(id)) return
  if (state.peers.followers.some(peer => peer.id === id)) sendRest(state, id)
}

/** QUIET5: a leader that has lost the links to its majority wakes, so that CheckQuorum runs. */
export function onLostLink(state: State): void {
  if (state.quiesced && state.role === 'leader' && !state.peers.areMajority(state.isLinked)) wake(state)
}

/**
 * Sends `wake` to each linked voter, so that the one that leads sends a heartbeat
 * (QUIET5, WAIT5). A witness never leads, so there it goes to the known leader.
 */
export function callLeader(state: State): void {
  const { current } = state.configurations
  for (const id of isWitnessed(current) ? [state.leader] : current.voters)
    if (id !== undefined && state.isLinked(id)) tell(state, id)
}

function isIdle(state: State): boolean {
  const { commit, applied, log, termStart, transferee, rounds, configurations, peers } = state
  if (commit < log.last || applied < commit || commit < termStart || transferee !== undefined) return false
  if (rounds.hasQuestions || configurations.current.outgoing.length > 0) return false
  if (!peers.followers.every(peer => isCaughtUp(peer, state) || !state.isLinked(peer.id))) return false
  return peers.areMajority(state.isLinked)
}

const isCaughtUp = (peer: Progress, { log, now, peers }: State): boolean =>
  peer.state === 'replicate' && peer.match === log.last && peers.isActive(peer, now)

/** Ends quiescence on this peer. */
export function wake(state: State): void {
  state.idleElapsed = 0
  if (!state.quiesced) return
  state.quiesced = false
  state.absent = []
  if (state.role !== 'leader') return resetElectionTimer(state)
  // The followers were not asked meanwhile, so none of them can be missing yet.
  for (const peer of state.peers.followers) peer.heardTick = state.now
  // Heartbeats go out with the next tick.
  state.heartbeatElapsed = state.limits.heartbeatTicks
}

/** Like `wake`, on behalf of the caller: the other members should check their leader as well. */
export function wakeGroup(state: State): void {
  if (!state.quiesced) return
  wake(state)
  if (state.role !== 'leader') for (const to of membersOf(state.configurations.current)) tell(state, to)
}

export function onWake(state: State, { from }: Message): void {
  if (!state.quiesced) return
  wake(state)
  if (state.role !== 'leader' && state.leader !== undefined && state.leader !== from) tell(state, state.leader)
}

function tell(state: State, to: Message['to']): void {
  if (to !== state.id) state.messages.push({ type: 'wake', from: state.id, to, term: state.term })
}

/** How many ticks a peer waits for its leader before it campaigns. */
export const patienceTicks = ({ quiesced, leader, isLinked, electionTimeout }: State): number =>
  quiesced && leader !== undefined && isLinked(leader) ? Number.POSITIVE_INFINITY : electionTimeout
