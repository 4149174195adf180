/**
 * Mutations of consensus, the log and membership: deliberate bugs that a simulation has to find.
 * Each edit replaces a text that occurs exactly once in its file. `mutations.test.ts` checks that,
 * so that the list stays up to date.
 */
import type { Mutation } from '../../support/mutated-bundle.ts'
import type { NamedTests } from '../../support/mutated-tests.ts'
import type { runs } from '../spaces/spaces-run.ts'

export interface NamedMutation extends Mutation {
  readonly name: string
  /**
   * The seed that finds it, which is tried first. Absent: 1. Another one may find it after a change
   * of the sources, and then takes longer: `DEEP=1` prints it.
   */
  readonly seed?: number
  /** The run of `network-run.ts` that finds it, if that is not the usual one. */
  readonly inModel?: 'runHandOvers' | 'runPairs'
}

interface TestedMutation extends NamedMutation {
  readonly foundBy: NamedTests
}

/** Found by the consensus core on a hostile network (`test/unit/raft/network-model.ts`). */
export const ofConsensus: readonly NamedMutation[] = [
  {
    name: 'votes for every candidate',
    file: 'src/engine/raft/election.ts',
    edits: [
      ['state.vote === message.from ||', 'true ||'],
      ['state.vote === undefined && state.leader === undefined', 'true'],
    ],
  },
  {
    name: 'votes for candidates whose log lacks entries',
    file: 'src/engine/raft/election.ts',
    edits: [
      ['const granted = free && upToDate', 'const granted = free'],
      ['mayVoteFor(state, message) && upToDate', 'mayVoteFor(state, message)'],
    ],
  },
  {
    name: 'a minority elects',
    file: 'src/engine/raft/quorum.ts',
    edits: [['Math.floor(half.length / 2) + 1', 'Math.floor(half.length / 2)']],
  },
  {
    name: 'a leader ignores a later term',
    seed: 2,
    file: 'src/engine/raft/state.ts',
    edits: [["  state.role = 'follower'\n", "  if (state.role !== 'leader') state.role = 'follower'\n"]],
  },
  {
    name: 'a refused append counts as acknowledged',
    file: 'src/engine/raft/follower.ts',
    edits: [['if (skipped === 0) refuse(state, message)', 'if (skipped === 0) acknowledge(state, message.prevIndex)']],
  },
  {
    name: 'a follower commits entries after those of the append',
    seed: 15,
    file: 'src/engine/raft/follower.ts',
    edits: [['Math.min(message.commit, lastNew)', 'Math.min(message.commit, log.last)']],
  },
  {
    name: 'logs are matched without comparing terms',
    seed: 2,
    file: 'src/engine/raft/log.ts',
    edits: [['at <= this.lastAt && this.runs.termOf(at) === term', 'at <= this.lastAt && term >= 0']],
  },
  {
    name: 'an append truncates the entries after its own',
    seed: 29,
    file: 'src/engine/raft/follower.ts',
    edits: [
      [
        'if (news === entries.length) return true',
        'if (news === entries.length) {\n    const end = (entries[news - 1]?.index ?? log.last) + 1\n    if (end <= log.last && end > state.commit) cut(state, index(end))\n    return true\n  }',
      ],
    ],
  },
  {
    name: 'a follower acknowledges its whole log',
    file: 'src/engine/raft/follower.ts',
    edits: [['  acknowledge(state, lastNew)\n', '  acknowledge(state, log.last)\n']],
  },
  {
    name: 'a vote is sent before it is durable',
    file: 'src/engine/raft/election.ts',
    edits: [["state.messagesAfterAppend.push({ type: 'voteReply'", "state.messages.push({ type: 'voteReply'"]],
  },
  {
    name: 'a restart forgets the vote',
    seed: 21,
    file: 'src/engine/raft/state.ts',
    edits: [['this.vote = restored.hardState.vote', 'this.vote = undefined']],
  },
  {
    name: 'an entry is committed as soon as any peer has it',
    file: 'src/engine/raft/quorum.ts',
    edits: [['return values[Math.floor(length / 2)]!', 'return values[0]!']],
  },
  {
    name: 'reads are answered before the leader knows what is committed',
    file: 'src/engine/raft/leader.ts',
    edits: [['state.rounds.canBegin && knowsCommit(state)', 'state.rounds.canBegin']],
  },
  {
    name: 'entries that the leader has not synced count',
    seed: 12,
    file: 'src/engine/raft/leader.ts',
    edits: [
      [
        '  state.sendsDue = true\n  return entry\n',
        '  state.sendsDue = true\n  state.peers.self.match = entry.index\n  return entry\n',
      ],
    ],
  },
  {
    name: 'a heartbeat has a commit index that its receiver may not have reached',
    file: 'src/engine/raft/leader.ts',
    edits: [
      [
        'const known = index(Math.min(match, commit))',
        'const known = index(Math.max(Math.min(match, commit), commit))',
      ],
    ],
  },
  {
    name: 'a completed write vouches for entries that were truncated meanwhile',
    seed: 12,
    file: 'src/engine/raft/follower.ts',
    edits: [['  state.log.truncate(from)\n  state.appends.truncated(from)\n', '  state.log.truncate(from)\n']],
  },
  {
    name: 'a candidate asks for votes before its own is durable',
    file: 'src/engine/raft/election.ts',
    edits: [["type === 'vote' ? state.messagesAfterAppend : state.messages", 'state.messages']],
  },
  {
    name: 'an election in a joint configuration needs only one half',
    seed: 275,
    file: 'src/engine/raft/quorum.ts',
    edits: [
      ["return first === 'won' && second === 'won' ? 'won' : 'pending'", "return first === 'won' ? 'won' : 'pending'"],
    ],
  },
  {
    name: 'a joint configuration commits with only one half',
    seed: 77,
    file: 'src/engine/raft/progress.ts',
    edits: [
      [
        'Math.min(majorityReached(this.voters.map(measure)), majorityReached(this.outgoing.map(measure)))',
        'majorityReached(this.voters.map(measure))',
      ],
    ],
  },
  {
    name: 'half of an even number is a majority',
    seed: 41,
    file: 'src/engine/raft/quorum.ts',
    edits: [['return values[Math.floor(length / 2)]!', 'return values[Math.floor((length - 1) / 2)]!']],
  },
  {
    name: 'entries of earlier terms are committed by counting',
    seed: 100,
    file: 'src/engine/raft/leader.ts',
    edits: [
      ['if (reached <= state.commit || reached < state.termStart) return', 'if (reached <= state.commit) return'],
    ],
  },
  {
    name: 'a read does not confirm leadership',
    seed: 107,
    file: 'src/engine/raft/progress.ts',
    edits: [['return this.reached(peer => peer.readRound)', 'return this.self.readRound']],
  },
  {
    name: 'a joint configuration is left before it is committed',
    seed: 190,
    file: 'src/engine/raft/leader.ts',
    edits: [
      [
        'if (!knowsCommit(state) || currentIndex > state.commit) return',
        'if (!knowsCommit(state) || currentIndex < 0) return',
      ],
    ],
  },
  {
    name: 'a follower acknowledges before it has synced',
    file: 'src/engine/raft/raft.ts',
    edits: [["state.messagesAfterAppend.push({ type: 'appendReply'", "state.messages.push({ type: 'appendReply'"]],
  },
  {
    name: 'a snapshot is installed in front of any log',
    seed: 285,
    file: 'src/engine/raft/follower.ts',
    edits: [['if (log.matches(base.index, base.term)) commitThrough', 'if (log.last >= base.index) commitThrough']],
  },
  {
    name: 'a leader that was not the only voter takes all votes over a pending change',
    seed: 22,
    inModel: 'runHandOvers',
    file: 'src/engine/raft/leader.ts',
    edits: [['votesAlone(lastCommitted, id) && isPair', 'isPair']],
  },
  {
    name: "a follower's read needs no round, even if it and the leader are a minority",
    seed: 18,
    inModel: 'runPairs',
    file: 'src/engine/raft/leader.ts',
    edits: [[' && state.peers.areMajority(id => id === from)', '']],
  },
  {
    name: "a follower's read is answered before the leader knows what is committed",
    seed: 19,
    inModel: 'runPairs',
    file: 'src/engine/raft/leader.ts',
    edits: [['from !== undefined && knowsCommit(state)', 'from !== undefined']],
  },
]

