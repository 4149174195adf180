/**
 * Delays freeing an extent of the page file until no checkpoint needs it. If an extent was written
 * for checkpoint b and replaced in checkpoint d (`died`), the checkpoints b ≤ c < d reach it, and a
 * crash may return to one of them. So it is free once checkpoint d is durable; at once if b = d. An
 * extent that a snapshot's copy of a page shares (`PageStore.copy`) also waits until that copy is
 * freed.
 */
import { assert } from '../../../base/assert.ts'
import type { Extent } from './extent-format.ts'
import type { FreeSpace } from './free-space.ts'

interface Dying {
  readonly extent: Extent
  readonly died: number
}

export class PendingFrees {
  private readonly space: FreeSpace
  /** Extents that wait for a checkpoint to become durable, by first sector. */
  private readonly dying = new Map<number, Dying>()

  /** Extents that copies share, by first sector. `isDead`: only the copy still uses it. */
  private readonly held = new Map<number, { readonly extent: Extent; isDead: boolean }>()

  constructor(space: FreeSpace) {
    this.space = space
  }

  get extents(): readonly Extent[] {
    return [...this.dying.values(), ...this.held.values()].map(({ extent }) => extent)
  }

  hold(extent: Extent, isDead: boolean): void {
    assert(!this.held.has(extent.sector), 'an extent has one copy at most')
    this.held.set(extent.sector, { extent, isDead })
  }

  dropHold({ sector, sectors }: Extent): void {
    if (this.held.get(sector)?.isDead === true) this.space.release(sector, sectors)
    this.held.delete(sector)
  }

  /**
   * Frees an extent that checkpoint `died` no longer uses, or keeps it for older checkpoints. The
   * current epoch may drop an extent before the closing one does. The second call, with the lower
   * number, then counts.
   */
  retire(extent: Extent | undefined, died: number): void {
    if (extent === undefined) return
    if (extent.epoch < died) this.dying.set(extent.sector, { extent, died })
    else this.release(extent)
  }

  /** Frees the extents that only checkpoints before `durable`, the newest durable one, reach. */
  releaseDead(durable: number): void {
    for (const { extent, died } of this.dying.values()) if (died <= durable) this.release(extent)
  }

  private release({ sector, sectors }: Extent): void {
    this.dying.delete(sector)
    const held = this.held.get(sector)
    if (held === undefined) this.space.release(sector, sectors)
    else held.isDead = true
  }
}
