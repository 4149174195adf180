/**
 * Transcripts of commits across spaces (`test/golden/blocks.ts`). Groups are numbers. Commands for
 * a coordinator, with the answers that it gets:
 *
 *   transaction 1 2                    begins the commit of a transaction with these participants
 *   prepare 1 prepared|refused|unanswered
 *   decide committed|repeated|refused|unanswered
 *   abort aborted|committed|unanswered
 *   participant 1 applied|unanswered
 *
 * Commands for the leader of a group:
 *
 *   leader                             a peer becomes the leader
 *   undecided t home 1                 a transaction has prepared here
 *   committed t to 1 2                 a transaction was committed here, its home
 *   gone t                             it was decided here, or the commit is forgotten
 *   tick 300                           time passes, in milliseconds
 *   wanted t                           a client waits for its keys
 *   abort-answered t aborted|committed|unanswered
 *   answered t [1] [lost]              a participant answers (this group: without a number)
 */
import { groupId } from '../../../src/base/ids.ts'
import {
  type AbortReply,
  Coordinator,
  type CoordinatorCommand,
  type DecideReply,
  type ParticipantReply,
  type PrepareReply,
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
      case 'prepare':
        return this.coordinate(this.coordinator.prepareAnswered(group, second as PrepareReply))
      case 'decide':
        return this.coordinate(this.coordinator.decideAnswered(first as DecideReply))
      case 'abort':
        return this.coordinate(this.coordinator.abortAnswered(first as AbortReply))
      case 'participant':
        return this.coordinate(this.coordinator.participantAnswered(group, second as ParticipantReply))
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
      case 'abort-answered':
        return this.lead(this.resolver.abortAnswered(first, second as AbortReply))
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
    for (const command of commands) this.trace.push(resolverText(command))
  }
}

function coordinatorText(command: CoordinatorCommand): string {
  switch (command.type) {
    case 'prepare':
      return `to ${command.to}: prepare`
    case 'decide':
      return 'to the home: commit'
    case 'abort':
      return 'to the home: abort, unless it is committed'
    case 'commitParticipant':
    case 'abortParticipant':
      return `to ${command.to}: it is ${command.type === 'commitParticipant' ? 'committed' : 'aborted'}`
    case 'answer':
      return `to the caller: ${command.result}`
    case 'forget':
      return 'to the home: forget it'
  }
}

function resolverText(command: ResolverCommand): string {
  switch (command.type) {
    case 'abort':
      return `to ${command.home}: abort ${command.id}, unless it is committed`
    case 'commitParticipant':
    case 'abortParticipant':
      return `to ${command.to ?? 'this group'}: ${command.id} is ${command.type === 'commitParticipant' ? 'committed' : 'aborted'}`
    case 'forget':
      return `to this group: forget ${command.id}`
  }
}
