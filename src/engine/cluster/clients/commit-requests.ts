/** The writes of a commit across spaces, and what their results mean for it. */

import { type GroupId, timestamp } from '../../../base/ids.ts'
import type { Addition } from '../../raft-group/additions/addition.ts'
import type { RangeCheck, WriteCheck, WriteOp } from '../../raft-group/state-machine/command.ts'
import type { HeldPart, Phase, SettledCommit } from '../../raft-group/state-machine/phase.ts'
import type { DecideReply, JoinReply, SettleReply, UndoReply } from '../../two-phase-commit/coordinator.ts'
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

export const joinOf = (id: string, home: GroupId, { checks, ranges, ops, additions, held }: Part): WriteRequest => ({
  additions,
  checks,
  ranges,
  ops,
  idempotencyKey: undefined,
  phase: { type: 'join', id, home, held },
})

export const settleOf = (
  id: string,
  { checks, ranges, ops, additions }: Part,
  commit: SettledCommit,
  idempotencyKey: string | undefined,
): WriteRequest => ({ checks, ranges, additions, ops, idempotencyKey, phase: { type: 'settle', id, commit } })

/** Keeps everything in the group as it is until the decision. */
export const freezeOf = (id: string, home: GroupId): WriteRequest => ({
  ...bare({ type: 'join', id, home, freezes: true }),
  ranges: [{ from: undefined, to: undefined, at: timestamp(0), count: 0 }],
})

/** Rolls back, unless the transaction is committed. */
export const undoOf = (id: string): WriteRequest => bare({ type: 'settle', id, commit: undefined })

export const decideOf = (id: string, commits: boolean): WriteRequest =>
  bare({ type: 'decide', id, decision: commits ? 'committed' : 'rolledBack', joined: true })

export const forgetOf = (ids: readonly string[]): WriteRequest => bare({ type: 'forget', ids })

/** A failed write that never left this peer is never executed. */
const isOpen = (result: WriteResult): boolean => 'error' in result && result.error.maybeCommitted

export function joinReply(result: WriteResult): JoinReply {
  if (isOpen(result)) return 'unanswered'
  return 'outcome' in result && result.outcome.type === 'committed' ? 'joined' : 'refused'
}

export function settleReply(result: WriteResult): SettleReply {
  if (isOpen(result)) return 'unanswered'
  if ('error' in result) return 'refused'
  const { type } = result.outcome
  return type === 'committed' || type === 'repeated' ? type : 'refused'
}

/**
 * `unknown`: the home was dropped. That happens only after all participants have applied its
 * commits, so this transaction was not committed.
 */
export function undoReply(result: WriteResult): UndoReply {
  if ('error' in result) return 'unanswered'
  const { type } = result.outcome
  if (type === 'committed' || type === 'unknown') return 'rolledBack'
  return type === 'decided' ? 'committed' : 'unanswered'
}

/** `unknown`: the group has taken the decision before, or the transaction never joined. */
export const decideReply = (result: WriteResult): DecideReply =>
  'outcome' in result && (result.outcome.type === 'committed' || result.outcome.type === 'unknown')
    ? 'applied'
    : 'unanswered'
