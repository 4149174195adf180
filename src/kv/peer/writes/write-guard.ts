/**
 * Tells the queue of a session (`engine/cluster/clients/write-queue.ts`) when a write of the app
 * has to wait for the copy of a merge or for an import, and with which conditions it then leaves.
 */

import type { HarmonyError } from '../../../base/errors.ts'
import type { GuardedObstacle, WriteGuard, WriteOutcome } from '../../../engine/cluster/clients/write-request.ts'
import { leftWhileWaiting } from '../../ports/left-while-waiting.ts'
import type { CoreWrite } from '../../ports/ports.ts'
import { putsResult } from '../../rows/result-rows.ts'
import type { ReadableState } from '../readable/readable-state.ts'
import { stagingError, type WriteGate } from './write-gate.ts'

/** The same for all writes of a space. */
export interface GuardedSpace {
  readonly gate: WriteGate
  readonly readable: ReadableState
  cluster(): string
  room(): string | undefined
  /** Whether an import has undone the write with this key, as far as this peer can tell at once. */
  isUndone(idempotencyKey: string): boolean
  /**
   * Why the write must not be made, if it depends on data that this peer has given up.
   * @param cluster That of the call.
   */
  refusal(write: CoreWrite, cluster: string, isRepeated: boolean): HarmonyError | undefined
}

export class SpaceGuard implements WriteGuard {
  checks: CoreWrite['checks']
  idempotencyKey: string | undefined
  private readonly space: GuardedSpace
  private readonly write: CoreWrite
  private readonly cluster: string
  /**
   * That of the call, if the write may wait long. A leave fails all queues, but a write whose space
   * is being created is in none yet (STAY4).
   */
  private readonly room: string | undefined
  /** An earlier process may have sent the write, with conditions of its own. */
  private readonly isRepeated: boolean
  private state: 'new' | 'admitted' | 'withdrawn' = 'new'

  constructor(space: GuardedSpace, write: CoreWrite, isRepeated: boolean) {
    this.space = space
    this.write = write
    this.checks = write.checks
    this.idempotencyKey = write.idempotencyKey
    this.cluster = space.cluster()
    this.room = write.timeoutMs === Infinity || space.gate.isShut ? space.room() : undefined
    this.isRepeated = isRepeated
  }

  get wasAdmitted(): boolean {
    return this.state !== 'new'
  }

  get isStaging(): boolean {
    return this.space.gate.isShut
  }

  obstacle(): GuardedObstacle | undefined {
    return this.isStaging ? 'staging' : this.space.readable.holdsBack(this.write) ? 'import' : undefined
  }

  whenOver(obstacle: GuardedObstacle, resume: () => void): void {
    if (obstacle === 'staging') this.space.gate.whenOpen(resume)
    else this.space.readable.whenWhole(resume)
  }

  admit(): HarmonyError | undefined {
    const { space, write } = this
    if (this.room !== undefined && this.room !== space.room()) return leftWhileWaiting(this.isRepeated)
    const refusal = space.refusal(write, this.cluster, this.isRepeated)
    if (refusal !== undefined) return refusal
    this.checks = space.readable.checksOf(write)
    // ONCE4. Its caller would send it again without the key, but then behind later writes.
    if (putsResult(write) && space.isUndone(write.idempotencyKey!)) this.idempotencyKey = undefined
    this.state = 'admitted'
    space.gate.enter()
    return undefined
  }

  withdraw(): void {
    if (this.state !== 'admitted') return
    this.state = 'withdrawn'
    this.space.gate.leave()
  }

  /** The condition that no import has begun comes first (WHOLE2). */
  hasMetImport(outcome: WriteOutcome): boolean {
    return outcome.type === 'conflict' && outcome.check === 0 && (this.checks !== this.write.checks || this.isRepeated)
  }

  lateError(obstacle: GuardedObstacle): HarmonyError {
    return obstacle === 'staging' ? stagingError() : this.space.readable.refusal()
  }
}
