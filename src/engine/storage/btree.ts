/**
 * The B+ tree: an ordered map from bytes to bytes that can be larger than memory.
 *
 * A lookup should read few pages from disk, and a range should be cheap to scan. So each node is
 * one page with many keys. Leaves hold the keys and values, and are linked to their neighbours.
 * Branches hold only separators, which direct a search to one child. Keys sort as unsigned bytes.
 *
 * A leaf that overflows splits, and its parent gets a new separator: the shortest key that divides
 * the halves. With room for three keys in a leaf, inserting "cat" does this:
 *
 *             [ m ]                                [ c | m ]
 *            /     \                             /     |     \
 *   [ant bee dog] - [mole owl]        [ant bee] - [cat dog] - [mole owl]
 *
 * A full parent splits in turn, and a split of the root adds a level, so all leaves stay at one
 * depth. A page that a deletion leaves less than a quarter full merges with a neighbour or borrows
 * from it, and a root with one child is removed.
 *
 * Pages come from the buffer pool, and nothing here waits. If a page is not in memory, the pool's
 * `miss` is thrown; `page-waits.ts` loads the page and calls the same function again. This file has
 * the tree's interface and its batches, and docs/internals/storage.md the design.
 *
 *   btree/page.ts               the layout of a page, and the search in it
 *   btree/read.ts               gets, scans and counts
 *   btree/insertion.ts          puts and splits
 *   btree/change.ts             deletions, merges and borrowing
 *   btree/overflow.ts           values and keys that are too long for a page
 *   btree/new-keys.ts           several new keys for one leaf, with one descent
 *   btree/bloom-filters.ts      Bloom filters of leaves that are not in memory
 *   btree/snapshots.ts          older states for readers, by copy-on-write
 *   btree/verify.ts             checks the whole tree
 *   threads/latch-coupling.ts   several threads change the tree at once
 *
 * Invariants
 * - A single change is atomic. A batch is a sequence of changes. It first touches and pins the
 *   pages that it will need; only if those do not fit into the pool can it meet a miss between its
 *   changes. It can also meet one after them, when it frees long values. `midway` is then true
 *   until the batch ends: the tree is valid, but readers wait, or read a snapshot taken before it.
 * - Leaves are linked both ways; all leaves have the same depth; `get` returns a copy.
 *
 * Caveats: a scan restarts after each miss, so the leaves that one operation visits should fit into
 * the pool. The root moves: read `root` at the moment of the checkpoint.
 */
import { assert } from '../../base/assert.ts'
import { HarmonyError } from '../../base/errors.ts'
import type { FilterStatus } from './btree/bloom-filters.ts'
import { TreeChange } from './btree/change.ts'
import { HeldPages } from './btree/held-pages.ts'
import { NewKeys } from './btree/new-keys.ts'
import { ReadMemo } from './btree/overflow.ts'
import { countRange, findRow, readKey, readRange } from './btree/read.ts'
import type { TreeSnapshot } from './btree/snapshots.ts'
import { TreeCore } from './btree/tree-core.ts'
import type { BufferPool } from './buffer-pool/buffer-pool.ts'
import type { PageId, PageSource } from './buffer-pool/page-source.ts'
import type { Change, Counted, Counting, Row, View } from './engine.ts'
import type { Superseded } from './mvcc/superseded.ts'
import type { ParallelWriter } from './threads/parallel-batch.ts'

/** The read methods of the tree and of its snapshots. */
export interface TreeReader {
  /** @throws PageMiss */
  get(key: Uint8Array): Uint8Array | undefined
  /** As `View.find` (`engine.ts`). @throws PageMiss */
  find(key: Uint8Array): Row | undefined
  /** As `View.scan` (`engine.ts`). @throws PageMiss */
  scan: View['scan']
  /** As `View.count` (`engine.ts`). @throws PageMiss */
  count(from: Uint8Array, to: Uint8Array, counting: Counting): Counted
}

/** An earlier state of the tree; reads as `TreeReader`. */
export interface BTreeSnapshot extends TreeReader {
  readonly root: PageId
  /** Frees its copies of pages. It must not be read afterwards. */
  release(): void
}

/** By how much a batch has changed the number of keys, and the length of all keys and values. */
export interface BatchDelta {
  readonly keys: number
  readonly bytes: number
}

/** A running batch of changes. */
export interface TreeBatch {
  /**
   * Continues the batch and returns the sum of its changes at the end.
   * @throws PageMiss: load the page and call again.
   */
  run(): BatchDelta
  /** True from the first change until `run` returns. */
  readonly midway: boolean
  /**
   * Releases pins after an error; changes already made stay in the tree. Not needed after `run` has
   * returned.
   */
  abandon(): void
}