/** Found by whole clusters (`harmonydb simulate`). */
export const ofClusters: readonly NamedMutation[] = [
  {
    name: 'terms and votes are not written',
    seed: 10,
    file: 'src/engine/raft-group/replica.ts',
    edits: [['this.log.writeHardState(isOptional, ready.entries)\n', '']],
  },
  {
    name: 'every read is local',
    file: 'src/engine/cluster/clients/clients.ts',
    edits: [['return deps.replica()?.readable === true', 'return this.localReady']],
  },
  {
    name: 'a new leader issues timestamps before it knows the newest',
    file: 'src/engine/raft-group/oracle.ts',
    edits: [['return applied >= this.leadingSince.index', 'return applied >= 0']],
  },
  {
    name: "a lease outlasts the voters' promise",
    file: 'src/engine/raft-group/lease.ts',
    edits: [['this.clock.now() - newest.nowMs) < this.ms', 'this.clock.now() - newest.nowMs) < this.ms * 16']],
  },
  {
    name: 'a peer that gives up its data for another room keeps its id',
    seed: 5,
    file: 'src/engine/cluster/lifecycle/machine.ts',
    edits: [["visit.origin === 'alone' ? switchCluster(", 'true ? switchCluster(']],
  },
  {
    name: 'closing tabs may vote beside a server',
    seed: 7,
    file: 'src/engine/cluster/voters/autopilot.ts',
    edits: [['const forServers = !everyone && stays.some(serves)', 'const forServers = false']],
  },
]

