/** The writes of a commit across spaces, and what their results mean for it. */

import { type GroupId, timestamp } from '../../../base/ids.ts'
import type { Addition } from '../../raft-group/additions/addition.ts'
import type { RangeCheck, WriteCheck, WriteOp } from '../../raft-group/state-machine/command.ts'
import type { HeldPart, HomeCommit, Phase } from '../../raft-group/state-machine/phase.ts'
import type { AbortReply, DecideReply, ParticipantReply, PrepareReply } from '../../two-phase-commit/coordinator.ts'
import type { WriteRequest, WriteResult } from './writes.ts'

/** What a transaction reads and writes in one space. */
export interface Part {
  readonly group: GroupId
  readonly checks: readonly WriteCheck[]
  readonly ranges: readonly RangeCheck[]
  readonly ops: readonly WriteOp[]
  readonly additions?: readonly Addition[] | undefined
  /** It was prepared before, and has nothing else. */
  readonly held?: HeldPart | undefined
}

const bare = (phase: Phase): WriteRequest => ({ checks: [], ranges: [], ops: [], idempotencyKey: undefined, phase })

export const prepareOf = (id: string, home: GroupId, { checks, ranges, ops, additions, held }: Part): WriteRequest => ({
  additions,
  checks,
  ranges,
  ops,
  idempotencyKey: undefined,
  phase: { type: 'prepareParticipant', id, home, held },
})

export const decideOf = (
  id: string,
  { checks, ranges, ops, additions }: Part,
  commit: HomeCommit,
  idempotencyKey: string | undefined,
): WriteRequest => ({ checks, ranges, additions, ops, idempotencyKey, phase: { type: 'decideAtHome', id, commit } })

/** Keeps everything in the group as it is until the decision. */
export const freezeOf = (id: string, home: GroupId): WriteRequest => ({
  ...bare({ type: 'prepareParticipant', id, home, freezes: true }),
  ranges: [{ from: undefined, to: undefined, at: timestamp(0), count: 0 }],
})

/** Rolls back, unless the transaction is committed. */
export const abortOf = (id: string): WriteRequest => bare({ type: 'decideAtHome', id, commit: undefined })

export const commitOrAbortOf = (id: string, commits: boolean): WriteRequest =>
  bare({ type: 'decide', id, decision: commits ? 'committed' : 'rolledBack', isParticipant: true })

export const forgetOf = (ids: readonly string[]): WriteRequest => bare({ type: 'forget', ids })

/** A failed write that never left this peer is never executed. */
const isOpen = (result: WriteResult): boolean => 'error' in result && result.error.maybeCommitted

export function prepareReply(result: WriteResult): PrepareReply {
  if (isOpen(result)) return 'unanswered'
  return 'outcome' in result && result.outcome.type === 'committed' ? 'prepared' : 'refused'
}

export function decideReply(result: WriteResult): DecideReply {
  if (isOpen(result)) return 'unanswered'
  if ('error' in result) return 'refused'
  const { type } = result.outcome
  return type === 'committed' || type === 'repeated' ? type : 'refused'
}

/**
 * `unknown`: the home was dropped. That happens only after all participants have applied its
 * commits, so this transaction was not committed.
 */
export function abortReply(result: WriteResult): AbortReply {
  if ('error' in result) return 'unanswered'
  const { type } = result.outcome
  if (type === 'committed' || type === 'unknown') return 'aborted'
  return type === 'decided' ? 'committed' : 'unanswered'
}

/** `unknown`: the group has taken the decision before, or the transaction never prepared. */
export const participantReply = (result: WriteResult): ParticipantReply =>
  'outcome' in result && (result.outcome.type === 'committed' || result.outcome.type === 'unknown')
    ? 'applied'
    : 'unanswered'
