/**
 * The decision records of two-phase commit (`two-phase-commit/coordinator.ts`). A transaction
 * across spaces is decided in the log of one group, its *home*. Two requests can race there: the
 * coordinator's commit, and an abort (a rollback) from a participant that has waited too long. This
 * table remembers which came first, so that all later requests get the same answer.
 *
 * It is part of the replicated state, so every rule here depends on the log alone.
 *
 * SET1  The first `decideAtHome` of a transaction in the log decides it. A refused commit counts as
 *       a rollback: otherwise a second copy of it could commit what the participants have rolled
 *       back.
 * SET2  A commit is remembered until all participants have applied it (`forget`). While
 *       `commitsMax` are remembered, further ones are refused.
 * SET3  The newest `rollbacksMax` rollbacks are remembered. A commit whose transaction began no
 *       later than the newest forgotten rollback is refused, because that rollback may have been
 *       its own.
 *
 * An abort that arrives after its commit was forgotten is recorded as a rollback. That does no
 * harm: every participant has applied the commit, so none has anything left to roll back.
 */
import { type GroupId, type Timestamp, timestamp } from '../../../base/ids.ts'
import type { DecideAtHome } from './phase.ts'
import type { Outcome } from './sessions.ts'

export interface CommitRecord {
  /** Timestamp of the commit at the home. */
  readonly at: Timestamp
  /** The participants, which have to learn the decision. */
  readonly others: readonly GroupId[]
}

export interface DecisionRecordTable {
  /** In the order of the log. */
  readonly commits: readonly (readonly [id: string, CommitRecord])[]
  /** With their timestamps. The first one is forgotten next. */
  readonly rollbacks: readonly (readonly [id: string, at: Timestamp])[]
  /** Timestamp of the newest rollback that was forgotten; 0 if there is none. */
  readonly forgotten: Timestamp
}

/**
 * These limits are part of the state machine's definition: all replicas must have the same ones.
 */
export const commitsMax = 4096
export const rollbacksMax = 4096

export const noDecisionRecords: DecisionRecordTable = { commits: [], rollbacks: [], forgotten: timestamp(0) }

export class DecisionRecords {
  private readonly commits = new Map<string, CommitRecord>()
  private readonly rollbacks = new Map<string, Timestamp>()
  private forgotten = timestamp(0)

  /** The commits that some participant may not have applied yet. */
  get open(): ReadonlyMap<string, CommitRecord> {
    return this.commits
  }

  /**
   * Answers a request to commit or abort, and records the decision if it is the first. Returns
   * undefined for a commit that has to be validated first: the caller then calls `decide`.
   * @param earlier The outcome that is stored for the request's idempotency key, if any.
   */
  answer(phase: DecideAtHome, earlier: Outcome | undefined, at: Timestamp): Outcome | undefined {
    if (phase.commit !== undefined) this.forget(phase.commit.applied)
    const known = this.known(phase)
    // The idempotency key takes precedence over a recorded rollback. This very transaction may have
    // been committed and forgotten, and a participant's late abort then left a rollback record.
    const isRepeated = known?.type !== 'committed' && earlier?.type === 'committed'
    if (known !== undefined && !isRepeated) return known
    const refusal: Outcome | undefined = isRepeated ? { type: 'repeated', at: earlier.at } : this.refusal(phase)
    if (refusal === undefined && phase.commit !== undefined) return undefined
    if (known === undefined) this.decide(phase, refusal !== undefined, at)
    return refusal ?? { type: 'committed', at }
  }

  /**
   * The answer if the transaction was decided before; undefined if this request decides it. A
   * request that agrees with the record succeeds (`committed`, also for an abort). One that
   * contradicts it gets `decided`.
   */
  private known({ id, commit }: DecideAtHome): Outcome | undefined {
    const committed = this.commits.get(id)
    if (committed !== undefined) {
      return commit === undefined ? { type: 'decided', decision: 'committed' } : { type: 'committed', at: committed.at }
    }
    const at = this.rollbacks.get(id)
    if (at === undefined) return undefined
    return commit === undefined ? { type: 'committed', at } : { type: 'decided', decision: 'rolledBack' }
  }

  /** Why a commit is refused, whatever it reads and writes. */
  private refusal({ commit }: DecideAtHome): Outcome | undefined {
    if (commit === undefined) return undefined
    if (commit.startTimestamp <= this.forgotten && this.forgotten > 0) return { type: 'late' }
    return this.commits.size < commitsMax ? undefined : { type: 'full' }
  }

  /**
   * Records the first decision about a transaction.
   * @param isRefused The commit failed, so a rollback is recorded (SET1).
   */
  decide({ id, commit }: DecideAtHome, isRefused: boolean, at: Timestamp): void {
    if (commit !== undefined && !isRefused) {
      this.commits.set(id, { at, others: commit.others })
      return
    }
    this.rollbacks.set(id, at)
    for (const [oldest, of] of this.rollbacks) {
      if (this.rollbacks.size <= rollbacksMax) break
      this.rollbacks.delete(oldest)
      this.forgotten = of
    }
  }

  /** All participants have applied these commits. */
  forget(ids: readonly string[]): void {
    for (const id of ids) this.commits.delete(id)
  }

  export(): DecisionRecordTable {
    return { commits: [...this.commits], rollbacks: [...this.rollbacks], forgotten: this.forgotten }
  }

  import({ commits, rollbacks, forgotten }: DecisionRecordTable): void {
    this.commits.clear()
    this.rollbacks.clear()
    for (const [id, commit] of commits) this.commits.set(id, commit)
    for (const [id, at] of rollbacks) this.rollbacks.set(id, at)
    this.forgotten = forgotten
  }
}
