/**
 * Tells the queue of a session (`engine/cluster/clients/write-queue.ts`) when a write of the app
 * has to wait for the copy of a merge or for an import, and with which conditions it then leaves.
 */

import type { HarmonyError } from '../../../base/errors.ts'
import type { GuardedObstacle, QueuedWrite, WriteGuard } from '../../../engine/cluster/clients/write-queue.ts'
import type { WriteRequest } from '../../../engine/cluster/clients/write-request.ts'
import { leftWhileWaiting } from '../../ports/left-while-waiting.ts'
import { putsResult } from '../../rows/result-rows.ts'
import type { ReadableState } from '../readable/readable-state.ts'
import { stagingError, type WriteGate } from './write-gate.ts'

/** The same for all writes of a space. */
export interface GuardedSpace {
  readonly gate: WriteGate
  readonly readable: ReadableState
  room(): string | undefined
  /** Whether an import has undone the write with this key, as far as this peer can tell at once. */
  isUndone(idempotencyKey: string): boolean
  /**
   * Why the write must not be made, if it depends on data that this peer has given up.
   * @param cluster That of the call.
   */
  refusal(request: WriteRequest, cluster: string): HarmonyError | undefined
}

/** Keeps where the peer was at the call. All writes that are called there can share one. */
export class SpaceGuard implements WriteGuard {
  private readonly space: GuardedSpace
  readonly cluster: string
  /**
   * Set if the write may wait long. A leave fails all queues, but a write whose space is being
   * created is in none yet (STAY4).
   */
  private readonly room: string | undefined

  constructor(space: GuardedSpace, cluster: string, room?: string) {
    this.space = space
    this.cluster = cluster
    this.room = room
  }

  get isStaging(): boolean {
    return this.space.gate.isShut
  }

  obstacleTo({ request }: QueuedWrite): GuardedObstacle | undefined {
    return this.isStaging ? 'staging' : this.space.readable.holdsBack(request) ? 'import' : undefined
  }

  whenOver(obstacle: GuardedObstacle, resume: () => void): void {
    if (obstacle === 'staging') this.space.gate.whenOpen(resume)
    else this.space.readable.whenWhole(resume)
  }

  admit(write: QueuedWrite): HarmonyError | undefined {
    const { space } = this
    const { request, name } = write
    if (this.room !== undefined && this.room !== space.room()) return leftWhileWaiting(name?.isRepeated === true)
    const refusal = space.refusal(request, this.cluster)
    if (refusal !== undefined) return refusal
    write.checks = space.readable.checksOf(request)
    // ONCE4. Its caller would send it again without the key, but then behind later writes.
    if (putsResult(request) && space.isUndone(request.idempotencyKey!)) write.idempotencyKey = undefined
    space.gate.enter()
    return undefined
  }

  withdraw(): void {
    this.space.gate.leave()
  }

  lateError(obstacle: GuardedObstacle): HarmonyError {
    return obstacle === 'staging' ? stagingError() : this.space.readable.refusal()
  }
}
