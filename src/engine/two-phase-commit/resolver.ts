/**
 * The recovery half of two-phase commit (`coordinator.ts`): finishes the transactions that a dead
 * or slow coordinator has left. The leader of each group runs one resolver, in both of the group's
 * roles:
 *
 * - As a *participant*, the group has prepared a part and holds its locks. It must not decide by
 *   itself, because the transaction's *home* (the space that records the decision) may have
 *   committed. After `askAfterMs` the resolver asks the home to abort. The first decision in the
 *   home's log wins, so the answer is "aborted" or "committed", and the group applies that.
 * - As a *home*, the group has recorded a commit. After `tellAfterMs` the resolver sends it to each
 *   participant that has not acknowledged it, and then deletes the record.
 *
 * This is a pure state machine: `tick` gets the time and the group's unfinished transactions, and
 * returns the commands to send. An unanswered command is repeated. The timers are not replicated,
 * so a new leader starts them from zero.
 */
import type { GroupId } from '../../base/ids.ts'

/** How long a participant waits for the coordinator before it asks the home to abort. */
const askAfterMs = 1000
/** The same, if another client is blocked on the transaction's keys. */
const askSoonAfterMs = 100
/** How long a home waits for the coordinator before it sends a commit to the participants. */
const tellAfterMs = 300

/** The transactions that the group's replicated state still has. */
export interface Unfinished {
  /** Prepared here as a participant. */
  readonly undecided: Iterable<{ readonly id: string; readonly home: GroupId }>
  /** Committed here as the home. `others` are the participants. */
  readonly committed: Iterable<{ readonly id: string; readonly others: readonly GroupId[] }>
}

export type ResolverCommand =
  /** Asks the home to abort, unless it has committed. */
  | { readonly type: 'abort'; readonly id: string; readonly home: GroupId }
  /** Tells a participant the decision. `to` is undefined if that is this group itself. */
  | { readonly type: 'commitParticipant' | 'abortParticipant'; readonly id: string; readonly to: GroupId | undefined }
  /** Deletes this group's record of a commit that all participants have applied. */
  | { readonly type: 'forget'; readonly id: string }

/** The resolver's progress with one unfinished transaction. */
interface Task {
  readonly sinceMs: number
  /** The number of commands in flight. No new ones are sent until it is 0. */
  waiting: number
  /** Another client waits for keys of the transaction. */
  isWanted: boolean
  /** For a commit of this home: the participants that have applied it. */
  readonly applied: Set<GroupId>
}

export class Resolver {
  private readonly tasks = new Map<string, Task>()

  /**
   * Called regularly while this peer leads the group.
   * @param graceMs The time that a live coordinator on the slowest connection needs for its next
   *   step. The resolver never steps in sooner.
   */
  tick(nowMs: number, { undecided, committed }: Unfinished, graceMs = 0): readonly ResolverCommand[] {
    const commands: ResolverCommand[] = []
    const there = new Set<string>()
    for (const { id, home } of undecided) {
      there.add(id)
      const task = this.taskOf(id, nowMs)
      const afterMs = Math.max(graceMs, task.isWanted ? askSoonAfterMs : askAfterMs)
      if (task.waiting > 0 || nowMs - task.sinceMs < afterMs) continue
      task.waiting++
      commands.push({ type: 'abort', id, home })
    }
    for (const { id, others } of committed) {
      there.add(id)
      const task = this.taskOf(id, nowMs)
      if (task.waiting > 0 || nowMs - task.sinceMs < Math.max(graceMs, tellAfterMs)) continue
      const left = others.filter(group => !task.applied.has(group))
      task.waiting += Math.max(1, left.length)
      for (const to of left) commands.push({ type: 'commitParticipant', id, to })
      if (left.length === 0) commands.push({ type: 'forget', id })
    }
    for (const id of this.tasks.keys()) if (!there.has(id)) this.tasks.delete(id)
    return commands
  }

  /** Another client waits for keys of this undecided transaction. */
  wanted(id: string): void {
    const task = this.tasks.get(id)
    if (task !== undefined) task.isWanted = true
  }

  /** The home's answer to `abort`. */
  abortAnswered(id: string, reply: 'aborted' | 'committed' | 'unanswered'): readonly ResolverCommand[] {
    const task = this.tasks.get(id)
    if (task === undefined) return []
    if (reply !== 'unanswered')
      return [{ type: reply === 'committed' ? 'commitParticipant' : 'abortParticipant', id, to: undefined }]
    task.waiting--
    return []
  }

  /**
   * The answer to `commitParticipant`, `abortParticipant` or `forget`.
   * @param to Undefined if the command went to this group itself.
   */
  answered(id: string, to: GroupId | undefined, isApplied: boolean): void {
    const task = this.tasks.get(id)
    if (task === undefined) return
    task.waiting--
    if (to !== undefined && isApplied) task.applied.add(to)
  }

  private taskOf(id: string, nowMs: number): Task {
    const known = this.tasks.get(id)
    if (known !== undefined) return known
    const task: Task = { sinceMs: nowMs, waiting: 0, isWanted: false, applied: new Set() }
    this.tasks.set(id, task)
    return task
  }
}
