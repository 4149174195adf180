/**
 * Decides when a leader tells its followers of a new commit index, if no client waits for it there.
 * The index piggybacks on the next append, and gets a message of its own only if none follows
 * within `waitMs`. Clients usually write again as soon as they are answered, so most of these
 * messages and their answers are never sent.
 */
import type { Clock } from '../../platform.ts'
import type { RaftCore } from '../raft/types.ts'

const waitMs = 2

export interface CommitNoticesDeps {
  readonly clock: Clock
  readonly raft: Pick<RaftCore, 'hasUnsentCommit' | 'sendCommit'>
  /** Called when the core has messages to send. */
  onSent(): void
}

export class CommitNotices {
  private readonly deps: CommitNoticesDeps
  private waiting = false

  constructor(deps: CommitNoticesDeps) {
    this.deps = deps
  }

  /** Call it after every change of the core. */
  schedule(): void {
    const { clock, raft, onSent } = this.deps
    if (this.waiting || !raft.hasUnsentCommit) return
    this.waiting = true
    clock.after(waitMs, () => {
      this.waiting = false
      if (raft.sendCommit()) onSent()
    })
  }
}
