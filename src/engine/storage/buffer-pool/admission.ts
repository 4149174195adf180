/**
 * Decides which long values stay in a full pool: those that are loaded again before the values that
 * were turned away would have filled it. A value that is read once would push out several pages
 * that may be needed again, and write to memory that has long left the processor's caches.
 */
import type { PageId } from './page-source.ts'

export class Admission {
  /** The first pages of the values that were turned away. */
  private readonly refused = new Set<PageId>()
  /** The frames that these would have taken. */
  private frames = 0

  /** A value of so many `pages` was loaded into a pool with `capacity` frames. */
  admits(first: PageId, pages: number, capacity: number): boolean {
    if (this.refused.has(first)) return true
    if (this.frames >= capacity) {
      this.refused.clear()
      this.frames = 0
    }
    this.refused.add(first)
    this.frames += pages
    return false
  }
}
