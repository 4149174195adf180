/**
 * Builds a run of the history (`mvcc.ts`): an immutable B+ tree of superseded versions, in the page
 * format of the main tree (`btree/page.ts`). This is bulk loading: the rows arrive sorted, the
 * leaves are filled from left to right, and the branches are then built level by level.
 *
 * Each page is written once, straight to the file, so a run takes no room in the cache until it is
 * read. Pages are not compressed: that would cost as much as everything else that the history does.
 */
import { copyInto, copyWords, viewOf } from '../../../base/bytes.ts'
import { type ChainPool, Chains } from '../btree/overflow.ts'
import {
  hintOf,
  kindBranch,
  kindLeaf,
  longFlag,
  Pages,
  pageHeaderBytes,
  separatorCell,
  slotBytes,
} from '../btree/page.ts'
import { PageEntries } from '../btree/page-entries.ts'
import type { PageId, PageSource } from '../buffer-pool/page-source.ts'
import type { Row } from '../engine.ts'

const noBytes = new Uint8Array(0)

/** Stands in for the buffer pool, with one frame. The next `create` or `flush` writes its page. */
class NewPages implements ChainPool {
  readonly pageBytes: number
  readonly arena: Uint8Array
  private readonly source: PageSource
  private page = 0 as PageId

  constructor(source: PageSource) {
    this.source = source
    this.pageBytes = source.pageBytes
    this.arena = new Uint8Array(source.pageBytes)
  }

  create(page: PageId): number {
    this.flush()
    this.page = page
    this.arena.fill(0)
    return 0
  }

  flush(): void {
    if (this.page !== 0) this.source.write(this.page, this.arena, 'current', true)
    this.page = 0 as PageId
  }

  discard(page: PageId): void {
    if (this.page === page) this.page = 0 as PageId
  }

  frameOf(): number {
    return 0
  }
}

interface Child {
  readonly page: PageId
  /** Greater than every key before this page, and not greater than those in it. */
  readonly separator: Uint8Array
}

export class RunBuilder {
  /** All pages that were made, in no order. */
  readonly made: PageId[] = []
  private readonly source: PageSource
  private readonly target: NewPages
  private readonly chains: Chains
  private readonly pages: Pages
  /**
   * The rows gathered for the next leaf: row i is bytes[starts[i], ends[i]), and its key has
   * keyBytes[i] bytes.
   */
  private bytes: Uint8Array
  private view: DataView
  private readonly starts: number[] = []
  private readonly keyBytes: number[] = []
  private readonly ends: number[] = []
  private count = 0
  /** The size of the pending rows' cells and slots, with whole keys. */
  private used = 0
  /** The length of the prefix that the pending rows' keys share. */
  private shared = 0
  /** Rows that `addCopy` has copied. */
  private copies: Uint8Array<ArrayBuffer>
  private copied = 0
  private leaf = 0 as PageId
  private leafBefore = 0 as PageId
  private separator: Uint8Array = noBytes
  private readonly leaves: Child[] = []

  constructor(source: PageSource) {
    this.source = source
    this.target = new NewPages(source)
    this.chains = new Chains(this.target, source)
    this.pages = new Pages(this.target.arena, source.pageBytes)
    this.copies = new Uint8Array(4 * source.pageBytes)
    this.bytes = this.copies
    this.view = viewOf(this.copies)
  }

  /**
   * Adds the row [key | value] in bytes[from, to). It must not change until the run is finished, and
   * all rows are in the same array.
   */
  add(bytes: Uint8Array, from: number, keyBytes: number, to: number): void {
    const { pages } = this
    const most = pages.keyInlineMax
    const local = Math.min(keyBytes, most)
    const size = slotBytes + (keyBytes > most ? 12 + local : 4 + to - from)
    if (bytes !== this.bytes) {
      this.bytes = bytes
      this.view = viewOf(bytes)
    }
    let { count } = this
    let shared = local
    if (count > 0) {
      shared = this.sharedWith(bytes, from, local)
      if (this.used + size - count * shared > pages.usable) {
        const next = this.source.allocate()
        const separator = this.separatorFor(from, keyBytes)
        this.writeLeaf(next)
        this.separator = separator
        this.leaf = next
        count = 0
        shared = local
      }
    }
    this.starts[count] = from
    this.keyBytes[count] = keyBytes
    this.ends[count] = to
    this.count = count + 1
    this.used += size
    this.shared = shared
  }

  /** As `add`, but copies the row, so the caller may reuse it. */
  addCopy({ key, keyBytes, value, valueFrom, valueTo }: Row): void {
    const at = this.copied
    const end = at + keyBytes + valueTo - valueFrom
    if (end > this.copies.length) {
      const larger = new Uint8Array(2 * end)
      larger.set(this.copies.subarray(0, at))
      this.copies = larger
    }
    copyInto(this.copies, at, key, 0, keyBytes)
    copyInto(this.copies, at + keyBytes, value, valueFrom, valueTo)
    this.add(this.copies, at, keyBytes, end)
    this.copied = end
    if (this.count > 1 || at === 0) return
    // This row began a new leaf. The rows before it are written, so their space can be reused.
    this.copies.copyWithin(0, at, end)
    this.starts[0] = 0
    this.ends[0] = end - at
    this.copied = end - at
  }

