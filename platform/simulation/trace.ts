/**
 * The lines of `harmonydb simulate --trace`: the events of a consensus run in one total order, `n`
 * from 1. Users rely on this format to validate runs with their own tools.
 * `test/simulation/simulator/trace-validator.ts` is an example of such a tool.
 *
 * Peers are named p0, p1… if the trace knows them, and by id otherwise. Times are virtual. Messages
 * have lines of their own. Other changes of a peer are reported at the end of its event-loop turn:
 * one line for each part of its state that changed, in the order of `stateEvents`, all with the
 * same state.
 *
 * Each line has `n`, `ms` and `event`. `TraceEvent` lists the events with their fields. In `sent`
 * and `received`, the state is that in the middle of a turn, which may not be on disk yet. The
 * votes and acknowledgements in a message are on disk. A message has `type`, `from`, `to`, `term`,
 * and:
 *
 *   preVote, vote              `lastIndex`, `lastTerm` of the candidate; `transfer`: the leader
 *                              asked for it
 *   preVoteReply, voteReply    `granted`
 *   append                     `prevIndex`, `prevTerm`, `commit`, `entries`
 *   appendReply                `ok`; `match`: the logs agree up to here; `rejected`, `hintIndex`,
 *                              `hintTerm`: where the leader may try next
 *   heartbeat, heartbeatReply  `context`: a round of reads, or 0; `commit`
 *   readIndex, readIndexReply  `context`: the number of the request; `index` (0: ask again)
 *   timeoutNow                 the receiver is to start an election at once
 *   snapshot                   the receiver needs one: the leader's log starts after `index`
 *   rest                       the cluster is idle, and heartbeats stop
 *   restWithout                the same, while the members in `absent` are away
 *   wake                       the cluster has work again
 *
 * The events `invoke`, `ok`, `fail` and `info` are the lines of `--history`, in the same order.
 */
import type { Outcome } from './checkers/recorder.ts'
/** A Raft message, with entries but without their data. */
export interface TracedMessage {
  readonly type: string
  readonly from: string
  readonly to: string
  readonly term: number
  readonly granted?: boolean
  readonly transfer?: boolean
  readonly lastIndex?: number
  readonly lastTerm?: number
  readonly prevIndex?: number
  readonly prevTerm?: number
  readonly entries?: readonly TracedEntry[]
  readonly commit?: number
  readonly ok?: boolean
  readonly match?: number
  readonly rejected?: number
  readonly hintIndex?: number
  readonly hintTerm?: number
  readonly context?: number
  readonly index?: number
}

export interface TracedEntry {
  readonly index: number
  readonly term: number
  readonly kind: 'noop' | 'command' | 'configuration'
  readonly bytes: number
}

/** State of a peer after the event. */
export interface TracedState {
  readonly peer: string
  /** A peer has a cluster of its own until it joins. */
  readonly cluster: string
  readonly term: number
  readonly role: 'follower' | 'preCandidate' | 'candidate' | 'leader'
  /** Its vote in this term; null if it has not voted. */
  readonly vote: string | null
  /** Null if it knows no leader. */
  readonly leader: string | null
  readonly commit: number
  readonly applied: number
  /** Index of the last entry in its log; `lastTerm` is its term. */
  readonly last: number
  readonly lastTerm: number
  readonly voters: readonly string[]
  /**
   * If this is not empty, the configuration is joint: elections and commits need a majority of
   * these peers as well.
   */
  readonly outgoing: readonly string[]
  readonly learners: readonly string[]
  /** Voters in `outgoing` that become learners when the joint configuration is left. */
  readonly learnersNext: readonly string[]
  /**
   * Hash of everything applied: equal for equal `cluster` and `applied`. Null while entries are
   * being applied.
   */
  readonly fingerprint: number | null
}

/** `append` and `truncate`: the end of the log moved forward or back. */
export const stateEvents = ['term', 'role', 'vote', 'commit', 'apply', 'append', 'truncate', 'configuration'] as const
export type StateEvent = (typeof stateEvents)[number]

/** Fields of a fault in a plan, besides its kind. */
export interface TracedFault {
  readonly atMs?: number
  readonly forMs?: number
  readonly peer?: number | 'leader'
  readonly peers?: readonly number[]
  readonly amount?: number
}

export interface TracedCall {
  readonly op?: string
  readonly key?: string
  readonly value?: string
  readonly expected?: string
  readonly applied?: boolean
  readonly error?: string
}

export type TraceEvent =
  | ({ readonly event: StateEvent } & TracedState)
  | ({ readonly event: 'sent' | 'received'; readonly message: TracedMessage } & TracedState)
  /** Its process starts an incarnation under this id. */
  | { readonly event: 'start'; readonly peer: string; readonly id: string }
  | { readonly event: 'crash'; readonly peer: string }
  /** The peer received a snapshot, whose last included entry is `index`. */
  | { readonly event: 'snapshot'; readonly peer: string; readonly index: number }
  /**
   * `struck` is the peer that was hit, if the plan names one peer. `fault: 'heal'` ends all
   * remaining faults.
   */
  | ({ readonly event: 'fault'; readonly fault: string; readonly struck?: string } & TracedFault)
  /**
   * The fault reported in line `of` is over: links are healed, a frozen peer thaws… A crash ends
   * with the peer's `start`.
   */
  | { readonly event: 'mended'; readonly fault: string; readonly of: number; readonly struck?: string }
  /**
   * An operation of a client of `peer`, as in a history for `checkHistory`. Before the
   * call there are `op` and its fields; after it, the answer or the code of an error.
   */
  | ({ readonly event: 'invoke' | Outcome; readonly peer: string; readonly client: string } & TracedCall)
  /**
   * An invariant or a guarantee is violated. `at` is the time of the violation in ms. The clients'
   * history is checked at the end of the run, so `at` may be in the past.
   */
  | { readonly event: 'violation'; readonly what: string; readonly at: number; readonly peer?: string }

/**
 * One line, as JSON. `ms` is the time since the world began, with a resolution of a microsecond.
 */
export type TraceLine = { readonly n: number; readonly ms: number } & TraceEvent

export const isState = (line: TraceLine): line is TraceLine & { readonly event: StateEvent } & TracedState =>
  (stateEvents as readonly string[]).includes(line.event)
