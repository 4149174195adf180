/**
 * Runs the resolver of one group while this peer leads it. The resolver
 * (`two-phase-commit/resolver.ts`) finishes two-phase commits whose coordinator is gone. It is a
 * pure state machine, and this file does its I/O: it sends the commands as writes, and feeds the
 * results back.
 */
import type { GroupId, Term } from '../../../base/ids.ts'
import type { Clock } from '../../../platform.ts'
import type { Replica } from '../../raft-group/replica.ts'
import { Resolver, type ResolverCommand } from '../../two-phase-commit/resolver.ts'
import { abortOf, abortReply, commitOrAbortOf, forgetOf, participantReply } from './commit-requests.ts'
import type { WriteRequest, WriteResult } from './write-request.ts'

const askTimeoutMs = 5000

export interface UnfinishedCommitsDeps {
  readonly clock: Pick<Clock, 'now'>
  readonly group: GroupId
  /** See `Resolver.tick`. */
  graceMs(): number
  replica(): Pick<Replica, 'status' | 'prepared' | 'decisionRecords'> | undefined
  write(group: GroupId, request: WriteRequest, timeoutMs: number, done: (result: WriteResult) => void): void
}

export class UnfinishedCommits {
  private readonly deps: UnfinishedCommitsDeps
  private resolver = new Resolver()
  private term: Term | undefined

  constructor(deps: UnfinishedCommitsDeps) {
    this.deps = deps
  }

  /** Called regularly. */
  tick(): void {
    const replica = this.deps.replica()
    const isIdle =
      replica === undefined || (replica.prepared.undecidedCount === 0 && replica.decisionRecords.open.size === 0)
    if (isIdle && this.term === undefined) return
    const status = isIdle ? undefined : replica.status()
    const term = status?.role === 'leader' ? status.term : undefined
    // Each term starts with a new resolver. Late answers still go to the one that asked.
    if (term !== this.term) this.resolver = new Resolver()
    this.term = term
    if (replica === undefined || term === undefined) return
    const undecided = replica.prepared.undecided.map(({ write: { phase } }) => phase)
    const committed = [...replica.decisionRecords.open].map(([id, { others }]) => ({ id, others }))
    this.run(this.resolver, this.resolver.tick(this.deps.clock.now(), { undecided, committed }, this.deps.graceMs()))
  }

  /** A client waits for keys of this undecided transaction. */
  wanted(id: string): void {
    this.resolver.wanted(id)
  }

  private run(resolver: Resolver, commands: readonly ResolverCommand[]): void {
    const { group } = this.deps
    for (const command of commands) {
      const { id } = command
      switch (command.type) {
        case 'abort':
          this.write(command.home, abortOf(id), result =>
            this.run(resolver, resolver.abortAnswered(id, abortReply(result))),
          )
          break
        case 'commitParticipant':
        case 'abortParticipant': {
          const { to } = command
          const commits = command.type === 'commitParticipant'
          this.write(to ?? group, commitOrAbortOf(id, commits), result =>
            resolver.answered(id, to, participantReply(result) === 'applied'),
          )
          break
        }
        case 'forget':
          this.write(group, forgetOf([id]), () => resolver.answered(id, undefined, true))
      }
    }
  }

  private write(group: GroupId, request: WriteRequest, done: (result: WriteResult) => void): void {
    this.deps.write(group, request, askTimeoutMs, done)
  }
}
