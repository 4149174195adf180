/**
 * Computes how a witness votes, appends entries and installs a snapshot for one room. The room's
 * log is an immutable value, and its changes are pure functions, so the caller can store a change
 * before it takes effect. To vote and to append, it runs the ordinary Raft core as a follower,
 * created anew for each batch of messages.
 *
 * WIT1  The witness never leads: its Raft core gets no tick and no configuration. The caller makes
 *       the new log and its entries durable before it sends the replies.
 */

import { assert } from '../../base/assert.ts'
import { type Index, index, type PeerId, type Term, term } from '../../base/ids.ts'
import { partitionPoint } from '../../base/search.ts'
import { fromOthers } from '../../engine/raft/messages.ts'
import { Raft } from '../../engine/raft/raft.ts'
import { electionOf } from '../../engine/raft/random-terms.ts'
import type { Entry, LogPoint, Message, RaftLimits, RestoredLog } from '../../engine/raft/types.ts'

export interface Log {
  /** Random. The witness has it as its id in the configuration. */
  readonly id: PeerId
  readonly term: Term
  readonly vote: PeerId | undefined
  /** The last entry in the snapshot. */
  readonly base: LogPoint
  readonly lastIndex: Index
  readonly termRuns: RestoredLog['termRuns']
}

export interface Stepped {
  readonly log: Log
  /** The entries to store. They replace the stored ones from the index of the first one on. */
  readonly entries: readonly Entry[]
  readonly replies: readonly Message[]
}

/**
 * With no `electionTicks` the core never withholds a vote to protect a live leader. `leadership.ts`
 * protects it instead.
 */
const limits: RaftLimits = {
  electionTicks: 0,
  heartbeatTicks: 0,
  idleTicks: 0,
  messageBytesMax: 0,
  largeEntryBytes: 0,
  inflightBytesMax: 0,
  inflightMessagesMax: 1,
  uncommittedBytesMax: 0,
  cacheBytesMax: 0,
  applyBytesMax: 0,
}
const configuration = { voters: [], outgoing: [], learners: [], learnersNext: [] }

export function stepLog(log: Log, messages: readonly Message[]): Stepped {
  const hardState = { term: log.term, vote: log.vote, commit: index(0) }
  const restored = { ...log, hardState, base: { ...log.base, configuration }, configurations: [] }
  const raft = new Raft({ id: log.id, limits, random: () => 0, restored }, fromOthers)
  for (const message of messages) {
    const taken = forCore(message, raft.status().term)
    if (taken !== undefined) raft.step(taken)
  }
  const { entries, messages: early, messagesAfterAppend, hardState: changed } = raft.ready()
  const { role, term: now, vote, lastIndex, commit } = raft.status()
  assert(role === 'follower' && commit === log.base.index, 'a witness neither campaigns nor applies')
  const replies = [...messagesAfterAppend, ...early]
  if (changed === undefined && entries.length === 0) return { log, entries, replies }
  let { termRuns } = entries[0] === undefined ? log : truncated(log, entries[0].index)
  const added = entries.filter((entry, at) => entry.term !== (entries[at - 1] ?? termRuns.at(-1))?.term)
  if (added.length > 0) termRuns = [...termRuns, ...added.map(entry => ({ from: entry.index, term: entry.term }))]
  return { log: { ...log, term: now, vote, lastIndex, termRuns }, entries, replies }
}

/** The witness applies nothing, so it needs no commit index. All entries are opaque commands. */
function forCore(message: Message, now: Term): Message | undefined {
  switch (message.type) {
    case 'append':
      return message.entries.every(({ kind }) => kind === 'command') ? { ...message, commit: index(0) } : undefined
    case 'heartbeat':
      return { ...message, commit: index(0) }
    case 'vote':
      // Two candidates of one election have different random terms. Only the first may get a vote.
      return message.term > now && electionOf(message.term) <= electionOf(now) ? undefined : message
    case 'preVote':
    case 'snapshot':
      return message
    default:
      return undefined
  }
}

export function termAt({ base, termRuns }: Log, at: number): Term {
  return (termRuns[partitionPoint(termRuns, ({ from }) => from <= at) - 1] ?? base).term
}

export const hasEntry = (log: Log, point: LogPoint): boolean =>
  point.index >= log.base.index && point.index <= log.lastIndex && termAt(log, point.index) === point.term

/** Without the entries at or after `first`. */
export function truncated(log: Log, first: Index): Log {
  assert(first > log.base.index, 'a snapshot is never truncated')
  if (first > log.lastIndex) return log
  return { ...log, lastIndex: index(first - 1), termRuns: log.termRuns.filter(({ from }) => from < first) }
}

/** The log after a complete snapshot. A snapshot with another log id starts a new log. */
export function behindSnapshot(former: Log | undefined, id: PeerId, base: LogPoint): Log {
  const log = former?.id === id ? former : undefined
  assert(log === undefined || base.index > log.base.index, 'snapshots only advance')
  const now = term(Math.max(base.term, log?.term ?? 0))
  const empty = {
    id,
    term: now,
    vote: now === log?.term ? log.vote : undefined,
    base,
    lastIndex: base.index,
    termRuns: [],
  }
  if (log === undefined || !hasEntry(log, base) || base.index === log.lastIndex) return empty
  const from = index(base.index + 1)
  return { ...log, base, termRuns: [{ from, term: termAt(log, from) }, ...log.termRuns.filter(run => run.from > from)] }
}
