/**
 * MVCC keeps old versions in *runs*: immutable B+ trees, each with the versions that were replaced
 * in one interval of time (`mvcc.ts`). This file merges neighbouring runs into one, so that a read
 * of the past has fewer runs to search. It drops no version. It is a k-way merge of their sorted
 * rows, done in short steps between other work. It reads each leaf once and then discards it from
 * the cache, so as not to evict pages that clients use.
 */
import { compareParts, copyInto } from '../../../base/bytes.ts'
import { kindLeaf, Pages } from '../btree/page.ts'
import { type LongEntries, TreeRow } from '../btree/row.ts'
import type { TreeCore } from '../btree/tree-core.ts'
import type { PageId } from '../buffer-pool/page-source.ts'
import type { Run } from './run.ts'
import { RunBuilder } from './run-builder.ts'

/** Rows for each step: a tenth of a millisecond. */
const rowsAtOnce = 128

export class RunMerge {
  readonly inputs: readonly Run[]
  readonly builder: RunBuilder
  private readonly readers: LeafReader[]
  /** Readers that have a row, in the order of their rows; undefined until all have read one. */
  private queue: LeafReader[] | undefined

  constructor(core: TreeCore, inputs: readonly Run[]) {
    this.inputs = inputs
    this.builder = new RunBuilder(core.source)
    this.readers = inputs.map(({ root }) => new LeafReader(core, root))
  }

  /** Returns true at the end. After a page miss, another call continues. @throws PageMiss */
  step(): boolean {
    const queue = this.begin()
    for (let rows = 0; rows < rowsAtOnce; rows++) {
      const reader = queue[0]
      if (reader === undefined) return true
      if (!reader.taken) {
        this.builder.addCopy(reader.row)
        reader.taken = true
      }
      const goesOn = reader.next()
      queue.shift()
      if (goesOn) enqueue(queue, reader)
    }
    return false
  }

  private begin(): LeafReader[] {
    if (this.queue !== undefined) return this.queue
    for (const reader of this.readers) if (reader.taken) reader.next()
    const queue: LeafReader[] = []
    for (const reader of this.readers) enqueue(queue, reader)
    this.queue = queue
    return queue
  }
}

function enqueue(queue: LeafReader[], reader: LeafReader): void {
  let at = queue.length
  while (at > 0 && compare(queue[at - 1]!.row, reader.row) > 0) at--
  queue.splice(at, 0, reader)
}

const compare = (a: TreeRow, b: TreeRow): number => compareParts(a.key, 0, a.keyBytes, b.key, 0, b.keyBytes)

/** Reads the rows of a run in order, from a copy of one leaf at a time. */
class LeafReader implements LongEntries {
  readonly row: TreeRow
  /** The merge has consumed the current row, or no row has been read yet. */
  taken = true
  private readonly core: TreeCore
  private readonly pages: Pages
  private page: PageId
  private slot = -1
  private count = 0

  constructor(core: TreeCore, root: PageId) {
    this.core = core
    this.pages = new Pages(new Uint8Array(core.pages.pageBytes), core.pages.pageBytes)
    this.row = new TreeRow(this.pages, this)
    this.page = root
  }

  /** Moves to the next row; false at the end. @throws PageMiss, before it has moved */
  next(): boolean {
    const { pages } = this
    if (this.slot + 1 >= this.count) {
      if (this.slot >= 0) {
        const right = pages.right(0)
        if (right === 0) return false
        this.load(right)
      } else this.load(this.firstLeaf())
    }
    this.row.at(this.slot + 1)
    this.slot++
    this.taken = false
    return true
  }

  private load(page: PageId): void {
    const { core, pages } = this
    const frame = core.node(page)
    copyInto(pages.bytes, 0, core.pool.bytes(frame), 0, pages.pageBytes)
    core.pool.discard(page)
    this.page = page
    this.slot = -1
    this.count = pages.count(0)
    this.row.enter(0)
  }

  private firstLeaf(): PageId {
    const { core } = this
    let { page } = this
    for (;;) {
      const base = core.node(page) * core.pages.pageBytes
      if (core.pages.kind(base) === kindLeaf) return page
      page = core.pages.left(base)
    }
  }

  keyAt(_base: number, slot: number): Uint8Array {
    const { pages } = this
    const cell = pages.cell(0, slot)
    const local = pages.localBytes(0, cell)
    const rest = pages.restBytes(0, cell)
    const key = new Uint8Array(local + rest)
    pages.copyLocal(0, cell, key, 0)
    key.set(this.chainOf(cell).subarray(0, rest), local)
    return key
  }

  valueAt(_base: number, slot: number): Uint8Array {
    const cell = this.pages.cell(0, slot)
    return this.chainOf(cell).subarray(this.pages.restBytes(0, cell))
  }

  private chainOf(cell: number): Uint8Array {
    const total = this.pages.restBytes(0, cell) + this.pages.valueBytes(cell)
    return this.core.chains.read(this.pages.chain(cell), total, total)
  }
}
