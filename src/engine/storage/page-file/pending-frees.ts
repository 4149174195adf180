/**
 * Extents that the newest state no longer uses, but some checkpoint does. An extent was written for
 * checkpoint b ("born") and replaced in checkpoint d ("died"), so the checkpoints b ≤ c < d reach
 * it. It is free once checkpoint d is durable; at once if b = d. An extent that a copy holds
 * (`PageStore.copy`) is free when that has let it go, too.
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
  /** By first sector. */
  private readonly dying = new Map<number, Dying>()

  /** By first sector. `isDead`: only the copy uses it. */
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

  letGo({ sector, sectors }: Extent): void {
    if (this.held.get(sector)?.isDead === true) this.space.release(sector, sectors)
    this.held.delete(sector)
  }

  /**
   * Frees an extent that checkpoint `died` no longer uses, or keeps it for older checkpoints. The
   * current epoch may drop an extent before the closing one does. The second call, with the lower
   * number, then counts.
   */
  bury(extent: Extent | undefined, died: number): void {
    if (extent === undefined) return
    if (extent.epoch < died) this.dying.set(extent.sector, { extent, died })
    else this.release(extent)
  }

  /** @param durable The newest durable checkpoint. */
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
