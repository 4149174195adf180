/**
 * Decides when a leader sends the commit index to followers without a waiting client: with the next
 * append, or a moment later if none follows. Clients usually write again as soon as they are
 * answered, so most of these messages and their answers are never sent.
 */
import type { Clock } from '../../platform.ts'
import type { RaftCore } from '../raft/types.ts'

const waitMs = 2

export interface CommitNoticesDeps {
  readonly clock: Clock
  readonly raft: Pick<RaftCore, 'hasUnsentCommit' | 'sendCommit'>
  /** A Ready is available. */
  onSent(): void
}

export class CommitNotices {
  private readonly deps: CommitNoticesDeps
  private waiting = false

  constructor(deps: CommitNoticesDeps) {
    this.deps = deps
  }

  /** Call it after every change of the core. */
  look(): void {
    const { clock, raft, onSent } = this.deps
    if (this.waiting || !raft.hasUnsentCommit) return
    this.waiting = true
    clock.after(waitMs, () => {
      this.waiting = false
      if (raft.sendCommit()) onSent()
    })
  }
}
