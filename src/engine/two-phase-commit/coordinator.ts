/**
 * Two-phase commit. Each space of the database is a Raft group with a log of its own. A transaction
 * that writes in several must commit in all of them or in none, whichever peers crash.
 *
 * The *coordinator* is the peer on which the transaction was called. It stores nothing. The *home*
 * is the space on which it was called, and the other spaces are the *participants*. Each
 * participant first prepares: it validates its part, stores it in its log and locks its keys, so
 * that it can no longer fail to commit. Then one entry in the home's log commits the home's own
 * part and records the decision (`raft-group/state-machine/decision-records.ts`). That entry is the
 * commit point. A transfer from home A to participant B, in which each request is a write through
 * Raft:
 *
 *   state        coordinator                  home A                 participant B
 *   preparing    prepare ──────────────────────────────────────────► stores "+10", locks the key
 *   deciding     decide ────────────────────► applies "-10",
 *                answers the caller ◄──────── records the commit
 *   committing   commitParticipant ────────────────────────────────► applies "+10", unlocks
 *   over         forget ────────────────────► deletes the record
 *
 * Two more states handle failures:
 *
 *   aborting     a prepare failed or timed out, or the home did not commit: the participants
 *                drop their parts (`abortParticipant`)
 *   inDoubt      the home did not answer `decide`, so it may have committed: `abort` asks it to
 *                abort unless it has, and its answer leads to `committing` or `aborting`
 *
 * In the textbook protocol, prepared participants block while the coordinator is down, because only
 * its log has the decision. Here the decision is replicated. If the coordinator dies, the leader of
 * a participant sends `abort` to the home (`resolver.ts`). Whichever of `decide` and `abort` is
 * first in the home's log wins, and the participant follows it. The home records an abort, too, so
 * that it refuses a late `decide` (SET1 and SET3 in `decision-records.ts`). The home's leader also
 * resends each commit until all participants have applied it. So a participant blocks only while it
 * cannot reach a majority of the home.
 *
 * This class is a pure state machine: each reply returns the commands to send next, and
 * `cluster/spaces/coordinator-driver.ts` sends them. See
 * docs/internals/transactions.md#two-phase-commit.
 *
 * COORD1  The home is asked to commit only when every participant has prepared.
 * COORD2  Once the home was asked to commit, only its answer decides. No participant is aborted
 *         before that answer.
 * COORD3  The caller gets one answer. It does not wait for the participants to learn the decision.
 * COORD4  The home may forget the commit only when every participant has applied it.
 */
import { assert } from '../../base/assert.ts'
import type { GroupId } from '../../base/ids.ts'

/**
 * A participant's vote. `refused`: the prepare had no effect, and never will have. `unanswered`: it
 * may have taken effect, or may still do so.
 */
export type PrepareReply = 'prepared' | 'refused' | 'unanswered'
/**
 * The home's reply to `decide`. `repeated`: an earlier transaction with the same idempotency key
 * was committed, so the caller is told of success and this attempt is aborted.
 */
export type DecideReply = 'committed' | 'repeated' | 'refused' | 'unanswered'
/** The home's reply to `abort`: the decision that its log has. */
export type AbortReply = 'aborted' | 'committed' | 'unanswered'
/** A participant's reply to `commitParticipant` or `abortParticipant`. */
export type ParticipantReply = 'applied' | 'unanswered'

export type CoordinatorCommand =
  /** Asks a participant to validate, store and lock its part. */
  | { readonly type: 'prepare'; readonly to: GroupId }
  /** Asks the home to commit its own part and to record the decision. */
  | { readonly type: 'decide' }
  /** Asks the home to abort, unless it has committed. */
  | { readonly type: 'abort' }
  /** Tells a participant the decision. */
  | { readonly type: 'commitParticipant' | 'abortParticipant'; readonly to: GroupId }
  /**
   * Answers the caller. The driver takes the details from the reply that led to this command.
   * `unknown`: the home may have committed the transaction.
   */
  | { readonly type: 'answer'; readonly result: 'committed' | 'refused' | 'unknown' }
  /** Tells the home that it can delete its decision record. */
  | { readonly type: 'forget' }

type State = 'preparing' | 'deciding' | 'committing' | 'inDoubt' | 'aborting' | 'over'
type Commands = readonly CoordinatorCommand[]

const nothing: Commands = []

export class Coordinator {
  private current: State = 'preparing'
  /**
   * The participants that have neither refused to prepare nor finished. `waiting`: a request to it
   * is in flight. `ready`: it has prepared, or may have, and has not been sent the decision.
   */
  private readonly participants = new Map<GroupId, 'waiting' | 'ready'>()
  /** False once a participant has not acknowledged the decision. The home then keeps its record. */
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
    // A late vote: another participant has already made the transaction abort.
    if (this.current === 'aborting') return reply === 'refused' ? this.ended() : this.tell([group], false)
    // The home was not asked to commit yet, so it is safe to abort without asking it.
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
    // The coordinator gives up. The resolvers of the participants keep asking the home.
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
   * Sends the decision to the participants that have prepared, or may have. Those whose prepare is
   * still in flight get it when they answer.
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

  /** Ends the protocol if no participant is left to hear from. */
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
