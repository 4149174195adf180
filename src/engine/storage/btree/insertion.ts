/**
 * Insertion into the B+ tree. `descend` walks from the root to the key's leaf, and keeps the path.
 * `put` then takes the cheapest way that works:
 * 1. overwrite a value of the same length in place;
 * 2. add the cell (the key and its value, as a page stores them) to the leaf's free space;
 * 3. rebuild the leaf, which reclaims dead cells and recomputes the prefix of its keys;
 * 4. split the leaf, and insert a separator into its parent, which may have to split, too.
 *
 * A leaf splits in the middle, unless keys arrive in ascending order: then the left half would
 * never fill up, so it stays almost full. `change.ts` adds deletion, and has the invariants.
 */
import { assert } from '../../../base/assert.ts'
import type { PageId } from '../buffer-pool/page-source.ts'
import type { ChangedTree, PageAccess } from './changed-tree.ts'
import { clear } from './held-pages.ts'
import { corrupt } from './overflow.ts'
import { notThere, overwrite } from './overwrite.ts'
import { type Cell, emptyCell, kindBranch, kindLeaf, separatorCell, setLeafCell, slotBytes } from './page.ts'
import { PageEntries } from './page-entries.ts'
import { levelsMax } from './tree-core.ts'

export const noBytes = new Uint8Array(0)

export class TreeInsertion {
  protected readonly core: ChangedTree
  /** The path from the root down: frames, pages, and the position of the child taken. */
  protected readonly frames: number[] = []
  protected readonly path: PageId[] = []
  protected readonly positions: number[] = []
  protected readonly entries: PageEntries
  protected readonly held: PageAccess
  private readonly cell: Cell = emptyCell()

  constructor(core: ChangedTree, held: PageAccess) {
    this.core = core
    this.held = held
    this.entries = new PageEntries(core.pages)
  }

  protected descend(key: Uint8Array, _removes: boolean): void {
    const { pages } = this.core
    let page = this.core.root
    for (let level = 0; level < levelsMax; level++) {
      const frame = this.held.hold(page)
      this.frames.push(frame)
      this.path.push(page)
      const base = frame * pages.pageBytes
      if (pages.kind(base) === kindLeaf) return
      const position = pages.childPosition(base, key, this.core)
      this.positions.push(position)
      page = pages.child(base, position)
    }
    throw corrupt(page)
  }

  protected finish(): void {
    this.held.finish()
    clear(this.frames)
    clear(this.path)
    clear(this.positions)
    this.cell.key = noBytes
    this.cell.value = noBytes
  }

  /**
   * Announces, before anything is changed, that the change may extend up to this level. With latch
   * coupling, it throws if that level's latch has been released.
   */
  protected reach(_level: number): void {}

  protected base(level: number): number {
    return this.frames[level]! * this.core.pages.pageBytes
  }

  protected editLevel(level: number): number {
    this.held.edit(this.path[level]!, this.frames[level]!)
    return this.base(level)
  }

  /**
   * Writes the cell's overflow chain, if it has one, and reserves `made` frames for new pages. If
   * that fails, unlinks the chain again.
   */
  protected prepare(made: number, cell: Cell, key: Uint8Array, value: Uint8Array): void {
    this.writeChain(cell, key, value)
    try {
      this.held.reserve(made)
    } catch (error) {
      this.unlinkCell(cell)
      throw error
    }
  }

  private writeChain(cell: Cell, key: Uint8Array, value: Uint8Array): void {
    if (cell.long) cell.chain = this.core.chains.write(key, cell.local, value, page => this.held.made(page))
  }

  private unlinkCell(cell: Cell): void {
    if (cell.long) this.core.unlink(cell.chain as PageId, cell.restBytes + cell.valueBytes)
  }

  /**
   * Puts the key into the leaf that `descend` has reached. Returns the old value's length, or -1.
   */
  protected put(key: Uint8Array, value: Uint8Array): number {
    const { core, cell, entries } = this
    const { pages } = core
    const leaf = this.frames.length - 1
    const base = this.base(leaf)
    const slot = pages.search(base, key, core)
    const exists = slot >= 0
    const index = exists ? slot : ~slot
    setLeafCell(cell, key, value, pages.keyInlineMax, pages.cellBytesMax)
    let previous = -1
    let oldRest = 0
    let oldChain = 0 as PageId
    if (exists) {
      core.hashIndex?.found(this.path[leaf]!, slot, core.hashIndex.shape)
      const replaced = overwrite(core, this.held, this.path[leaf]!, this.frames[leaf]!, slot, value)
      if (replaced !== notThere) return replaced
      const old = pages.cell(base, slot)
      previous = pages.valueBytes(old)
      oldRest = pages.restBytes(base, old)
      oldChain = this.supersede(old)
    }
    const begins = exists || pages.comparePrefix(base, key) === 0
    if (begins && pages.gap(base) >= pages.bytesFor(base, cell) + (exists ? 0 : slotBytes)) {
      this.prepare(0, cell, key, value)
      this.editLevel(leaf)
      if (exists) pages.replaceCell(base, slot, cell)
      else pages.insertCell(base, index, cell)
    } else {
      entries.clear(true)
      entries.append(base)
      if (exists) entries.remove(index)
      entries.insert(index, cell)
      if (entries.size(0, entries.count) <= pages.usable) {
        this.prepare(0, cell, key, value)
        if (cell.long) entries.setChain(index, cell.chain)
        this.editLevel(leaf)
        entries.build(base, 0, entries.count)
      } else this.split(key, value, index)
    }
    if (oldChain !== 0) this.supersedeChain(oldChain, previous, oldRest)
    return previous
  }

