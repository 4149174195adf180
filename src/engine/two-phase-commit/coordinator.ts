/**
 * Drives the commit of one transaction across spaces, as a pure state machine: each event returns
 * the commands that follow from it. It runs on the peer where the transaction was called. If that
 * peer dies, the leaders of the groups finish the transaction (`resolver.ts`).
 *
 *   preparing   each participant validates and locks its part
 *   deciding    the home decides, and commits its own part in the same entry
 *   committing     the transaction is committed, and the participants learn it
 *   asking      the home did not answer in time: it rolls back, or reports the commit
 *   aborting     the transaction is rolled back, and the participants learn it
 *
 * COORD1  The home is asked to commit only when every participant has prepared.
 * COORD2  Once the home was asked to commit, only its answer decides. Nothing is rolled back
 *       before.
 * COORD3  The caller gets one answer. It does not wait for the participants to learn the decision.
 * COORD4  The home may forget the commit only when every participant has applied it.
 */
import { assert } from '../../base/assert.ts'
import type { GroupId } from '../../base/ids.ts'

/**
 * `refused` has no effect and never will have. `unanswered` may have taken effect, or may still do
 * so.
 */
export type PrepareReply = 'prepared' | 'refused' | 'unanswered'
/**
 * `repeated`: an earlier transaction with the same idempotency key was committed, so this one has
 * no effect.
 */
export type DecideReply = 'committed' | 'repeated' | 'refused' | 'unanswered'
/** The home's reply to a request to roll back. */
export type AbortReply = 'aborted' | 'committed' | 'unanswered'
export type ParticipantReply = 'applied' | 'unanswered'

export type CoordinatorCommand =
  | { readonly type: 'prepare'; readonly to: GroupId }
  /** Asks the home to commit. */
  | { readonly type: 'decide' }
  /** Asks the home to roll back, unless it has committed. */
  | { readonly type: 'abort' }
  | { readonly type: 'commitParticipant' | 'abortParticipant'; readonly to: GroupId }
  /**
   * For the caller. The event that led to it says more. `unknown`: the home may have committed the
   * transaction.
   */
  | { readonly type: 'answer'; readonly result: 'committed' | 'refused' | 'unknown' }
  /** The home can forget the commit. */
  | { readonly type: 'forget' }

type State = 'preparing' | 'deciding' | 'committing' | 'inDoubt' | 'aborting' | 'over'
type Commands = readonly CoordinatorCommand[]

const nothing: Commands = []

export class Coordinator {
  private current: State = 'preparing'
  /** Without those that have refused. `waiting`: the answer to `prepare` or `decide` is missing. */
  private readonly participants = new Map<GroupId, 'waiting' | 'ready'>()
  private isAppliedEverywhere = true

  /** @param others All spaces of the transaction except its home; at least one. */
  constructor(others: readonly GroupId[]) {
    assert(others.length > 0, 'a transaction within its home needs no coordinator')
    for (const group of others) this.participants.set(group, 'waiting')
  }

  get state(): State {
    return this.current
  }

  start(): Commands {
    return [...this.participants.keys()].map(to => ({ type: 'prepare', to }))
  }

  prepareAnswered(group: GroupId, reply: PrepareReply): Commands {
    if (reply === 'refused') this.participants.delete(group)
    else this.participants.set(group, 'ready')
    if (this.current === 'aborting') return reply === 'refused' ? this.ended() : this.tell([group], false)
    if (reply !== 'prepared') return this.refuse()
    if (this.isAnyWaiting) return nothing
    this.current = 'deciding'
    return [{ type: 'decide' }]
  }

  decideAnswered(reply: DecideReply): Commands {
    assert(this.current === 'deciding', `an answer of the home while ${this.current}`)
    switch (reply) {
      case 'committed':
        return [{ type: 'answer', result: 'committed' }, ...this.conclude(true)]
      case 'repeated':
        return [{ type: 'answer', result: 'committed' }, ...this.conclude(false)]
      case 'refused':
        return this.refuse()
      case 'unanswered':
        this.current = 'inDoubt'
        return [{ type: 'answer', result: 'unknown' }, { type: 'abort' }]
    }
  }

  abortAnswered(reply: AbortReply): Commands {
    assert(this.current === 'inDoubt', `an answer about a rollback while ${this.current}`)
    if (reply !== 'unanswered') return this.conclude(reply === 'committed')
    // The leaders of the participants will ask again.
    this.current = 'over'
    return nothing
  }

  participantAnswered(group: GroupId, reply: ParticipantReply): Commands {
    this.participants.delete(group)
    if (reply === 'unanswered') this.isAppliedEverywhere = false
    return this.ended()
  }

  private refuse(): Commands {
    return [{ type: 'answer', result: 'refused' }, ...this.conclude(false)]
  }

  /**
   * Tells the participants that have prepared, or may have. The others are told when they answer.
   */
  private conclude(commits: boolean): Commands {
    this.current = commits ? 'committing' : 'aborting'
    const ready = [...this.participants].flatMap(([group, state]) => (state === 'ready' ? group : []))
    return ready.length === 0 ? this.ended() : this.tell(ready, commits)
  }

  private tell(groups: readonly GroupId[], commits: boolean): Commands {
    for (const group of groups) this.participants.set(group, 'waiting')
    return groups.map(to => ({ type: commits ? 'commitParticipant' : 'abortParticipant', to }))
  }

  private ended(): Commands {
    if (this.participants.size > 0) return nothing
    const wasCommitted = this.current === 'committing'
    this.current = 'over'
    return wasCommitted && this.isAppliedEverywhere ? [{ type: 'forget' }] : nothing
  }

  private get isAnyWaiting(): boolean {
    return [...this.participants.values()].includes('waiting')
  }
}