export interface BTreeOptions {
  readonly pool: BufferPool
  /** The source that the pool reads from. */
  readonly source: PageSource
  /** Undefined: starts an empty tree. */
  readonly root: PageId | undefined
  /** The applied index of this tree, for readers in other threads. Default: 0. */
  readonly applied?: number
  /** Receives the versions that commits supersede. */
  readonly superseded?: Superseded | undefined
}

export class BTree implements TreeReader {
  /**
   * For MVCC (`storage/mvcc/`), whose trees of old versions share this tree's pool and its code for
   * reading.
   */
  readonly core: TreeCore
  private readonly change: TreeChange
  private readonly newKeys: NewKeys

  constructor({ pool, source, root, applied = 0, superseded }: BTreeOptions) {
    this.core = new TreeCore(pool, source, root ?? (0 as PageId), superseded)
    this.change = new TreeChange(this.core, new HeldPages(this.core))
    this.newKeys = new NewKeys(this.core)
    pool.signals?.endChange(this.core.root, applied)
  }

  get root(): PageId {
    return this.core.root
  }

  get(key: Uint8Array): Uint8Array | undefined {
    return readKey(this.core, this.core.root, undefined, key)
  }

  find(key: Uint8Array): Row | undefined {
    return findRow(this.core, this.core.root, undefined, key)
  }

  scan(...[from, to, reverse, visit, leavesLong]: Parameters<View['scan']>): void {
    readRange(this.core, this.core.root, undefined, from, to, reverse, visit, leavesLong)
  }

  count(from: Uint8Array, to: Uint8Array, counting: Counting): Counted {
    return countRange(this.core, this.core.root, undefined, from, to, counting)
  }

  /**
   * Returns the length of the previous value. For sources that never miss; use `batch` with others.
   */
  set(key: Uint8Array, value: Uint8Array): number | undefined {
    return this.one(key, value)
  }

  /** Returns the length of the previous value. As `set`. */
  delete(key: Uint8Array): number | undefined {
    return this.one(key, undefined)
  }

  /**
   * @param applied The applied index that readers in other threads see after the batch; undefined:
   *   unchanged.
   * @param parallel Lets other threads apply a part of a large batch.
   */
  batch(changes: readonly Change[], applied?: number, parallel?: ParallelWriter): TreeBatch {
    return new Batch(this.core, this.change, this.newKeys, changes, applied, parallel)
  }

  /** Retains the current state. Not while a batch is midway. Costs nothing until pages change. */
  snapshot(): BTreeSnapshot {
    const { core } = this
    return new Snapshot(core, core.snapshots.take(core.root, core.hashIndex.shape))
  }

  /**
   * A memo keeps the parts of long values and keys that an operation has read from one attempt to
   * the next, so that a value larger than the pool can be read. Open it at the operation's first
   * miss, pass it to `within` for each attempt, and close it at the end.
   */
  openMemo(): ReadMemo {
    const memo = new ReadMemo()
    this.core.chains.memos.add(memo)
    return memo
  }

  within<T>(memo: ReadMemo | undefined, operation: () => T): T {
    const { chains } = this.core
    const outer = chains.memo
    chains.memo = memo
    try {
      return operation()
    } finally {
      chains.memo = outer
    }
  }

  closeMemo(memo: ReadMemo): void {
    this.core.chains.memos.delete(memo)
  }

  /** Undefined if the cache is too small for filters. */
  filterStatus(): FilterStatus | undefined {
    return this.core.filters?.status()
  }

  /** Retained snapshots, and the pages that are kept only for them. */
  get held(): { readonly states: number; readonly pages: number } {
    const { count, pagesKept } = this.core.snapshots
    return { states: count, pages: pagesKept }
  }

  /**
   * Allocated pages that the root does not reach: copies for snapshots, and pages that are freed
   * when those are released. A reopened tree has none.
   */
  keptPages(): Iterable<PageId> {
    return this.core.keptPages()
  }

  private one(key: Uint8Array, value: Uint8Array | undefined): number | undefined {
    checkKey(key)
    const previous = this.change.run(key, value)
    this.core.pool.signals?.endChange(this.core.root, undefined)
    this.core.freeUnlinked()
    return previous < 0 ? undefined : previous
  }
}

/** After this many new keys in a row, a batch tries `NewKeys`. A wrong guess costs a descent. */
const newKeysBeforeRun = 3

class Batch implements TreeBatch {
  private readonly core: TreeCore
  private readonly change: TreeChange
  private readonly newKeys: NewKeys
  private changes: readonly Change[]
  private readonly applied: number | undefined
  /** Cleared once other threads were offered the batch, so that a retry does not offer it again. */
  private parallel: ParallelWriter | undefined
  /** Other threads have made some of the changes. */
  private begun = false
  private hasEnded = false
  private readonly pins = new Set<number>()
  private memo: ReadMemo | undefined
  private touched = 0
  private at = 0
  private newInRow = 0
  private keys = 0
  private bytes = 0

