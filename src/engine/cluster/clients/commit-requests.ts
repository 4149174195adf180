/**
 * The messages of two-phase commit (`two-phase-commit/coordinator.ts`). Each is an ordinary write
 * with a `phase`. This file builds those writes, and translates their results into the replies that
 * the coordinator and the resolver expect.
 *
 * The outcome `committed` means that the *write* took effect. For an abort request, it therefore
 * means that the transaction is aborted.
 */

import { type GroupId, timestamp } from '../../../base/ids.ts'
import type { Addition } from '../../raft-group/additions/addition.ts'
import type { RangeCheck, WriteCheck, WriteOp } from '../../raft-group/state-machine/command.ts'
import type { HeldPart, HomeCommit, Phase } from '../../raft-group/state-machine/phase.ts'
import type { AbortReply, DecideReply, ParticipantReply, PrepareReply } from '../../two-phase-commit/coordinator.ts'
import type { WriteRequest, WriteResult } from './write-request.ts'

/** What a transaction reads and writes in one space. */
export interface Part {
  readonly group: GroupId
  readonly checks: readonly WriteCheck[]
  readonly ranges: readonly RangeCheck[]
  readonly ops: readonly WriteOp[]
  readonly additions?: readonly Addition[] | undefined
  /**
   * Set if a user has prepared the part earlier. The group has its reads and writes already, so the
   * lists above are empty.
   */
  readonly held?: HeldPart | undefined
}

/** A write that has nothing but its phase. */
const bare = (phase: Phase): WriteRequest => ({ checks: [], ranges: [], ops: [], idempotencyKey: undefined, phase })

/** Asks a participant to validate, store and lock its part. */
export const prepareOf = (id: string, home: GroupId, { checks, ranges, ops, additions, held }: Part): WriteRequest => ({
  additions,
  checks,
  ranges,
  ops,
  idempotencyKey: undefined,
  phase: { type: 'prepareParticipant', id, home, held },
})

/** Asks the home to commit its own part and to record the decision. */
export const decideOf = (
  id: string,
  { checks, ranges, ops, additions }: Part,
  commit: HomeCommit,
  idempotencyKey: string | undefined,
): WriteRequest => ({ checks, ranges, additions, ops, idempotencyKey, phase: { type: 'decideAtHome', id, commit } })

/** A prepare that takes a shared lock on all keys, which blocks changes until the decision. */
export const freezeOf = (id: string, home: GroupId): WriteRequest => ({
  ...bare({ type: 'prepareParticipant', id, home, freezes: true }),
  ranges: [{ from: undefined, to: undefined, at: timestamp(0), count: 0 }],
})

/** Asks the home to abort, unless it has committed. */
export const abortOf = (id: string): WriteRequest => bare({ type: 'decideAtHome', id, commit: undefined })

/** Tells a participant the decision. */
export const commitOrAbortOf = (id: string, commits: boolean): WriteRequest =>
  bare({ type: 'decide', id, decision: commits ? 'committed' : 'rolledBack', isParticipant: true })

/** Tells the home to delete the decision records of these commits. */
export const forgetOf = (ids: readonly string[]): WriteRequest => bare({ type: 'forget', ids })

/** Whether the write failed without an answer, so that it may still take effect. */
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
 * The outcome `unknown` means that the home's space was dropped. That happens only after all
 * participants have applied its commits, so a transaction that is still undecided was not
 * committed.
 */
export function abortReply(result: WriteResult): AbortReply {
  if ('error' in result) return 'unanswered'
  const { type } = result.outcome
  if (type === 'committed' || type === 'unknown') return 'aborted'
  return type === 'decided' ? 'committed' : 'unanswered'
}

/**
 * The outcome `unknown` counts as applied: the participant has applied the decision before, or
 * never prepared.
 */
export const participantReply = (result: WriteResult): ParticipantReply =>
  'outcome' in result && (result.outcome.type === 'committed' || result.outcome.type === 'unknown')
    ? 'applied'
    : 'unanswered'
