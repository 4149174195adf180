/**
 * Finishes commits across spaces whose coordinator is gone, while this peer leads a group: carries
 * out what `two-phase-commit/settler.ts` decides. One object for each group.
 */
import type { GroupId, Term } from '../../../base/ids.ts'
import type { Clock } from '../../../platform.ts'
import type { Replica } from '../../raft-group/replica.ts'
import { Settler, type SettlerCommand } from '../../two-phase-commit/settler.ts'
import { decideOf, decideReply, forgetOf, undoOf, undoReply } from './commit-requests.ts'
import type { WriteRequest, WriteResult } from './writes.ts'

const askTimeoutMs = 5000

export interface UnfinishedCommitsHost {
  readonly clock: Pick<Clock, 'now'>
  readonly group: GroupId
  /** See `Settler.tick`. */
  graceMs(): number
  replica(): Pick<Replica, 'status' | 'prepared' | 'settlements'> | undefined
  write(group: GroupId, request: WriteRequest, timeoutMs: number, done: (result: WriteResult) => void): void
}

export class UnfinishedCommits {
  private readonly host: UnfinishedCommitsHost
  private settler = new Settler()
  private term: Term | undefined

  constructor(host: UnfinishedCommitsHost) {
    this.host = host
  }

  /** Called regularly. */
  tick(): void {
    const replica = this.host.replica()
    const isIdle = replica === undefined || (replica.prepared.joined === 0 && replica.settlements.open.size === 0)
    if (isIdle && this.term === undefined) return
    const status = isIdle ? undefined : replica.status()
    const term = status?.role === 'leader' ? status.term : undefined
    // Answers to an earlier settler are ignored.
    if (term !== this.term) this.settler = new Settler()
    this.term = term
    if (replica === undefined || term === undefined) return
    const undecided = replica.prepared.undecided.map(({ write: { phase } }) => phase)
    const committed = [...replica.settlements.open].map(([id, { others }]) => ({ id, others }))
    this.run(this.settler, this.settler.tick(this.host.clock.now(), { undecided, committed }, this.host.graceMs()))
  }

  /** A client waits for keys of this undecided transaction. */
  wanted(id: string): void {
    this.settler.wanted(id)
  }

  private run(settler: Settler, commands: readonly SettlerCommand[]): void {
    const { group } = this.host
    for (const command of commands) {
      const { id } = command
      switch (command.type) {
        case 'undo':
          this.write(command.home, undoOf(id), result => this.run(settler, settler.undone(id, undoReply(result))))
          break
        case 'decide': {
          const { to, commits } = command
          this.write(to ?? group, decideOf(id, commits), result =>
            settler.answered(id, to, decideReply(result) === 'applied'),
          )
          break
        }
        case 'forget':
          this.write(group, forgetOf([id]), () => settler.answered(id, undefined, true))
      }
    }
  }

  private write(group: GroupId, request: WriteRequest, done: (result: WriteResult) => void): void {
    this.host.write(group, request, askTimeoutMs, done)
  }
}
