/**
 * What reaches Raft from other peers. A message is first judged by its term, and then passed to the
 * rule for its type. A group's only member receives none, so `Raft` runs without this file then.
 */
import { ignoresVoteRequest, onTimeoutNow, onVoteReply, onVoteRequest, replyPreVote } from './election.ts'
import { onAppend, onHeartbeat, onNeedsSnapshot, onReadIndexReply, onRest, onStaleLeader, restore } from './follower.ts'
import { askRead, onAppendReply, onHeartbeatReply, onMissed } from './leader.ts'
import { onWake, wake } from './quiescence.ts'
import type { FromOthers } from './raft.ts'
import { becomeFollower, refuseRead, type State } from './state.ts'
import type { Message } from './types.ts'
import { dropRefused, onPulled } from './witnessed.ts'

export const fromOthers: FromOthers = { step, restore, onPulled, dropRefused }

function step(state: State, message: Message): void {
  if (message.to !== state.id || message.from === state.id) return
  // A peer that asks for votes has lost its leader.
  if (message.type === 'preVote' || message.type === 'vote') wake(state)
  if (message.term > state.term) {
    if (!enterTerm(state, message)) return
  } else if (message.term < state.term) {
    answerStale(state, message)
    return
  }
  switch (message.type) {
    case 'preVote':
    case 'vote':
      return onVoteRequest(state, message)
    case 'preVoteReply':
    case 'voteReply':
      return onVoteReply(state, message)
    case 'append':
      return onAppend(state, message)
    case 'heartbeat':
      return onHeartbeat(state, message)
    case 'rest':
    case 'restWithout':
      return onRest(state, message)
    case 'wake':
      if (state.role === 'leader' && !state.quiesced) return onMissed(state, message.from)
      return onWake(state, message)
    case 'readIndexReply':
      return onReadIndexReply(state, message)
    case 'timeoutNow':
      return onTimeoutNow(state, message.from)
    case 'snapshot':
      return onNeedsSnapshot(state, message)
    case 'appendReply':
      if (state.role === 'leader') onAppendReply(state, message)
      return
    case 'heartbeatReply':
      if (state.role === 'leader') onHeartbeatReply(state, message)
      return
    case 'readIndex':
      if (state.role === 'leader') askRead(state, message)
      else refuseRead(state, message)
      return
  }
}

/**
 * Handles a message's later term, usually by entering it as a follower. Returns false if the
 * message must be ignored.
 */
function enterTerm(state: State, message: Message): boolean {
  switch (message.type) {
    case 'preVote':
      return !ignoresVoteRequest(state, message)
    case 'preVoteReply':
      // A granted pre-vote carries the term that this peer proposed, which no peer has entered
      // yet.
      if (!message.granted) becomeFollower(state, message.term, undefined)
      return true
    case 'vote':
      if (ignoresVoteRequest(state, message)) return false
      becomeFollower(state, message.term, undefined)
      return true
    case 'append':
    case 'heartbeat':
    case 'rest':
    case 'restWithout':
    case 'snapshot':
      becomeFollower(state, message.term, message.from)
      return true
    default:
      becomeFollower(state, message.term, undefined)
      return true
  }
}

/**
 * For a message of an earlier term. A sender that waits for an answer learns the current term
 * from it.
 */
function answerStale(state: State, message: Message): void {
  switch (message.type) {
    case 'append':
    case 'heartbeat':
    case 'rest':
    case 'restWithout':
    case 'snapshot':
      return onStaleLeader(state, message)
    case 'preVote':
      return replyPreVote(state, message.from, state.term, false)
    case 'readIndex':
      return refuseRead(state, message)
  }
}
