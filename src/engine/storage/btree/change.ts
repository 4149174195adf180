/**
 * One change of the B+ tree: puts or removes a key, and keeps the tree balanced. The base class
 * (`insertion.ts`) splits full pages; this file has the deletion. A page that would be less than a
 * quarter full merges with a neighbour, which takes a separator from the parent and may leave that
 * too empty in turn. If the two are too large for one page, they share their entries evenly.
 *
 * Invariants
 * - A change first visits and pins every page that it may need. Page misses and errors come only
 *   from that phase, before anything is changed. Then it reserves frames and runs to its end
 *   without interruption. So a change is atomic, whatever misses it meets.
 * - Every page that it changes is marked as being written (`beginWrite`) until the whole change is
 *   done: readers in other threads never see half a split.
 * - The overflow chain of a replaced or removed value is only unlinked: queued to be freed at the
 *   end of the batch. Freeing it here could miss a page.
 * - An empty leaf remains only as the root, or as its parent's only child.
 */
import type { PageId } from '../buffer-pool/page-source.ts'
import type { ChangedTree, PageAccess } from './changed-tree.ts'
import { clear } from './held-pages.ts'
import { noBytes, TreeInsertion } from './insertion.ts'
import { notThere, overwriteKnown } from './overwrite.ts'
import { type Cell, emptyCell, separatorCell, slotBytes } from './page.ts'
import { PageEntries } from './page-entries.ts'

/** A node and the neighbour under the same parent that it may borrow from or merge with. */
interface Neighbours {
  readonly left: number
  readonly right: number
  readonly leftPage: PageId
  readonly rightPage: PageId
  /** Slot in the parent of the separator between them. */
  readonly slot: number
  readonly siblingIsRight: boolean
}

export class TreeChange extends TreeInsertion {
  private readonly parentEntries: PageEntries
  private readonly neighbours: (Neighbours | undefined)[] = []

  constructor(core: ChangedTree, held: PageAccess) {
    super(core, held)
    this.parentEntries = new PageEntries(core.pages)
  }

  /**
   * Value undefined removes the key. Returns the length of the previous value, or -1.
   * @throws PageMiss
   */
  run(key: Uint8Array, value: Uint8Array | undefined): number {
    try {
      const previous = value === undefined ? notThere : overwriteKnown(this.core, this.held, key, value)
      if (previous !== notThere) return previous
      this.descend(key, value === undefined)
      return value === undefined ? this.remove(key) : this.put(key, value)
    } finally {
      this.finish()
    }
  }

  /**
   * Reports the frames on the path to a key's leaf, so that the caller can pin them.
   * @throws PageMiss
   */
  touch(key: Uint8Array, pinned: (frame: number) => void): void {
    try {
      this.descend(key, false)
      for (const frame of this.frames) pinned(frame)
    } finally {
      this.finish()
    }
  }

  protected override finish(): void {
    super.finish()
    clear(this.neighbours)
  }

  private remove(key: Uint8Array): number {
    const { core, entries } = this
    const { pages } = core
    const level = this.frames.length - 1
    const base = this.base(level)
    const slot = pages.search(base, key, core)
    if (slot < 0) return -1
    const old = pages.cell(base, slot)
    const previous = pages.valueBytes(old)
    const oldRest = pages.restBytes(base, old)
    const oldChain = this.supersede(old)
    const at = this.underflowsWithout(level, slot) ? this.neighboursOf(level) : undefined
    if (at === undefined) this.removeAlone(level, slot)
    else {
      entries.clear(true)
      entries.append(at.left)
      const removed = at.siblingIsRight ? slot : entries.count + slot
      entries.append(at.right)
      entries.remove(removed)
      const siblingCount = pages.count(at.siblingIsRight ? at.right : at.left)
      if (this.shouldMerge(siblingCount === 0 || siblingCount === entries.count)) {
        this.mergeLeaves(level, at)
      } else if (!this.shareLeaves(level, at)) this.removeAlone(level, slot)
    }
    if (oldChain !== 0) this.supersedeChain(oldChain, previous, oldRest)
    return previous
  }

  /** Removes the cell without rebalancing. */
  private removeAlone(level: number, slot: number): void {
    this.held.reserve(0)
    this.core.pages.removeCell(this.editLevel(level), slot)
  }

  /** Would the page be less than a quarter full without this slot? */
  private underflowsWithout(level: number, slot: number): boolean {
    const { pages } = this.core
    if (level === 0) return false
    const base = this.base(level)
    const left = pages.used(base) - slotBytes - pages.cellBytes(base, pages.cell(base, slot))
    return left < pages.usable >>> 2
  }

  /**
   * Pins the neighbour of the node at this level; undefined if it is an only child.
   * @throws PageMiss
   */
  protected neighboursOf(level: number): Neighbours | undefined {
    const { pages } = this.core
    this.reach(level - 1)
    const parent = this.base(level - 1)
    const position = this.positions[level - 1]!
    const count = pages.count(parent)
    if (count === 0) return undefined
    const siblingIsRight = position + 1 < count
    const slot = siblingIsRight ? position + 1 : position
    const siblingPage = pages.child(parent, siblingIsRight ? position + 1 : position - 1)
    const sibling = this.held.hold(siblingPage) * pages.pageBytes
    const mine = this.base(level)
    const page = this.path[level]!
    return siblingIsRight
      ? { left: mine, right: sibling, leftPage: page, rightPage: siblingPage, slot, siblingIsRight }
      : { left: sibling, right: mine, leftPage: siblingPage, rightPage: page, slot, siblingIsRight }
  }

