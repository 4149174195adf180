/**
 * Linearizable reads without a log entry: ReadIndex (thesis, 6.4).
 *
 * The problem: a read must see every write that was confirmed before it began. A leader cannot
 * simply read its own state, because it may have been replaced without knowing it.
 *
 * The idea: the leader records its commit index, and sends a *round* of heartbeats. If a majority
 * answers in the leader's term, no later leader had been elected when the read began: it would have
 * needed the vote of one of them. So the recorded index covers every confirmed write, and the read
 * may run on any peer that has applied that much.
 *
 *   leader A, commit index 7                 B                  C
 *   reads r1 and r2 arrive
 *   round 4 begins, at index 7 --heartbeat(4)-->                (cut off)
 *   A and B are a majority     <---reply(4)-----
 *   r1 and r2 run once entry 7 is applied
 *
 * Had B voted in a later term, its answer would have deposed A, and both reads would be refused.
 *
 * A request for a read index is a *question*. A round serves all questions that arrived before it
 * began. Rounds are numbered 1, 2, … across terms, and an answer confirms its own round and earlier
 * ones, but never one that began after it. Questions wait until the leader has committed an entry
 * of its own term, because before that it does not know what its predecessors committed.
 *
 * A follower forwards its questions to the leader, each under a number of its own (`context`). It
 * repeats one that may have been lost, until it is answered or the leader changes. The answer to
 * any copy counts, because all of them left after the read began.
 *
 * A forwarded question carries its sender's term, so it proves as much as the answer to a
 * heartbeat. If the sender and the leader are a majority, as among three voters, the leader answers
 * without a round. That majority is counted like a round's: in each half of the newest
 * configuration, and only among voters. It confirms this question alone, and gives no lease,
 * because a peer that asks promises nothing. docs/internals/raft.md has the proof.
 * A witness never asks, so a round always runs where it votes. A follower that runs from an old
 * copy may have forgotten a term, which Raft does not cover, with or without a round.
 *
 * This file keeps the questions and rounds. `leader.ts` sends the heartbeats and counts answers.
 */
import type { Index, PeerId } from '../../base/ids.ts'

/**
 * Limit for unanswered questions, at a leader and at a follower each. Further ones are refused, and
 * have to be asked again.
 */
const questionsMax = 16_384
/** Rounds in progress. Questions that arrive meanwhile share the next one. */
const roundsMax = 8

export interface Question {
  /** Undefined if this peer asked. */
  readonly from: PeerId | undefined
  readonly context: number
}

export interface Answer extends Question {
  readonly index: Index
}

interface Round {
  readonly number: number
  readonly index: Index
  readonly questions: readonly Question[]
}

/** The leader's side. */
export class ReadRounds {
  private waiting: Question[] = []
  private rounds: Round[] = []
  private newest = 0
  private questions = 0

  /** False if too many are waiting. */
  ask(question: Question): boolean {
    if (this.questions >= questionsMax) return false
    this.questions++
    this.waiting.push(question)
    return true
  }

  get canBegin(): boolean {
    return this.waiting.length > 0 && this.hasRoom
  }

  /** One more round may begin. */
  get hasRoom(): boolean {
    return this.rounds.length < roundsMax
  }

  get hasQuestions(): boolean {
    return this.questions > 0
  }

  /**
   * The newest round in progress; 0 if there is none. Every heartbeat carries it, so a lost one is
   * made up for by the next.
   */
  get context(): number {
    return this.rounds.length === 0 ? 0 : this.newest
  }

  /**
   * Puts every waiting question into a new round.
   * @param commit the current commit index.
   * @returns the number of the round.
   */
  begin(commit: Index): number {
    this.newest++
    this.rounds.push({ number: this.newest, index: commit, questions: this.waiting })
    this.waiting = []
    return this.newest
  }

  /**
   * Answers the waiting questions without a round, for a leader that holds a lease.
   * @param commit the current commit index.
   */
  takeWaiting(commit: Index): readonly Answer[] {
    const answers = this.waiting.map(question => ({ ...question, index: commit }))
    this.waiting = []
    this.questions -= answers.length
    return answers
  }

  /** Ends the rounds up to this number, and returns the answers to their questions. */
  confirmed(through: number): readonly Answer[] {
    const answers: Answer[] = []
    while (this.rounds.length > 0 && this.rounds[0]!.number <= through) {
      const round = this.rounds.shift()!
      for (const { from, context } of round.questions) answers.push({ from, context, index: round.index })
    }
    this.questions -= answers.length
    return answers
  }

  /** Leadership is lost. Returns every question without an answer. */
  abandon(): readonly Question[] {
    const lost = [...this.rounds.flatMap(round => round.questions), ...this.waiting]
    this.rounds = []
    this.waiting = []
    this.questions = 0
    return lost
  }
}

/** The follower's side: questions that were forwarded to the leader of this term. */
export class ForwardedReads {
  /** From context to the tick in which it was asked, in the order of asking. */
  private readonly asked = new Map<number, number>()

  get isEmpty(): boolean {
    return this.asked.size === 0
  }

  /** False if too many are waiting. */
  ask(context: number, tick: number): boolean {
    if (this.asked.size >= questionsMax) return false
    this.asked.set(context, tick)
    return true
  }

  /** True if this context was waiting for an answer. It no longer is. */
  answered(context: number): boolean {
    return this.asked.delete(context)
  }

  /** Removes the questions asked at or before `tick`, and returns their contexts. */
  take(tick: number): readonly number[] {
    const late: number[] = []
    for (const [context, at] of this.asked) {
      if (at > tick) break
      late.push(context)
      this.asked.delete(context)
    }
    return late
  }
}