  /** Writes the last leaf and the branches above the leaves. Returns the root. */
  finish(): PageId {
    this.writeLeaf(0 as PageId)
    let children: readonly Child[] = this.leaves
    for (let level = 1; children.length > 1; level++) children = this.writeBranches(children, level)
    this.target.flush()
    return children[0]!.page
  }

  /** Gives up the run, and passes each page that it has allocated to `free`. */
  abandon(free: (page: PageId) => void): void {
    for (const page of this.made) free(page)
    if (this.leaf !== 0) free(this.leaf)
  }

  /** Writes bytes as an overflow chain (`btree/overflow.ts`). */
  writeBytes(bytes: Uint8Array): PageId {
    const first = this.chains.write(noBytes, 0, bytes, page => this.made.push(page))
    this.target.flush()
    return first
  }

  private sharedWith(key: Uint8Array, from: number, local: number): number {
    const { bytes, shared: before } = this
    const first = this.starts[0]!
    const most = Math.min(before, local)
    let shared = 0
    while (shared < most && bytes[first + shared] === key[from + shared]) shared++
    return shared
  }

  /** The shortest key above the last row, and not above the one at `from`. */
  private separatorFor(from: number, keyBytes: number): Uint8Array {
    const { bytes, count } = this
    const last = this.starts[count - 1]!
    let shared = 0
    while (bytes[last + shared] === bytes[from + shared]) shared++
    return bytes.slice(from, from + Math.min(shared + 1, keyBytes))
  }

  private writeLeaf(next: PageId): void {
    const { pages, bytes: rows, count } = this
    const { bytes, view, pageBytes } = pages
    const long = this.longCells()
    const page = this.leaf === 0 ? this.source.allocate() : this.leaf
    this.leaf = 0 as PageId
    this.made.push(page)
    this.target.create(page)
    pages.format(0, kindLeaf, 0)
    pages.setLeft(0, this.leafBefore)
    pages.setRight(0, next)
    const prefix = count > 1 ? this.shared : 0
    let heap = pageBytes - prefix
    copyInto(bytes, heap, rows, this.starts[0]!, this.starts[0]! + prefix)
    let slot = pageHeaderBytes
    for (let i = 0; i < count; i++) {
      const keyBytes = this.keyBytes[i]!
      const from = this.starts[i]! + prefix
      const chain = long?.get(i)
      let suffix = keyBytes - prefix
      if (chain === undefined) {
        const to = this.ends[i]!
        heap -= 4 + to - from
        view.setUint16(heap, suffix, true)
        view.setUint16(heap + 2, to - from - suffix, true)
        copyWords(view, heap + 4, this.view, from, to)
      } else {
        suffix = pages.keyInlineMax - prefix
        heap -= 12 + suffix
        view.setUint16(heap, suffix | longFlag, true)
        view.setUint16(heap + 2, keyBytes - pages.keyInlineMax, true)
        view.setUint32(heap + 4, this.ends[i]! - this.starts[i]! - keyBytes, true)
        view.setUint32(heap + 8, chain, true)
        copyInto(bytes, heap + 12, rows, from, from + suffix)
      }
      view.setInt32(slot, hintOf(rows, from, from + suffix), true)
      view.setUint16(slot + 4, heap, true)
      slot += slotBytes
    }
    view.setUint16(2, count, true)
    view.setUint32(12, heap, true)
    view.setUint16(20, prefix, true)
    // Marks the page as part of a run (`Pages.isOfRun`).
    bytes[22] = 1
    this.leaves.push({ page, separator: this.separator })
    this.leafBefore = page
    this.count = 0
    this.used = 0
  }

  /** Writes the chains of rows whose keys are too long for a page; undefined if there are none. */
  private longCells(): Map<number, PageId> | undefined {
    const { bytes, pages } = this
    let written: Map<number, PageId> | undefined
    for (let i = 0; i < this.count; i++) {
      const keyBytes = this.keyBytes[i]!
      if (keyBytes <= pages.keyInlineMax) continue
      const from = this.starts[i]!
      const key = bytes.subarray(from, from + keyBytes)
      const value = bytes.subarray(from + keyBytes, this.ends[i]!)
      const chain = this.chains.write(key, pages.keyInlineMax, value, page => this.made.push(page))
      written ??= new Map()
      written.set(i, chain)
    }
    return written
  }

  private writeBranches(children: readonly Child[], level: number): Child[] {
    const { pages, source } = this
    const entries = new PageEntries(pages)
    const branches: Child[] = []
    let first = children[0]!
    entries.clear(false)
    const write = (): void => {
      const page = source.allocate()
      this.made.push(page)
      this.target.create(page)
      pages.format(0, kindBranch, level)
      pages.setLeft(0, first.page)
      entries.build(0, 0, entries.count)
      pages.bytes[22] = 1
      branches.push({ page, separator: first.separator })
      entries.clear(false)
    }
    for (const child of children.slice(1)) {
      const cell = separatorCell(child.separator, pages.keyInlineMax)
      cell.child = child.page
      const at = entries.count
      entries.insert(at, cell)
      if (entries.size(0, at + 1) > pages.usable) {
        entries.remove(at)
        write()
        first = child
      } else if (cell.long) {
        const chain = this.chains.write(child.separator, cell.local, noBytes, page => this.made.push(page))
        entries.setChain(at, chain)
      }
    }
    write()
    return branches
  }
}