  constructor(
    core: TreeCore,
    change: TreeChange,
    newKeys: NewKeys,
    changes: readonly Change[],
    applied: number | undefined,
    parallel: ParallelWriter | undefined,
  ) {
    this.parallel = parallel
    this.core = core
    this.change = change
    this.newKeys = newKeys
    this.changes = changes
    this.applied = applied
    for (let i = 0; i < changes.length; i++) checkKey(changes[i]!.key)
  }

  get midway(): boolean {
    return (this.begun || this.at > 0) && !this.hasEnded
  }

  run(): BatchDelta {
    const { core } = this
    const { chains, pool } = core
    chains.memo = this.memo
    try {
      if (this.parallel !== undefined) this.writeInParallel(this.parallel)
      const { changes } = this
      if (pool.waits && changes.length > 1) this.touch()
      while (this.at < changes.length)
        if (this.newInRow < newKeysBeforeRun || !this.insertRun()) this.apply(changes[this.at]!)
      // Freeing may miss a page, too, so the batch stays midway until it is done. Otherwise readers
      // would see the new rows under the old applied index.
      core.freeUnlinked()
      pool.signals?.endChange(core.root, this.applied)
      this.hasEnded = true
    } catch (error) {
      if (error !== pool.miss) this.abandon()
      else if (this.memo === undefined) {
        this.memo = new ReadMemo()
        chains.memos.add(this.memo)
      }
      throw error
    } finally {
      chains.memo = undefined
    }
    this.abandon()
    return { keys: this.keys, bytes: this.bytes }
  }

  abandon(): void {
    for (const frame of this.pins) this.core.pool.unpin(frame)
    this.pins.clear()
    if (this.memo !== undefined) this.core.chains.memos.delete(this.memo)
  }

  private writeInParallel(parallel: ParallelWriter): void {
    this.parallel = undefined
    // If the helpers fail, the tree stays midway: it holds no valid state.
    this.begun = true
    const written = parallel.write(this.core, this.changes)
    this.begun = written !== undefined
    if (written === undefined) return
    this.changes = written.rest
    this.keys = written.keys
    this.bytes = written.bytes
  }

  /**
   * Loads and pins the paths to the batch's keys before the first change, so that readers are not
   * kept waiting in the middle of it. Leaves half of the frames for the changes themselves.
   */
  private touch(): void {
    const { pool } = this.core
    while (this.touched < this.changes.length && this.at === 0) {
      if (this.pins.size > pool.frames / 2 - 8) return
      this.change.touch(this.changes[this.touched]!.key, frame => {
        if (this.pins.has(frame)) return
        this.pins.add(frame)
        pool.pin(frame)
      })
      this.touched++
    }
  }

  /** Inserts the next new keys that belong in one leaf. False if it has inserted none. */
  private insertRun(): boolean {
    const { changes, at: from } = this
    this.at = this.newKeys.insert(changes, from)
    for (let i = from; i < this.at; i++) this.bytes += changes[i]!.key.length + changes[i]!.value!.length
    this.keys += this.at - from
    return this.at > from
  }

  private apply({ key, value, at }: Change): void {
    const { superseded } = this.core
    if (superseded !== undefined) superseded.begin(key, at)
    const previous = this.change.run(key, value)
    if (superseded !== undefined) superseded.keep()
    this.at++
    this.newInRow = previous < 0 && value !== undefined ? this.newInRow + 1 : 0
    if (previous >= 0) {
      this.keys--
      this.bytes -= key.length + previous
    }
    if (value !== undefined) {
      this.keys++
      this.bytes += key.length + value.length
    }
  }
}

class Snapshot implements BTreeSnapshot {
  private readonly core: TreeCore
  private readonly state: TreeSnapshot

  constructor(core: TreeCore, state: TreeSnapshot) {
    this.core = core
    this.state = state
  }

  get root(): PageId {
    return this.state.root
  }

  get(key: Uint8Array): Uint8Array | undefined {
    assert(!this.state.released, 'a released snapshot is read')
    return readKey(this.core, this.state.root, this.state, key)
  }

  find(key: Uint8Array): Row | undefined {
    assert(!this.state.released, 'a released snapshot is read')
    return findRow(this.core, this.state.root, this.state, key)
  }

  scan(...[from, to, reverse, visit, leavesLong]: Parameters<View['scan']>): void {
    assert(!this.state.released, 'a released snapshot is read')
    readRange(this.core, this.state.root, this.state, from, to, reverse, visit, leavesLong)
  }

  count(from: Uint8Array, to: Uint8Array, counting: Counting): Counted {
    assert(!this.state.released, 'a released snapshot is read')
    return countRange(this.core, this.state.root, this.state, from, to, counting)
  }

  release(): void {
    if (!this.state.released) this.core.snapshots.release(this.state)
  }
}

function checkKey(key: Uint8Array): void {
  if (key.length > 0xffff) throw new HarmonyError('TOO_LARGE', 'a key takes more than 65,535 bytes')
}
