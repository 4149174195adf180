/**
 * A fast path for bulk inserts. Consecutive new keys of a batch that belong in the same leaf share
 * one descent, and only that leaf is pinned. The tree ends up as single changes (`change.ts`) would
 * leave it.
 *
 * The path stops before any change that needs more: a removal, a key that exists, an overflow
 * chain, or a leaf that has to be rebuilt or split. So it never supersedes a version.
 */
import type { PageId } from '../buffer-pool/page-source.ts'
import type { Change } from '../engine.ts'
import { HeldPages } from './held-pages.ts'
import { noBytes } from './insertion.ts'
import { corrupt } from './overflow.ts'
import { type Cell, emptyCell, kindLeaf, setLeafCell, slotBytes } from './page.ts'
import { levelsMax, type TreeCore } from './tree-core.ts'

export class NewKeys {
  private readonly core: TreeCore
  private readonly held: HeldPages
  private readonly cell: Cell = emptyCell()
  /** The branch whose separator bounds the leaf from above; 0 for the last leaf. */
  private fence = 0 as PageId
  private fencePosition = 0

  constructor(core: TreeCore) {
    this.core = core
    this.held = new HeldPages(core)
  }

  /**
   * Applies `changes[from]` and those after it that fit into the same leaf. Returns the index of
   * the first change that it has not applied.
   * @throws PageMiss and TOO_LARGE, before it changes anything.
   */
  insert(changes: readonly Change[], from: number): number {
    const { core, held, cell } = this
    const { pages } = core
    try {
      if (!this.take(changes[from]!)) return from
      const page = this.descend(cell.key)
      const frame = held.hold(page)
      const base = frame * pages.pageBytes
      let slot = this.freeSlot(base)
      if (slot < 0) return from
      held.reserve(0)
      held.edit(page, frame)
      for (let next = from + 1; ; next++) {
        pages.insertCell(base, slot, cell)
        if (next === changes.length || !this.take(changes[next]!)) return next
        slot = this.freeSlot(base)
        // A key before or after all of the leaf's may belong to another leaf.
        if (slot <= 0 || (slot === pages.count(base) && !this.isBeforeFence(cell.key))) return next
      }
    } finally {
      held.finish()
      cell.key = cell.value = noBytes
    }
  }

  /**
   * Fills `cell` from the change. False for a removal or a long entry. The search for a short key
   * reads no overflow chain, and so cannot miss a page.
   */
  private take({ key, value }: Change): boolean {
    if (value === undefined) return false
    const { pages } = this.core
    setLeafCell(this.cell, key, value, pages.keyInlineMax, pages.cellBytesMax)
    return !this.cell.long
  }

  private descend(key: Uint8Array): PageId {
    const { core } = this
    const { pages } = core
    let page = core.root
    this.fence = 0 as PageId
    for (let level = 0; level < levelsMax; level++) {
      const base = core.node(page) * pages.pageBytes
      if (pages.kind(base) === kindLeaf) return page
      const position = pages.childPosition(base, key, core)
      if (position + 1 < pages.count(base)) {
        this.fence = page
        this.fencePosition = position
      }
      page = pages.child(base, position)
    }
    throw corrupt(page)
  }

  /** Negative if the leaf has the cell's key, or cannot take the cell as it is. */
  private freeSlot(base: number): number {
    const { core, cell } = this
    const { pages } = core
    const fits = pages.comparePrefix(base, cell.key) === 0 && pages.gap(base) >= pages.bytesFor(base, cell) + slotBytes
    return fits ? ~pages.search(base, cell.key, core) : -1
  }

  /** Whether the key is below the leaf's upper bound. Also false if that branch was evicted. */
  private isBeforeFence(key: Uint8Array): boolean {
    const { core, fence } = this
    if (fence === 0) return true
    const frame = core.pool.find(fence)
    return frame >= 0 && core.pages.childPosition(frame * core.pages.pageBytes, key, core) === this.fencePosition
  }
}
