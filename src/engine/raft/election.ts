/**
 * Elections. PreVote (thesis, 9.6) first asks whether an election could be won, so that a peer that
 * was cut off does not return with a higher term and depose a working leader. The election itself
 * follows the paper, 5.2 and 5.4.1.
 *
 *   follower --timeout--> preCandidate --a majority would--> candidate --a majority did--> leader
 *   follower --timeoutNow (the leader transfers leadership)--> candidate
 *
 * A vote request is sent only after the candidate's own term, vote and log are durable. Otherwise a
 * candidate that crashes could campaign in the same term again with a shorter log, and be elected
 * by the answers to its first request.
 *
 * The promise to a leader protects its lease. A group without leases may be hasty
 * (`hasFastElections`), and then waits for no timeout where its links tell more:
 *
 * HASTE1  A voter holds no promise at its start, and none to a leader whose link has ended.
 * HASTE2  A voter without a linked leader campaigns as soon as it is linked to a majority, unless
 *       an election is under way. Of those that do so together, one prevails (WAIT3).
 * HASTE3  A voter without a leader that refuses a pre-vote for its shorter log campaigns itself.
 */
import { type PeerId, type Term, term } from '../../base/ids.ts'
import { hasWitnessVote, isVoter, votersOf, votesAlone } from './configuration.ts'
import { becomeLeader } from './leader.ts'
import { callLeader, patienceTicks } from './quiescence.ts'
import { tallyJoint } from './quorum.ts'
import { termAfter } from './random-terms.ts'
import { becomeFollower, keepsVoteBack, resetElectionTimer, type State, setLeader } from './state.ts'
import { hearLeaderBytes } from './timeouts.ts'
import type { Message } from './types.ts'

type VoteRequest = Extract<Message, { type: 'preVote' | 'vote' }>
type VoteReply = Extract<Message, { type: 'preVoteReply' | 'voteReply' }>

/**
 * Only voters campaign, or any peer where a witness votes. A peer that its newest configuration
 * removes may do so until that configuration is committed, because it may be the only one whose log
 * is long enough to finish the change. It does not count itself then (thesis, 4.2.2). No campaign
 * goes past the last term that a number can represent.
 */
const mayCampaign = (state: State): boolean =>
  state.role !== 'leader' &&
  (state.configurations.mayVote(state.id) || hasWitnessVote(state.configurations.current)) &&
  state.term < Number.MAX_SAFE_INTEGER

/** This peer is a majority by itself. */
export const isSoleVoter = (state: State): boolean => votesAlone(state.configurations.current, state.id)

/** One tick of any peer except the leader. */
export function tickElection(state: State): void {
  state.promiseElapsed++
  // A candidate sends its requests when its own vote is durable, so a slow disk does not use up the
  // election's time.
  if (state.role === 'candidate' && !state.ballotDurable) return
  state.electionElapsed++
  hearLeaderBytes(state)
  if (isPreVoteStuck(state)) callLeader(state)
  // A sole voter has no other peer to wait for, unless it follows a leader that is on its way out
  // of the configuration.
  const alone = state.role === 'follower' && state.leader === undefined && isSoleVoter(state)
  if (!alone && state.electionElapsed < patienceTicks(state)) return
  if (mayCampaign(state)) return campaign(state, 'preVote')
  becomeFollower(state, state.term, undefined)
  if (state.configurations.current.learners.includes(state.id)) callLeader(state)
}

/** WAIT5: true on one tick of each pre-vote. A witness can replace any leader by itself. */
const isPreVoteStuck = ({ role, electionElapsed, leaderlessTerms, limits, configurations }: State): boolean =>
  role === 'preCandidate' &&
  electionElapsed === Math.ceil(limits.electionTicks / 2) &&
  leaderlessTerms === 0 &&
  !hasWitnessVote(configurations.current)

/** HASTE1, HASTE2: a link has opened or closed. */
export function shortenElectionTimeout(state: State): void {
  const { id, role, leader, linked, limits } = state
  if (limits.hasFastElections !== true || linked === undefined || role === 'leader') return
  if (leader !== undefined && linked.has(leader)) return
  state.promiseElapsed = Math.max(state.promiseElapsed, limits.electionTicks)
  const { voters, outgoing } = state.configurations.current
  const there = new Map([...voters, ...outgoing].map(voter => [voter, voter === id || linked.has(voter)]))
  if (state.leaderlessTerms === 0 && tallyJoint(voters, outgoing, there) === 'won') campaign(state, 'preVote')
}

