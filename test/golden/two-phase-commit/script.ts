/**
 * Transcripts of commits across spaces (`test/golden/blocks.ts`). Groups are numbers. Commands for
 * a coordinator, with the answers that it gets:
 *
 *   transaction 1 2                    begins the commit of a transaction with these participants
 *   join 1 joined|refused|unanswered
 *   settle committed|repeated|refused|unanswered
 *   undo rolledBack|committed|unanswered
 *   decide 1 applied|unanswered
 *
 * Commands for the leader of a group:
 *
 *   leader                             a peer becomes the leader
 *   undecided t home 1                 a transaction has joined here
 *   committed t to 1 2                 a transaction was committed here, its home
 *   gone t                             it was decided here, or the commit is forgotten
 *   tick 300                           time passes, in milliseconds
 *   wanted t                           a client waits for its keys
 *   undone t rolledBack|committed|unanswered
 *   answered t [1] [lost]              the answer to `decide` (of this group: without a number)
 */
import { groupId } from '../../../src/base/ids.ts'
import {
  Coordinator,
  type CoordinatorCommand,
  type DecideReply,
  type JoinReply,
  type SettleReply,
  type UndoReply,
} from '../../../src/engine/two-phase-commit/coordinator.ts'
import { Resolver, type ResolverCommand, type Unfinished } from '../../../src/engine/two-phase-commit/resolver.ts'
import type { Script } from '../blocks.ts'

export class CommitScript implements Script {
  private coordinator = new Coordinator([groupId(1)])
  private resolver = new Resolver()
  private undecided = new Map<string, Unfinished['undecided'] extends Iterable<infer T> ? T : never>()
  private committed = new Map<string, Unfinished['committed'] extends Iterable<infer T> ? T : never>()
  private nowMs = 0
  private trace: string[] = []

  takeTrace(): string {
    const text = this.trace.join('\n')
    this.trace = []
    return text
  }

  run(line: string): void {
    const [command = '', ...words] = line.trim().split(/\s+/)
    const [first = '', second = ''] = words
    const groups = words.filter(word => /^\d+$/.test(word)).map(word => groupId(Number(word)))
    const [group = groupId(0)] = groups
    switch (command) {
      case 'transaction':
        this.coordinator = new Coordinator(groups)
        return this.coordinate(this.coordinator.start())
      case 'join':
        return this.coordinate(this.coordinator.joined(group, second as JoinReply))
      case 'settle':
        return this.coordinate(this.coordinator.settled(first as SettleReply))
      case 'undo':
        return this.coordinate(this.coordinator.undone(first as UndoReply))
      case 'decide':
        return this.coordinate(this.coordinator.decided(group, second as DecideReply))
      case 'leader':
        this.resolver = new Resolver()
        return
      case 'undecided':
        this.undecided.set(first, { id: first, home: group })
        return
      case 'committed':
        this.committed.set(first, { id: first, others: groups })
        return
      case 'gone':
        this.undecided.delete(first)
        this.committed.delete(first)
        return
      case 'tick': {
        this.nowMs += group
        const unfinished = { undecided: this.undecided.values(), committed: this.committed.values() }
        return this.lead(this.resolver.tick(this.nowMs, unfinished))
      }
      case 'wanted':
        return this.resolver.wanted(first)
      case 'undone':
        return this.lead(this.resolver.undone(first, second as UndoReply))
      case 'answered':
        return this.resolver.answered(first, groups[0], !words.includes('lost'))
      default:
        throw new Error(`unknown command: ${line}`)
    }
  }

  private coordinate(commands: readonly CoordinatorCommand[]): void {
    for (const command of commands) this.trace.push(coordinatorText(command))
    this.trace.push(`(${this.coordinator.state})`)
  }

  private lead(commands: readonly ResolverCommand[]): void {
    for (const command of commands) this.trace.push(settlerText(command))
  }
}

function coordinatorText(command: CoordinatorCommand): string {
  switch (command.type) {
    case 'join':
      return `to ${command.to}: join`
    case 'settle':
      return 'to the home: commit'
    case 'undo':
      return 'to the home: roll back, unless it is committed'
    case 'decide':
      return `to ${command.to}: it is ${command.commits ? 'committed' : 'rolled back'}`
    case 'answer':
      return `to the caller: ${command.result}`
    case 'forget':
      return 'to the home: forget it'
  }
}

function settlerText(command: ResolverCommand): string {
  switch (command.type) {
    case 'undo':
      return `to ${command.home}: roll back ${command.id}, unless it is committed`
    case 'decide':
      return `to ${command.to ?? 'this group'}: ${command.id} is ${command.commits ? 'committed' : 'rolled back'}`
    case 'forget':
      return `to this group: forget ${command.id}`
  }
}
