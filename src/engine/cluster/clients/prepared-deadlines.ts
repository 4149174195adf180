/**
 * Expires the transactions that users have prepared and not decided in time, so that a dead caller
 * does not hold its locks for ever. The state machine has no clock. So the leader measures the time
 * on its own monotonic clock, and proposes the rollback as an ordinary decision. If the user's
 * commit races with it, the first one in the log wins.
 *
 * A new leader, and a sole peer after a restart, count from zero: a transaction may be held for
 * longer than it asked for, but never for less.
 *
 * If a transaction spans several spaces, only its home expires it. The leaders of the other spaces
 * poll the home, and drop their parts once it no longer holds the transaction (PREP6).
 */
import { HarmonyError } from '../../../base/errors.ts'
import type { GroupId, Term } from '../../../base/ids.ts'
import type { Clock } from '../../../platform.ts'
import type { Replica } from '../../raft-group/replica.ts'
import type { Decision, HeldParts, Whole } from '../../raft-group/state-machine/phase.ts'
import type { FoundHeld } from '../../raft-group/state-machine/prepared.ts'
import type { WriteRequest, WriteResult } from './write-request.ts'

const askTimeoutMs = 5000
const askEveryMs = 1000

export interface PreparedDeadlinesDeps {
  readonly clock: Clock
  replica(): Pick<Replica, 'status' | 'prepared'> | undefined
  write(request: WriteRequest, timeoutMs: number, done: (result: WriteResult) => void): void
  /** Writes in another space. */
  readonly writeIn: WriteIn
  /** Finds a transaction that a user holds, in another space. */
  readonly heldIn: HeldIn
}

export type HeldIn = (
  home: GroupId,
  id: string,
  timeoutMs: number,
  done: (found: FoundHeld | HarmonyError) => void,
) => void

export class PreparedDeadlines {
  private readonly deps: PreparedDeadlinesDeps
  private term: Term | undefined
  /** When this leader first saw each transaction. */
  private readonly sinceMs = new Map<string, number>()
  /** Transactions to skip for now: a request about them is in flight, or was a moment ago. */
  private readonly asked = new Set<string>()
  /** Parts whose home held the transaction when it was asked. */
  private readonly confirmed = new Set<string>()

  constructor(deps: PreparedDeadlinesDeps) {
    this.deps = deps
  }

  /** Called regularly. */
  tick(): void {
    const { clock } = this.deps
    const replica = this.deps.replica()
    if (replica === undefined || (replica.prepared.size === 0 && this.sinceMs.size === 0)) return
    const { role, term } = replica.status()
    if (role !== 'leader' || term !== this.term) this.sinceMs.clear()
    this.term = role === 'leader' ? term : undefined
    if (role !== 'leader') return
    const nowMs = clock.now()
    const there = new Set<string>()
    for (const { write } of replica.prepared.held) {
      const { id, holdMs, parts, partOf } = write.phase
      there.add(id)
      const sinceMs = this.sinceMs.get(id) ?? nowMs
      this.sinceMs.set(id, sinceMs)
      const isLate = nowMs - sinceMs >= holdMs
      if (this.asked.has(id)) continue
      if (partOf !== undefined) this.ask(id, partOf, isLate)
      else if (isLate) this.expire(id, parts)
    }
    for (const id of this.sinceMs.keys()) if (!there.has(id)) this.sinceMs.delete(id)
    for (const id of this.confirmed) if (!there.has(id)) this.confirmed.delete(id)
  }

  /**
   * Asks the home whether it still holds the transaction, and drops the part if not. The parts are
   * prepared before the home, so a transaction that the home has never been seen to hold gets until
   * `isLate` to arrive there.
   */
  private ask(id: string, { home, id: whole }: Whole, isLate: boolean): void {
    const { clock, heldIn } = this.deps
    this.asked.add(id)
    const next = (): void => void clock.after(askEveryMs, () => this.asked.delete(id))
    heldIn(home, whole, askTimeoutMs, found => {
      if (found instanceof HarmonyError) return next()
      const isHeld = typeof found === 'object' && found.write.phase.parts?.id === id
      if (isHeld) this.confirmed.add(id)
      else if (isLate || found === 'decided' || this.confirmed.has(id)) return this.expire(id, undefined)
      next()
    })
  }

  /** The result does not matter: if the transaction is still there, the next tick asks again. */
  private expire(id: string, parts: HeldParts | undefined): void {
    this.asked.add(id)
    this.deps.write(decisionOf(id, 'expired'), askTimeoutMs, result => {
      this.asked.delete(id)
      const isExpired = 'outcome' in result && result.outcome.type === 'committed'
      if (isExpired && parts !== undefined) dropParts(parts, this.deps.writeIn)
    })
  }
}

type WriteIn = (group: GroupId, request: WriteRequest, timeoutMs: number, done: (result: WriteResult) => void) => void

/**
 * Releases the locks in other spaces, once the home has rolled the transaction back. If these
 * writes are lost, the leaders there find out by polling the home.
 */
export function dropParts({ id, others }: Pick<HeldParts, 'id' | 'others'>, writeIn: WriteIn): void {
  for (const group of others) writeIn(group, decisionOf(id, 'rolledBack'), askTimeoutMs, () => {})
}

/** The decision as a client's write request. */
export const decisionOf = (id: string, decision: Decision): WriteRequest => ({
  ops: [],
  checks: [],
  ranges: [],
  idempotencyKey: undefined,
  phase: { type: 'decide', id, decision },
})