  /**
   * Two pages merge only with room to spare, or the next insertion would split them again; but an
   * empty page always merges.
   */
  private shouldMerge(oneIsEmpty: boolean): boolean {
    const { entries } = this
    const { usable } = this.core.pages
    return entries.size(0, entries.count) <= (oneIsEmpty ? usable : usable - (usable >>> 3))
  }

  /**
   * `entries` holds the content of both leaves. The left one takes it, and the right one is
   * dropped.
   */
  private mergeLeaves(level: number, at: Neighbours): void {
    const { core, entries } = this
    const { pages } = core
    const next = pages.right(at.right)
    const nextFrame = next === 0 ? -1 : this.held.hold(next)
    this.planAbove(level - 1, at.slot)
    this.held.reserve(0)
    const left = this.editAt(at.leftPage, at.left)
    entries.build(left, 0, entries.count)
    pages.setRight(left, next)
    if (nextFrame >= 0) {
      this.held.edit(next, nextFrame)
      pages.setLeft(nextFrame * pages.pageBytes, at.leftPage)
    }
    const parent = this.editLevel(level - 1)
    const separator = pages.cell(parent, at.slot)
    if (pages.isLong(separator)) core.unlink(pages.chain(separator), pages.restBytes(parent, separator))
    this.held.drop(at.rightPage)
    pages.removeCell(parent, at.slot)
    this.rebalanceBranch(level - 1)
  }

  /**
   * Divides `entries` evenly between the two leaves. Returns false, and changes nothing, if they do
   * not fit, or the parent has no room for the new separator.
   */
  private shareLeaves(level: number, at: Neighbours): boolean {
    const { core, entries, parentEntries } = this
    const { pages } = core
    const cut = entries.cut(false)
    if (cut < 0) return false
    const whole = this.separator(cut, -1, noBytes)
    const separator = separatorCell(whole, pages.keyInlineMax)
    separator.child = at.rightPage
    const parent = this.base(level - 1)
    if (!this.stageReplacement(parent, at.slot, separator)) return false
    this.prepare(0, separator, whole, noBytes)
    if (separator.long) parentEntries.setChain(at.slot, separator.chain)
    const old = pages.cell(parent, at.slot)
    if (pages.isLong(old)) core.unlink(pages.chain(old), pages.restBytes(parent, old))
    this.editLevel(level - 1)
    parentEntries.build(parent, 0, parentEntries.count)
    entries.build(this.editAt(at.leftPage, at.left), 0, cut)
    entries.build(this.editAt(at.rightPage, at.right), cut, entries.count)
    return true
  }

  private editAt(page: PageId, base: number): number {
    this.held.edit(page, base / this.core.pages.pageBytes)
    return base
  }

  /** Puts the parent's cells, with one replaced, into `parentEntries`. False if they do not fit. */
  private stageReplacement(parent: number, slot: number, cell: Cell): boolean {
    const { parentEntries } = this
    parentEntries.clear(false)
    parentEntries.append(parent)
    parentEntries.remove(slot)
    parentEntries.insert(slot, cell)
    return parentEntries.size(0, parentEntries.count) <= this.core.pages.usable
  }

  /**
   * Pins the pages needed if this branch loses the cell in `slot`, and in turn those above it.
   * @throws PageMiss
   */
  private planAbove(level: number, slot: number): void {
    let lost = slot
    for (let above = level; above > 0; above--) {
      if (!this.underflowsWithout(above, lost)) return
      const neighbours = this.neighboursOf(above)
      if (neighbours === undefined) return
      this.neighbours[above] = neighbours
      lost = neighbours.slot
    }
  }

  /** Rebalances the branch at this level after it has lost a cell. */
  private rebalanceBranch(level: number): void {
    const { core, entries, parentEntries } = this
    const { pages } = core
    const base = this.base(level)
    if (level === 0) {
      if (pages.count(base) > 0) return
      this.held.drop(core.root)
      core.root = pages.left(base)
      return
    }
    const at = this.neighbours[level]
    if (at === undefined) return
    const parent = this.base(level - 1)
    const between = pages.cell(parent, at.slot)
    // The separator between the two branches comes down from the parent, between their entries.
    const down = emptyCell()
    down.local = pages.localBytes(parent, between)
    down.key = new Uint8Array(down.local)
    pages.copyLocal(parent, between, down.key, 0)
    down.long = pages.isLong(between)
    down.restBytes = pages.restBytes(parent, between)
    down.chain = down.long ? pages.chain(between) : 0
    down.child = pages.left(at.right)
    entries.clear(false)
    entries.append(at.left)
    entries.insert(entries.count, down)
    entries.append(at.right)
    if (this.shouldMerge(pages.count(at.left) === 0 || pages.count(at.right) === 0)) {
      entries.build(this.editAt(at.leftPage, at.left), 0, entries.count)
      this.held.drop(at.rightPage)
      pages.removeCell(this.editLevel(level - 1), at.slot)
      this.rebalanceBranch(level - 1)
      return
    }
    const cut = entries.cut(true)
    if (cut < 0) return
    const up = this.entryCell(cut)
    const firstOfRight = up.child
    up.child = at.rightPage
    if (!this.stageReplacement(parent, at.slot, up)) return
    this.editLevel(level - 1)
    parentEntries.build(parent, 0, parentEntries.count)
    this.editAt(at.rightPage, at.right)
    pages.setLeft(at.right, firstOfRight)
    entries.build(at.right, cut + 1, entries.count)
    entries.build(this.editAt(at.leftPage, at.left), 0, cut)
  }
}