export function campaign(state: State, how: 'preVote' | 'vote' | 'transfer'): void {
  if (!mayCampaign(state)) return
  setLeader(state, undefined)
  state.quiesced = false
  state.votes.clear()
  resetElectionTimer(state)
  if (how === 'preVote') {
    state.role = 'preCandidate'
    request(state, 'preVote', term(state.term + 1), false)
    recordVote(state, state.id, true)
  } else {
    state.role = 'candidate'
    state.term = termAfter(state.term, hasWitnessVote(state.configurations.current) ? state.random() : undefined)
    state.vote = state.id
    state.leaderlessTerms++
    state.ballotDurable = false
    request(state, 'vote', state.term, how === 'transfer')
  }
}

function request(state: State, type: 'preVote' | 'vote', inTerm: Term, transfer: boolean): void {
  const { id, log } = state
  const { last: lastIndex, lastTerm } = log
  const outbox = type === 'vote' ? state.messagesAfterAppend : state.messages
  for (const to of votersOf(state.configurations.current)) {
    if (to !== id) outbox.push({ type, from: id, to, term: inTerm, lastIndex, lastTerm, transfer })
  }
}

/** This peer's term and vote are durable, so its own vote counts from now on. */
export function ownVoteDurable(state: State, inTerm: Term, vote: PeerId | undefined): void {
  if (state.role !== 'candidate' || inTerm !== state.term || vote !== state.id || state.ballotDurable) return
  state.ballotDurable = true
  recordVote(state, state.id, true)
}

function recordVote(state: State, from: PeerId, granted: boolean): void {
  const { current } = state.configurations
  if (!isVoter(current, from) || state.votes.has(from)) return
  state.votes.set(from, granted)
  const result = tallyJoint(current.voters, current.outgoing, state.votes)
  if (result === 'lost') becomeFollower(state, state.term, undefined)
  else if (result === 'won' && state.role === 'preCandidate') campaign(state, 'vote')
  else if (result === 'won') becomeLeader(state)
}

/**
 * For a request of this term, or a pre-vote of a later one. Learners answer too: the candidate may
 * know that they were promoted when they do not.
 */
export function onVoteRequest(state: State, message: VoteRequest): void {
  const { log } = state
  const upToDate =
    message.lastTerm > log.lastTerm || (message.lastTerm === log.lastTerm && message.lastIndex >= log.last)
  if (message.type === 'preVote') {
    const free = message.term > state.term || mayVoteFor(state, message)
    const granted = free && upToDate
    replyPreVote(state, message.from, granted ? message.term : state.term, granted)
    // WAIT3
    const isAhead = message.lastTerm > log.lastTerm || message.lastIndex > log.last || message.from < state.id
    if (granted && isAhead && state.role === 'preCandidate') becomeFollower(state, state.term, undefined)
    // HASTE3
    if (!upToDate && state.leader === undefined) shortenElectionTimeout(state)
    return
  }
  const granted = mayVoteFor(state, message) && upToDate
  if (granted) {
    state.vote = message.from
    resetElectionTimer(state)
  }
  const { id, term: inTerm } = state
  state.messagesAfterAppend.push({ type: 'voteReply', from: id, to: message.from, term: inTerm, granted })
}

/**
 * A request of this term is held to the promise, too. Any message of a candidate brings its term to
 * this peer, and may arrive before the request.
 */
const mayVoteFor = (state: State, message: VoteRequest): boolean =>
  state.vote === message.from ||
  (state.vote === undefined && state.leader === undefined && !ignoresVoteRequest(state, message))

/** A pre-vote promises nothing, so it need not wait for the disk. */
export function replyPreVote(state: State, to: PeerId, inTerm: Term, granted: boolean): void {
  state.messages.push({ type: 'preVoteReply', from: state.id, to, term: inTerm, granted })
}

/**
 * A removed or restarted peer must not disturb a working leader, unless the leader itself asked it
 * to campaign.
 */
export const ignoresVoteRequest = (state: State, message: VoteRequest): boolean =>
  !message.transfer && keepsVoteBack(state)

/** For an answer of this term. A granted pre-vote has the term that this peer would campaign in. */
export function onVoteReply(state: State, message: VoteReply): void {
  const { role, term: inTerm } = state
  if (message.type === 'voteReply') {
    if (role === 'candidate' && message.term === inTerm) recordVote(state, message.from, message.granted)
  } else if (role === 'preCandidate' && message.term === (message.granted ? inTerm + 1 : inTerm)) {
    recordVote(state, message.from, message.granted)
  }
}

/** The leader transfers leadership to this peer: it campaigns at once, without a pre-vote. */
export function onTimeoutNow(state: State, from: PeerId): void {
  if (state.role === 'follower' && state.leader === from) campaign(state, 'transfer')
}
