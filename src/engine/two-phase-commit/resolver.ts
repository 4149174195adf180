/**
 * Finishes transactions across spaces whose coordinator is gone. It runs on the leader of each
 * group, as a pure state machine: it is told the time and what its group remembers, and returns
 * what to ask and to tell other groups.
 *
 * A participant never decides by itself. When a transaction has been undecided for `askAfterMs`,
 * its leader asks the home to roll it back. The first decision in the home's log wins, and the
 * answer is that decision. A home tells its commits to the participants that may not have applied
 * them yet.
 *
 * A new leader counts from when it took over. An unanswered command is repeated.
 */
import type { GroupId } from '../../base/ids.ts'

const askAfterMs = 1000
/** For transactions that another client waits for. */
const askSoonAfterMs = 100
const tellAfterMs = 300

/** What the state machine of the group remembers. */
export interface Unfinished {
  readonly undecided: Iterable<{ readonly id: string; readonly home: GroupId }>
  readonly committed: Iterable<{ readonly id: string; readonly others: readonly GroupId[] }>
}

export type ResolverCommand =
  /** Asks the home to roll back, unless it has committed. */
  | { readonly type: 'abort'; readonly id: string; readonly home: GroupId }
  /** `to` undefined: this group itself. */
  | { readonly type: 'commitParticipant' | 'abortParticipant'; readonly id: string; readonly to: GroupId | undefined }
  | { readonly type: 'forget'; readonly id: string }

interface Task {
  readonly sinceMs: number
  /** Commands without an answer. */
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
   * @param graceMs A live coordinator on the slowest connection needs this long for its next step.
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

  /** The answer to `decide`, or to `forget` with `to` undefined. */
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
