/**
 * Decides the outcome of a write with regard to two-phase commit. A write with a *phase*
 * (`phase.ts`) prepares, commits or aborts a transaction, and so updates the prepared transactions
 * and the decision records. A plain write is only checked against the locks of prepared
 * transactions. The caller (`apply.ts`) makes the changes to the rows.
 */
import type { Timestamp } from '../../../base/ids.ts'
import type { CommandHeader, Write } from './command.ts'
import type { DecisionRecords } from './decision-records.ts'
import { isStored } from './phase.ts'
import type { PreparedTransactions } from './prepared.ts'
import type { Outcome, Sessions } from './sessions.ts'

export class PhasedWrites {
  private readonly prepared: PreparedTransactions
  private readonly decisionRecords: DecisionRecords
  private readonly sessions: Sessions

  constructor(prepared: PreparedTransactions, decisionRecords: DecisionRecords, sessions: Sessions) {
    this.prepared = prepared
    this.decisionRecords = decisionRecords
    this.sessions = sessions
  }

  /** Executes a write that needs no validation; undefined for the others. */
  decided(write: Write, at: Timestamp, { wallMs }: CommandHeader): Outcome | undefined {
    const { phase } = write
    if (phase === undefined) return undefined
    if (phase.type === 'decide') return this.prepared.decide(phase, write.ops, at)
    if (phase.type === 'prepareParticipant' && phase.freezes) {
      const refusal = this.prepared.refusalToStore(write, phase)
      if (refusal === undefined) this.prepared.add(write, phase, wallMs)
      return refusal ?? { type: 'committed', at }
    }
    if (phase.type === 'prepareParticipant' && phase.held !== undefined)
      return this.prepared.prepareHeld(phase, phase.held, at)
    if (phase.type === 'decideAtHome') {
      const { idempotencyKey: key } = write
      const known = this.decisionRecords.answer(phase, key === undefined ? undefined : this.sessions.lookupKey(key), at)
      const held = phase.commit?.held
      if (known !== undefined || held === undefined) return known
      const refusal = this.prepared.commitHeld(held, write.ops, at)
      // An incomplete command decides nothing: the client sends it again.
      if (refusal?.type !== 'unready') this.decisionRecords.decide(phase, refusal !== undefined, at)
      return refusal ?? { type: 'committed', at }
    }
    if (phase.type !== 'forget') return undefined
    this.decisionRecords.forget(phase.ids)
    return { type: 'committed', at }
  }

  /**
   * Executes or stores a validated write, unless it is refused.
   * @param conflict What the validation has found.
   */
  admitted(write: Write, conflict: Outcome | undefined, at: Timestamp, { wallMs }: CommandHeader): Outcome {
    const { phase } = write
    const isFree = phase === undefined && this.prepared.size === 0
    const refusal = conflict ?? (isFree ? undefined : this.prepared.refusal(write))
    if (phase?.type === 'decideAtHome') this.decisionRecords.decide(phase, refusal !== undefined, at)
    else if (refusal === undefined && isStored(phase)) this.prepared.add(write, phase, wallMs)
    return refusal ?? { type: 'committed', at }
  }
}
