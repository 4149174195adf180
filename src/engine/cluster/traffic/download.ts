/**
 * Estimates a follower's download progress, for the status: of the parts of a large write, or of
 * its catch-up with the leader.
 */

import { stagedBytesMin } from '../../../base/compression/parts.ts'
import type { Clock } from '../../../platform.ts'
import { type Progress, partRowOf } from '../../raft-group/part-rows.ts'
import { isPartKey } from '../../raft-group/part-tag.ts'
import type { Replica } from '../../raft-group/replica.ts'
import type { StateFingerprint } from '../../raft-group/replica-deps.ts'
import type { AppliedWrite } from '../../raft-group/state-machine/apply.ts'

/** After this long without a new part, the uploader is taken to be gone. */
const silenceMsMax = 20_000

export class Download {
  private parts: (Progress & { readonly atMs: number }) | undefined
  /** The state that the replica is catching up with, and how much it had at the start. */
  private goal: (Pick<StateFingerprint, 'index' | 'bytes'> & { readonly from: number }) | undefined

  /** Call it with the applied writes of other devices. */
  applied(writes: readonly AppliedWrite[], clock: Pick<Clock, 'now'>): void {
    const op = writes.at(-1)?.ops.at(-1)
    if (op === undefined || !isPartKey(op.key)) return
    const { done, total } = partRowOf(op.key)
    this.parts = op.type === 'put' && done < total ? { done, total, atMs: clock.now() } : undefined
  }

  leaderHas({ index, bytes }: StateFingerprint, replica: Replica, ownBytes: number): void {
    const from = this.goal !== undefined && !replica.hasApplied(this.goal.index) ? this.goal.from : ownBytes
    this.goal = { index, bytes, from }
  }

  /** True if the progress has ended. */
  expire(nowMs: number): boolean {
    if (this.parts === undefined || nowMs - this.parts.atMs < silenceMsMax) return false
    this.parts = undefined
    return true
  }

  progress(replica: Replica, ownBytes: () => number): Progress | undefined {
    const { goal, parts } = this
    if (replica.leader === undefined) return undefined
    if (goal !== undefined && !replica.hasApplied(goal.index)) {
      const { receivedBytes } = replica
      const total = receivedBytes === undefined ? goal.bytes - goal.from : goal.bytes
      const done = Math.max(0, Math.min(total, receivedBytes ?? ownBytes() - goal.from))
      if (total > stagedBytesMin) return { done, total }
    }
    return parts && { done: parts.done, total: parts.total }
  }
}
