/**
 * Tells whether the disk of a host is full, so that the host can report that it is not ready for
 * users. It asks the system each time, so it needs no timer. A *cell* is three hosts that each keep
 * every room.
 *
 * DISK1  A host with a full disk is not ready. It is ready again by itself once there is space.
 * DISK2  In a cell, such a host wakes no room, and closes each that cannot write. So its users move
 *       to the other hosts. It catches up in those rooms before it is ready again.
 *
 * If the deletion of a room fails with QUOTA, the host finishes it once there is space. If the host
 * restarts before that, the room has to be deleted again.
 */
import { HarmonyError } from '../../base/errors.ts'
import { probeBytes } from '../../engine/recovery/disk-space-probe.ts'
import type { LocalCore } from '../../kv/peer/local-core.ts'
import type { HostDisk } from './ports.ts'

const freeBytesMin = 1024 * 1024

export class DiskSpace {
  /**
   * The host's two own databases, the registry and the local list. They also notice quotas that
   * `freeBytes` does not show.
   */
  readonly stores: Pick<LocalCore, 'isOutOfSpace'>[] = []
  private readonly disk: HostDisk
  private readonly report: (error: HarmonyError) => void
  /** `paused`: a store was refused a write, and needs `probeBytes` to continue. */
  private state: 'free' | 'low' | 'paused' = 'free'

  constructor(disk: HostDisk, report: (error: HarmonyError) => void) {
    this.disk = disk
    this.report = report
  }

  get isFull(): boolean {
    return this.lacksBytes() || this.stores.some(store => store.isOutOfSpace)
  }

  /** Whether too few bytes are free. If not, paused stores continue at their next attempt. */
  lacksBytes(): boolean {
    if (this.disk.freeBytes() >= (this.state === 'paused' ? probeBytes : freeBytesMin)) this.state = 'free'
    else if (this.state === 'free') {
      this.state = 'low'
      this.report(
        new HarmonyError('QUOTA', 'the disk is full, so this host is not ready: free space, or delete a room'),
      )
    }
    return this.state !== 'free'
  }

  onRefusedWrite(): void {
    this.state = 'paused'
  }
}
