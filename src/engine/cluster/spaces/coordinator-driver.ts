/**
 * Commits transactions across spaces for this peer's clients: sends the coordinator's commands
 * (`two-phase-commit/coordinator.ts`) as writes of the groups, and returns their results to it.
 * Each write is repeated until its group answers or its time is up (`writes.ts`).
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
import type { WriteRequest, WriteResult } from '../clients/writes.ts'

/** After that, the leaders finish a transaction that was decided (`unfinished-commits.ts`). */
const tellTimeoutMs = 5000
/** How long the end of a commit waits for another commit with the same home, to travel with it. */
const forgetAfterMs = 1000
/** Rule of the format: a home remembers no more commits than this. */
const forgetIdsMax = 1024

export interface AcrossSpaces {
  /** May be empty: the home decides anyway. */
  readonly home: Part
  /** At least one. */
  readonly others: readonly Part[]
  readonly idempotencyKey: string | undefined
  /** The home's part is this transaction, which a user has prepared. */
  readonly held?: string | undefined
}

/** A moment in which several groups do not change. */
export interface Moment {
  readonly groups: readonly GroupId[]
  /** Called once in each group while nothing changes there. */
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

  /** @param done Receives the home's answer, or the refusal of the part that is named with it. */
  commit(transaction: AcrossSpaces, timeoutMs: number, done: (result: WriteResult, part: Part) => void): void {
    this.run(transaction, undefined, timeoutMs, done)
  }

  /**
   * Looks at several groups at one moment: a transaction without writes joins them all and keeps
   * everything as it is. Writes wait meanwhile, and none of them fails.
   * @param done Receives false if the moment passed before `look` was done everywhere. Then try
   *   again.
   */
  freeze(home: GroupId, moment: Moment, timeoutMs: number, done: (result: boolean | HarmonyError) => void): void {
    const part = (group: GroupId): Part => ({ group, checks: [], ranges: [], ops: [] })
    const transaction = { home: part(home), others: moment.groups.map(part), idempotencyKey: undefined }
    this.run(transaction, moment, timeoutMs, result => {
      done('error' in result ? result.error : result.outcome.type === 'committed')
    })
  }

  private run(
    { home, others, idempotencyKey, held }: AcrossSpaces,
    moment: Moment | undefined,
    timeoutMs: number,
    done: (result: WriteResult, part: Part) => void,
  ): void {
    const { clock, random } = this.deps
    const id = randomId(random)
    // Before the first `prepare`, so that no rollback of this transaction can be older.
    const startTimestamp = this.deps.newest(home.group)
    const deadlineMs = clock.now() + timeoutMs
    const coordinator = new Coordinator(others.map(({ group }) => group))
    const parts = new Map(others.map(part => [part.group, part]))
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
              send(part, prepareOf(id, home.group, part), leftMs(), result =>
                coordinator.prepareAnswered(group, prepareReply(result)),
              )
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
            send(home, request, leftMs(), result => coordinator.decideAnswered(decideReply(result)))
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
    // No answer follows from the beginning, which has no result yet.
    run(coordinator.start(), noResult, home)
  }

  /** Called regularly. */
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

/** A participant that may have prepared is rolled back, so nothing is committed. */
export function refused(result: WriteResult): WriteResult {
  if (!('error' in result) || !result.error.maybeCommitted) return result
  const message = 'a space of the transaction did not answer in time; nothing was written. Try again'
  return { error: new HarmonyError('TIMEOUT', message, { retryable: true, cause: result.error }) }
}