  /**
   * Passes the value in this cell to MVCC's history of old versions, before it is replaced or
   * removed. For a long value it only returns the chain, for `supersedeChain` after the change.
   * Otherwise returns 0.
   */
  protected supersede(cell: number): PageId {
    const { pages, superseded } = this.core
    if (pages.isLong(cell)) return pages.chain(cell)
    if (superseded !== undefined) {
      const at = pages.inlineValue(cell)
      superseded.value(pages.bytes, at, at + pages.valueBytes(cell))
    }
    return 0 as PageId
  }

  protected supersedeChain(first: PageId, valueBytes: number, restBytes: number): void {
    const total = valueBytes + restBytes
    if (this.core.superseded?.chain(first, total, restBytes) !== true) this.core.unlink(first, total)
  }

  /** `entries` holds the leaf with the new cell, which is too much for one page. */
  private split(key: Uint8Array, value: Uint8Array, index: number): void {
    const { core, cell, entries } = this
    const { pages } = core
    const leaf = this.frames.length - 1
    const base = this.base(leaf)
    this.reach(leaf - 1)
    const next = pages.right(base)
    const isAscending = (next === 0 && index === entries.count - 1) || pages.continuesRun(base, index)
    const cut = entries.cut(false, isAscending ? index + 1 : 0)
    assert(cut > 0, 'an overfull leaf cannot be split')
    const whole = this.separator(cut, index, key)
    const separator = separatorCell(whole, pages.keyInlineMax)
    const nextFrame = next === 0 ? -1 : this.held.hold(next)
    this.writeChain(cell, key, value)
    try {
      this.prepare(1 + this.splitsAbove(leaf), separator, whole, noBytes)
    } catch (error) {
      this.unlinkCell(cell)
      throw error
    }
    if (cell.long) entries.setChain(index, cell.chain)
    this.editLevel(leaf)
    const right = this.held.create(kindLeaf, 0)
    entries.build(right.base, cut, entries.count)
    entries.build(base, 0, cut)
    pages.setRight(right.base, next)
    pages.setLeft(right.base, this.path[leaf]!)
    pages.setRight(base, right.page)
    if (nextFrame >= 0) {
      this.held.edit(next, nextFrame)
      pages.setLeft(nextFrame * pages.pageBytes, right.page)
    }
    separator.child = right.page
    this.insertSeparator(leaf - 1, separator)
  }

  /** The most pages that a split of this level can create above it. */
  private splitsAbove(level: number): number {
    let made = 0
    for (let above = level - 1; above >= 0; above--) {
      if (this.takesAnySeparator(this.base(above))) return made
      made++
    }
    return made + 1
  }

  /** Whether this branch has room for the largest possible separator, and so cannot split. */
  protected takesAnySeparator(base: number): boolean {
    const { pages } = this.core
    const spare = pages.gap(base) + pages.dead(base)
    // Assume the worst: that the keys will no longer share a prefix.
    return spare >= pages.cellBytesMax + pages.count(base) * pages.prefixBytes(base)
  }

  /**
   * The shortest key greater than entry cut-1 and not greater than entry cut. Entry `own` has no
   * chain yet; its key is `key`.
   */
  protected separator(cut: number, own: number, key: Uint8Array): Uint8Array {
    const { entries } = this
    const shared = entries.shared(cut - 1, cut)
    const local = entries.key(cut)
    if (shared < local.length) return local.slice(0, shared + 1)
    const restOf = (index: number): Uint8Array => {
      if (index === own) return key.subarray(local.length)
      const rest = entries.restBytes(index)
      if (rest === 0) return noBytes
      return this.core.chains.read(entries.chain(index) as PageId, rest + entries.valueBytes(index), rest)
    }
    const [left, right] = [restOf(cut - 1), restOf(cut)]
    let common = 0
    while (common < left.length && left[common] === right[common]) common++
    const whole = new Uint8Array(local.length + common + 1)
    whole.set(local)
    whole.set(right.subarray(0, common + 1), local.length)
    return whole
  }

  /** The child on the path was split; `separator` leads to its right half. */
  private insertSeparator(level: number, separator: Cell): void {
    const { core, entries } = this
    const { pages } = core
    if (level < 0) {
      const top = this.held.create(kindBranch, pages.level(this.base(0)) + 1)
      pages.setLeft(top.base, core.root)
      pages.insertCell(top.base, 0, separator)
      core.root = top.page
      return
    }
    const base = this.editLevel(level)
    const slot = this.positions[level]! + 1
    const begins = pages.comparePrefix(base, separator.key) === 0
    if (begins && pages.gap(base) >= pages.bytesFor(base, separator) + slotBytes) {
      pages.insertCell(base, slot, separator)
      return
    }
    entries.clear(false)
    entries.append(base)
    entries.insert(slot, separator)
    if (entries.size(0, entries.count) <= pages.usable) {
      entries.build(base, 0, entries.count)
      return
    }
    const cut = entries.cut(true, slot === entries.count - 1 ? slot : 0)
    assert(cut > 0, 'an overfull branch cannot be split')
    const up = this.entryCell(cut)
    const right = this.held.create(kindBranch, pages.level(base))
    pages.setLeft(right.base, up.child)
    entries.build(right.base, cut + 1, entries.count)
    entries.build(base, 0, cut)
    up.child = right.page
    this.insertSeparator(level - 1, up)
  }

  protected entryCell(index: number): Cell {
    const { entries } = this
    const key = entries.key(index)
    const long = entries.isLong(index)
    const cell = emptyCell()
    cell.key = key
    cell.local = key.length
    cell.long = long
    cell.restBytes = entries.restBytes(index)
    cell.chain = long ? entries.chain(index) : 0
    cell.child = entries.child(index)
    return cell
  }
}
