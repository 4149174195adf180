/**
 * A merge takes a peer's data away, and adds them again piece by piece. Live results keep their
 * values meanwhile, and new ones wait, unless that takes long or the peer loses its quorum.
 */
import type { Data } from '../database/core.ts'
import { pause } from '../database/pause.ts'

const holdMsMax = 5000
const pollMs = 20

export class MergeHold {
  private readonly core: Data
  /** The history that results may show. Undefined until they are first read. */
  private lineage: string | undefined

  constructor(core: Data) {
    this.core = core
  }

  get isActive(): boolean {
    if (this.lineage === this.core.lineage?.()) return false
    const { cluster, members } = this.core.mirror()
    const { merge, health, role, access } = cluster
    if (merge === undefined || access !== undefined || health === 'no-quorum' || health === 'left') return false
    // A leader that waits alone has its data back, and looks for the room.
    return merge === 'adding' || role !== 'leader' || members.length > 1
  }

  /** Lets results show the present history. */
  release(): void {
    this.lineage = this.core.lineage?.()
  }

  async wait(isEnded: () => boolean): Promise<void> {
    const { clock } = this.core
    for (const endMs = clock.now() + holdMsMax; !isEnded() && this.isActive && clock.now() < endMs; )
      await pause(clock, pollMs)
    this.release()
  }
}
