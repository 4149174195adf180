/**
 * Scan resistance: keeps long values that are read only once from flushing a full buffer pool. The
 * first time that such a value is loaded, it is refused: its frames are reused at once, and only
 * its first page's id is remembered. If it is loaded again while it is remembered, it stays. The
 * list is cleared whenever the refused values would have filled the pool.
 *
 * Reusing the same few frames is also faster, because they are still in the processor's caches.
 */
import type { PageId } from './page-source.ts'

export class Admission {
  /** The first pages of the values that were turned away. */
  private readonly refused = new Set<PageId>()
  /** The frames that these would have taken. */
  private frames = 0

  /** Whether a value of `pages` pages, just loaded into a pool of `capacity` frames, may stay. */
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
