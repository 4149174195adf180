/**
 * Latch coupling (or "crabbing"): how several threads change one B+ tree at once.
 *
 * One lock for the whole tree would let only one thread work. With a latch (a short exclusive lock)
 * on each page, threads in different leaves do not meet. But between leaving a parent and reaching
 * its child, a thread could be overtaken by a split that moves its key elsewhere. So it latches the
 * child before it releases the parent.
 *
 * 1. The optimistic descent keeps only the leaf. Nine of ten changes need no more.
 * 2. A change that turns out to need the parent (a split, a neighbour) has changed nothing yet. It
 *    releases everything and descends again, pessimistically. Now it keeps the ancestors from the
 *    last safe one on. A branch is safe if its parent is not affected, whatever happens to its
 *    child: it has room for any separator, or stays full enough without one. A deletion also
 *    latches, on the way down, the neighbour that an unsafe branch may borrow from or merge with.
 *
 * The latches that an insertion into a full leaf L holds, on the path root R, branch B, leaf L:
 *
 *   optimistic    R  >  R B  >  B  >  B L  >  L     L must split, and B is released: start again
 *   pessimistic   R  >  R B  >  B  >  B L           B is safe, so R is released; L splits under B
 *
 * `btree/change.ts` decides what happens to the pages, this class which of them are latched, and
 * `latched-pages.ts` has the latches. Readers take none (`shared-reader.ts`). See also
 * docs/internals/storage.md#threads.
 *
 * Why there is no deadlock
 * - Latches are taken from the root down, and a branch's only by a thread that holds its parent's.
 *   So a thread that waits for a branch waits for one that can only be waiting further down.
 * - A change holds one leaf and latches others only in step 2, while it holds their parent: first
 *   the neighbour under the same parent, then the one leaf to the right of both. That order ends at
 *   the last leaf. Only a thread that holds the parent waits for a neighbour on the left, so no
 *   other thread that descended to that leaf can need more latches; and a thread that holds it as
 *   its right-hand leaf has taken its last latch.
 * - No thread waits for a branch once it holds a leaf.
 *
 * Why no thread reaches a page that is gone: the only ways to it are its parent and the leaf before
 * it, and the thread that drops a page holds both. The root is checked again once it is latched: a
 * thread that replaces it holds the old root's latch.
 */

import { TreeChange } from '../btree/change.ts'
import type { ChangedTree } from '../btree/changed-tree.ts'
import { corrupt } from '../btree/overflow.ts'
import { kindLeaf } from '../btree/page.ts'
import { levelsMax } from '../btree/tree-core.ts'
import type { LatchedPages } from './latched-pages.ts'

/** Thrown when the optimistic descent has released a latch that the change needs. */
const needsAncestor = { needsAncestor: true }
/** In `frames`: the latch of this level has been released. */
const released = -1

export class CoupledChange extends TreeChange {
  private readonly latched: LatchedPages
  private isPessimistic = false

  constructor(tree: ChangedTree, latched: LatchedPages) {
    super(tree, latched)
    this.latched = latched
  }

  override run(key: Uint8Array, value: Uint8Array | undefined): number {
    this.isPessimistic = false
    try {
      return super.run(key, value)
    } catch (error) {
      if (error !== needsAncestor) throw error
    }
    this.isPessimistic = true
    return super.run(key, value)
  }

  protected override descend(key: Uint8Array, removes: boolean): void {
    const { core, latched, frames } = this
    const { pages } = core
    let page = core.root
    let frame = latched.hold(page)
    while (core.root !== page) {
      latched.finish()
      page = core.root
      frame = latched.hold(page)
    }
    for (let level = 0; level < levelsMax; level++) {
      frames.push(frame)
      this.path.push(page)
      const base = frame * pages.pageBytes
      const isLeaf = pages.kind(base) === kindLeaf
      if (level > 0) {
        if (!this.isPessimistic || (!isLeaf && this.isSafe(base, removes))) {
          latched.releaseAbove()
          for (let above = 0; above < level; above++) frames[above] = released
        } else if (!isLeaf && removes) this.neighboursOf(level)
      }
      if (isLeaf) return
      const position = pages.childPosition(base, key, core)
      this.positions.push(position)
      page = pages.child(base, position)
      frame = latched.hold(page)
    }
    throw corrupt(page)
  }

  protected override reach(level: number): void {
    if (level >= 0 && this.frames[level] === released) throw needsAncestor
  }

  /** A branch is safe if its parent is not affected, whatever happens to its child. */
  private isSafe(base: number, removes: boolean): boolean {
    const { pages } = this.core
    if (!removes) return this.takesAnySeparator(base)
    return pages.used(base) - pages.cellBytesMax >= pages.usable >>> 2
  }
}
