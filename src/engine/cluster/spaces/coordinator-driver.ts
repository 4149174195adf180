/**
 * Runs two-phase commit for the transactions of this peer's clients. The coordinator
 * (`two-phase-commit/coordinator.ts`) is a pure state machine, and this file does its I/O: it turns
 * each command into a write to a Raft group, and feeds the result back. Each write is resent until
 * its group answers or its time is up (`clients/writes.ts`).
 */
import { HarmonyError } from '../../../base/errors.ts'
import type { GroupId, Timestamp } from '../../../base/ids.ts'
import type { Clock, Random } from '../../../platform.ts'
import { randomId } from '../../recovery/store.ts'
import { Coordinator, type CoordinatorCommand } from '../../two-phase-commit/coordinator.ts'
import {
  abortOf,
  abortReply,
  commitOrAbortOf,
  decideOf,
  decideReply,
  forgetOf,
  freezeOf,
  type Part,
  participantReply,
  prepareOf,
  prepareReply,
} from '../clients/commit-requests.ts'
import type { WriteRequest, WriteResult } from '../clients/write-request.ts'

/**
 * The timeout of the writes that the caller does not wait for. After it, the groups' leaders finish
 * the transaction (`clients/unfinished-commits.ts`).
 */
const tellTimeoutMs = 5000
/**
 * How long a `forget` waits to piggyback on the next commit at the same home. After that it gets a
 * log entry of its own.
 */
const forgetAfterMs = 1000
/** The most ids in one `forget`. The home's resolver forgets the commits that do not fit. */
const forgetIdsMax = 1024

/** A transaction across spaces, split into one part for each space. */
export interface AcrossSpaces {
  /** The part in the space that records the decision. It may have no reads and no writes. */
  readonly home: Part
  /** The parts of the participants; at least one. */
  readonly others: readonly Part[]
  readonly idempotencyKey: string | undefined
  /** If a user has prepared the transaction earlier: the id under which the home holds its part. */
  readonly held?: string | undefined
  /** The home's answer is awaited without a time limit, so that the outcome is known (WRITE8). */
  readonly awaitsDecision?: boolean | undefined
  /**
   * Called once every prepare has ended, with the error of the first that got no answer. The caller
   * may have heard of a refusal long before.
   */
  readonly onVoted?: (failure: HarmonyError | undefined) => void
}

/** What `freeze` locks, and what it does while the locks are held. */
export interface Moment {
  readonly groups: readonly GroupId[]
  /** Called once for each group, when it is locked. `next(false)` aborts the freeze. */
  look(group: GroupId, next: (isDone: boolean) => void): void
}

export interface CoordinatorDriverDeps {
  readonly clock: Pick<Clock, 'now'>
  readonly random: Random
  write(group: GroupId, request: WriteRequest, timeoutMs: number, done: (result: WriteResult) => void): void
  /** The newest timestamp of the group that this peer knows. */
  newest(group: GroupId): Timestamp
  /** A caller is about to be told that the transaction is committed in these groups. */
  onCommitted(id: string, others: readonly GroupId[]): void
}

/** Commits that wait for their `forget`, and since when the oldest one does. */
interface Applied {
  readonly sinceMs: number
  readonly ids: string[]
}

export class CoordinatorDriver {
  private readonly deps: CoordinatorDriverDeps
  /** For each home: commits that all participants have applied. */
  private readonly applied = new Map<GroupId, Applied>()

  constructor(deps: CoordinatorDriverDeps) {
    this.deps = deps
  }

  /**
   * @param done Receives the home's answer, or a part's refusal, and the part that it came from.
   */
  commit(transaction: AcrossSpaces, timeoutMs: number, done: (result: WriteResult, part: Part) => void): void {
    this.run(transaction, undefined, timeoutMs, done)
  }

  /**
   * Runs `moment.look` on several groups as of one instant. A transaction without writes prepares
   * in all of them, with a shared lock on every key. Its commit proves that all groups were locked
   * at the same time. Other writes wait for it instead of failing.
   * @param done Receives false if the transaction was aborted before `look` was done everywhere.
   *   The caller then tries again.
   */
  freeze(home: GroupId, moment: Moment, timeoutMs: number, done: (result: boolean | HarmonyError) => void): void {
    const part = (group: GroupId): Part => ({ group, checks: [], ranges: [], ops: [] })
    const transaction = { home: part(home), others: moment.groups.map(part), idempotencyKey: undefined }
    this.run(transaction, moment, timeoutMs, result => {
      done('error' in result ? result.error : result.outcome.type === 'committed')
    })
  }

