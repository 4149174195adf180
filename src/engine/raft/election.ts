/**
 * Leader election, and why a network partition cannot cause a split brain.
 *
 * The problem: a follower cannot tell a dead leader from one that it cannot reach. It must replace
 * the leader in both cases, so two peers may believe that they lead. Only one may commit.
 *
 * The idea (paper, 5.2 and 5.4.1): a follower that hears no leader for a random timeout starts a
 * new term, and asks for votes. Each voter has one vote a term, and refuses a candidate whose log
 * is behind its own. Elections and commits both need a majority, which at most one side of a
 * partition has. Here leader A is cut off from B and C in term 1:
 *
 *   A alone                             B and C
 *   appends x, but cannot commit it     B times out, and wins term 2 with the vote of C
 *   hears no majority, and steps down   B commits y
 *   asks for pre-votes in vain
 *   -------------------- the partition heals --------------------
 *   follows B, whose entries replace x. No client was told that x had committed.
 *
 * A *pre-vote* (thesis, 9.6) asks whether an election could be won, and changes no term. Without
 * it, A would raise its term at each timeout, and depose B on its return.
 *
 *   follower --timeout--> preCandidate --a majority would vote--> candidate --it did--> leader
 *   follower --timeoutNow (the leader transfers leadership)--> candidate
 *   preCandidate, candidate --refused, or hears a leader or a later term--> follower
 *
 * A voter that has heard a leader ignores vote requests for `electionTicks` (thesis, 4.2.3). This
 * is its *promise* to the leader, on which lease reads rely.
 *
 * A vote request is sent only after the candidate's own term, vote and log are durable. Otherwise a
 * candidate that crashes could campaign in the same term again with a shorter log, and be elected
 * by the answers to its first request.
 *
 * A group without leases may use *fast elections* (`hasFastElections`). It takes a closed link as
 * the sign that the leader is gone, and waits for no timeout:
 *
 * HASTE1  A voter holds no promise at its start, and none to a leader whose link has closed.
 * HASTE2  A voter without a linked leader campaigns as soon as it is linked to a majority, unless
 *       an election is under way. If several do so together, all but one give way (WAIT3).
 * HASTE3  A voter without a leader campaigns itself when it refuses a pre-vote because the
 *       candidate's log is behind its own.
 */
import { type PeerId, type Term, term } from '../../base/ids.ts'
import { hasWitnessVote, isVoter, isWitnessed, votersOf, votesAlone } from './configuration.ts'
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
  if (isWitnessed(state.configurations.current)) callLeader(state)
  if (mayCampaign(state)) return campaign(state, 'preVote')
  becomeFollower(state, state.term, undefined)
  if (state.configurations.current.learners.includes(state.id)) callLeader(state)
}

/**
 * WAIT5: true once in each pre-vote, when half a timeout has passed without a majority. Never where
 * a witness votes, because its vote alone can replace the leader.
 */
const isPreVoteStuck = ({ role, electionElapsed, leaderlessTerms, limits, configurations }: State): boolean =>
  role === 'preCandidate' &&
  electionElapsed === Math.ceil(limits.electionTicks / 2) &&
  leaderlessTerms === 0 &&
  !hasWitnessVote(configurations.current)

/**
 * With fast elections, a voter that has no link to a leader drops its promise (HASTE1), and
 * campaigns if it is linked to a majority (HASTE2).
 */
export function shortenElectionTimeout(state: State): void {
  const { id, role, leader, isLinked, limits } = state
  if (limits.hasFastElections !== true || role === 'leader') return
  if (leader !== undefined && isLinked(leader)) return
  state.promiseElapsed = Math.max(state.promiseElapsed, limits.electionTicks)
  const { voters, outgoing } = state.configurations.current
  const there = new Map([...voters, ...outgoing].map(voter => [voter, voter === id || isLinked(voter)]))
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
    // WAIT3: of two pre-candidates, one gives way, so that they do not split the vote.
    const isAhead = message.lastTerm > log.lastTerm || message.lastIndex > log.last || message.from < state.id
    if (granted && isAhead && state.role === 'preCandidate') becomeFollower(state, state.term, undefined)
    // HASTE3: this peer has the better log, so it campaigns itself.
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
 * The promise to the leader also applies to a request of the current term. Another message of the
 * candidate may have arrived first, and have brought this peer into that term.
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