/**
 * Neither finds these in 500 seeds (`search-mutations.mjs` tries again). So each has a test of its
 * own.
 */
export const elusive: readonly TestedMutation[] = [
  {
    name: 'configurations are not rolled back with their entries',
    foundBy: ['unit/raft/pitfalls', 'rolled back when its entry is truncated'],
    file: 'src/engine/raft/follower.ts',
    edits: [['  state.configurations.truncate(from)\n', '']],
  },
  {
    name: 'messages of earlier terms are accepted',
    foundBy: ['golden/raft/raft', 'checkquorum.txt'],
    file: 'src/engine/raft/messages.ts',
    edits: [['    answerStale(state, message)\n    return\n', '    answerStale(state, message)\n']],
  },
  {
    name: 'configurations change while a change is pending',
    foundBy: ['unit/raft/pitfalls', 'one change at a time'],
    file: 'src/engine/raft/leader.ts',
    edits: [["if (mustWait) return { ok: false, reason: 'pending' }", '']],
  },
  {
    name: 'a snapshot has no configuration',
    foundBy: ['unit/raft/pitfalls', 'from a snapshot'],
    file: 'src/engine/raft/follower.ts',
    edits: [['    state.configurations = new ConfigurationHistory(base, [])\n', '']],
  },
  {
    name: 'a repeated write is executed again',
    foundBy: ['unit/raft/raft-group/apply', 'a repeated serial'],
    file: 'src/engine/raft-group/state-machine/sessions.ts',
    edits: [
      [
        'return this.outcomes.get(serial) ?? (serial < this.floor ? stale : undefined)',
        'return serial < this.floor ? stale : undefined',
      ],
    ],
  },
]

/** The workloads `tabs` and `past` miss these, so they have tests of their own, too. */
export const missedByWorkloads: readonly TestedMutation[] = [
  {
    name: 'a local read does not wait for own writes',
    foundBy: ['simulation/tabs/shared-tabs', 'RPC10 answers no local read'],
    file: 'src/kv/rpc/tab-space.ts',
    edits: [['return this.caughtUpOn === connection', 'return true']],
  },
  {
    name: 'a run of past versions is deleted while a merge reads it',
    foundBy: ['unit/storage/history', 'gives up a merge'],
    file: 'src/engine/storage/mvcc/mvcc.ts',
    edits: [['if (this.merge?.inputs.includes(oldest) === true) this.cancelMerge()', '']],
  },
]

/** All mutations that simulations find. */
export const mutations: readonly NamedMutation[] = [...ofConsensus, ...ofClusters]

/** Found by a run of `spaces-run.ts`. */
export const ofSpaces: readonly (NamedMutation & { readonly run: keyof typeof runs })[] = [
  {
    name: 'a peer that leaves is told so when the database alone has changed',
    file: 'src/engine/cluster/room/room-side.ts',
    edits: [
      ['return isComplete && this.reconciler.haveFollowed(', 'return isComplete || this.reconciler.haveFollowed('],
      ["return ids.includes(this.peer.id) || (kind === 'demote' && changePending)", 'return false'],
    ],
    run: 'spaces keep their majority when peers leave one after the other',
  },
  {
    name: 'a quiesced space does not wake for the member that it missed',
    file: 'src/engine/raft-group/replica.ts',
    edits: [['if (isMissed || !isLed) this.wake()', 'if (isMissed && !isLed) this.wake()']],
    run: 'a quiesced space wakes for a member that returns',
  },
  {
    name: 'deadlocks across spaces are prevented in one lock table only',
    file: 'src/kv/database/transaction/own-locks.ts',
    edits: [
      ['const isAcross = this.spaces.length > 1', 'const isAcross = this.spaces.length > 1 && this.spaces[0] !== core'],
    ],
    run: 'transactions that lock in several spaces do not wait for each other for ever',
  },
  {
    name: 'reader threads answer while a transaction across spaces is undecided',
    file: 'src/kv/peer/local-space.ts',
    edits: [
      ['calm === undefined ? undefined : await threads.getMany', 'await threads.getMany'],
      ['entries !== undefined && calm === this.clients.calm', 'entries !== undefined'],
    ],
    run: 'reader threads show what was committed across spaces',
  },
]