  private run(
    { home, others, idempotencyKey, held, awaitsDecision, onVoted }: AcrossSpaces,
    moment: Moment | undefined,
    timeoutMs: number,
    done: (result: WriteResult, part: Part) => void,
  ): void {
    const { clock, random } = this.deps
    const id = randomId(random)
    // Read before the first prepare, so that any abort of this transaction in the home's log is
    // newer. The home needs that to recognize a commit whose abort it may have forgotten (SET3).
    const startTimestamp = this.deps.newest(home.group)
    const deadlineMs = clock.now() + timeoutMs
    const coordinator = new Coordinator(others.map(({ group }) => group))
    const parts = new Map(others.map(part => [part.group, part]))
    let missingVotes = others.length
    let failure: HarmonyError | undefined
    const send = (
      part: Part,
      request: WriteRequest,
      limitMs: number,
      next: (result: WriteResult) => readonly CoordinatorCommand[],
    ): void => {
      this.deps.write(part.group, request, limitMs, result => run(next(result), result, part))
    }
    const leftMs = (): number => Math.max(1, deadlineMs - clock.now())
    const run = (commands: readonly CoordinatorCommand[], result: WriteResult, of: Part): void => {
      for (const command of commands) {
        switch (command.type) {
          case 'prepare': {
            const part = parts.get(command.to)!
            const { group } = part
            if (moment === undefined) {
              send(part, prepareOf(id, home.group, part), leftMs(), result => {
                const vote = refused(result)
                if ('error' in vote) failure ??= vote.error
                if (--missingVotes === 0) onVoted?.(failure)
                return coordinator.prepareAnswered(group, prepareReply(result))
              })
              break
            }
            this.deps.write(group, freezeOf(id, home.group), leftMs(), frozen => {
              const reply = prepareReply(frozen)
              const next = (isDone: boolean): void =>
                run(coordinator.prepareAnswered(group, isDone ? reply : 'unanswered'), isDone ? frozen : noResult, part)
              if (reply === 'prepared') moment.look(group, next)
              else run(coordinator.prepareAnswered(group, reply), frozen, part)
            })
            break
          }
          case 'decide': {
            const commit = { startTimestamp, others: [...parts.keys()], applied: this.takeApplied(home.group), held }
            const request = decideOf(id, home, commit, idempotencyKey)
            send(home, request, awaitsDecision ? Infinity : leftMs(), result =>
              coordinator.decideAnswered(decideReply(result)),
            )
            break
          }
          case 'abort':
            send(home, abortOf(id), tellTimeoutMs, result => coordinator.abortAnswered(abortReply(result)))
            break
          case 'commitParticipant':
          case 'abortParticipant': {
            const part = parts.get(command.to)!
            const request = commitOrAbortOf(id, command.type === 'commitParticipant')
            send(part, request, tellTimeoutMs, result =>
              coordinator.participantAnswered(part.group, participantReply(result)),
            )
            break
          }
          case 'answer':
            if (command.result === 'committed') this.deps.onCommitted(id, [...parts.keys()])
            done(command.result === 'refused' ? refused(result) : result, of)
            break
          case 'forget':
            this.addApplied(home.group, id)
        }
      }
    }
    // `start` returns only prepares, so the placeholder result never reaches the caller.
    run(coordinator.start(), noResult, home)
  }

  /** Called regularly. Sends the `forget`s that found no commit to piggyback on. */
  tick(): void {
    const nowMs = this.deps.clock.now()
    for (const [home, { sinceMs }] of this.applied) {
      if (nowMs - sinceMs < forgetAfterMs) continue
      // If this is lost, the home's leader tells the participants once more.
      this.deps.write(home, forgetOf(this.takeApplied(home)), tellTimeoutMs, () => {})
    }
  }

  private addApplied(home: GroupId, id: string): void {
    const known = this.applied.get(home)
    if (known === undefined) this.applied.set(home, { sinceMs: this.deps.clock.now(), ids: [id] })
    else if (known.ids.length < forgetIdsMax) known.ids.push(id)
  }

  private takeApplied(home: GroupId): readonly string[] {
    const ids = this.applied.get(home)?.ids ?? []
    this.applied.delete(home)
    return ids
  }
}

const noResult: WriteResult = { outcome: { type: 'unknown' } }

/**
 * The caller's result for an aborted transaction. A prepare that timed out reports
 * `maybeCommitted`, but the home was never asked to commit, so it is certain that nothing was
 * written.
 */
export function refused(result: WriteResult): WriteResult {
  if (!('error' in result) || !result.error.maybeCommitted) return result
  const message = 'a space of the transaction did not answer in time; nothing was written. Try again'
  return { error: new HarmonyError('TIMEOUT', message, { retryable: true, cause: result.error }) }
}
