/**
 * The state that the readers and the writers of one B+ tree share: its root, its pages in the
 * buffer pool, its overflow chains, snapshots, hash index and Bloom filters. It also frees pages,
 * so that none of these keeps a page that is gone.
 */
import { compareBytes, copyInto } from '../../../base/bytes.ts'
import { isHarmonyError } from '../../../base/errors.ts'
import type { BufferPool } from '../buffer-pool/buffer-pool.ts'
import type { PageId, PageSource } from '../buffer-pool/page-source.ts'
import type { ChooseRest } from '../engine.ts'
import type { Superseded } from '../mvcc/superseded.ts'
import { emptyHash, finishHash, hashBytes, LeafFilters } from './bloom-filters.ts'
import { HashIndex } from './hash-index.ts'
import { Chains, corrupt } from './overflow.ts'
import { kindBranch, kindLeaf, Pages, type RestOrder } from './page.ts'
import { TreeRow } from './row.ts'
import { TreeSnapshots } from './snapshots.ts'

/** More levels than any tree has: a descent that gets this far follows a cycle of damaged pages. */
export const levelsMax = 40
/** The size of the hash index: `hintsForFrame` for each frame of the pool, up to this limit. */
const hintsMax = 8192
const hintsForFrame = 64
/** Values up to `slabShareMax` bytes are copied out into shared arrays of this size. */
const slabBytes = 16384
const slabShareMax = 2048
/** Filters may take this fraction (1/8) of the cache's memory, in addition to it. */
const filterShare = 8
const filterBytesMin = 1024

const hintsFor = ({ capacity }: BufferPool): number =>
  Math.min(hintsMax, 2 ** Math.ceil(Math.log2(capacity * hintsForFrame)))

export class TreeCore implements RestOrder {
  root: PageId
  readonly pool: BufferPool
  readonly source: PageSource
  readonly pages: Pages
  readonly chains: Chains
  readonly snapshots: TreeSnapshots
  /** Rows of finished scans, for reuse. */
  readonly rows: TreeRow[] = []
  /** The row that `find` returns. */
  found: TreeRow
  /** Chains that nothing refers to any more: freed at the end of the running batch. */
  private readonly unlinked: { first: PageId; readonly total: number }[] = []
  private slab = new Uint8Array(0)
  private slabUsed = 0

  /** The last leaf that was read because its filter did not exclude the key. */
  private letThrough = 0 as PageId
  readonly hashIndex: HashIndex
  /** Location of the last key found: the leaf that the descent reached, and the slot in it. */
  leaf = 0 as PageId
  slot = 0
  /** Undefined if there is too little memory for useful filters. */
  readonly filters: LeafFilters | undefined

  readonly superseded: Superseded | undefined

  constructor(pool: BufferPool, source: PageSource, root: PageId, superseded?: Superseded) {
    this.pool = pool
    this.superseded = superseded
    const filterBytes = Math.floor((pool.frames * pool.pageBytes) / filterShare)
    this.filters = filterBytes < filterBytesMin ? undefined : new LeafFilters(pool.pageBytes, filterBytes)
    pool.onEvict = this.filters === undefined ? undefined : (page, frame) => this.makeFilter(page, frame)
    this.source = source
    this.pages = new Pages(pool.arena, pool.pageBytes)
    this.chains = new Chains(pool, source)
    this.hashIndex = new HashIndex(hintsFor(pool))
    pool.onMoved = () => {
      this.pages.moveTo(pool.arena)
      this.chains.moved()
      // Unused rows would keep the old arena alive.
      this.rows.length = 0
      this.found = new TreeRow(this.pages, this)
      this.hashIndex.resize(hintsFor(pool))
      this.filters?.limitTo(pool.arena.length / filterShare)
    }
    this.found = new TreeRow(this.pages, this)
    this.snapshots = new TreeSnapshots(page => this.freePage(page))
    this.root = root
    if (root !== 0) return
    this.root = source.allocate()
    this.pages.format(pool.create(this.root) * pool.pageBytes, kindLeaf, 0)
  }

  /** Frame of a leaf or a branch. @throws PageMiss */
  node(page: PageId): number {
    const frame = this.pool.frameOf(page)
    const kind = this.pages.kind(frame * this.pool.pageBytes)
    if (kind !== kindLeaf && kind !== kindBranch) throw corrupt(page)
    return frame
  }

  /** Filters hash only the local part of a key, which is in the page. */
  hashOf(key: Uint8Array): number {
    return finishHash(hashBytes(emptyHash, key, 0, Math.min(key.length, this.pages.keyInlineMax)))
  }

  /** True if a filter shows, without a read, that the leaf does not have the key. */
  excludes(leaf: PageId, key: Uint8Array): boolean {
    const { filters, pool } = this
    if (filters === undefined || pool.find(leaf) >= 0 || !filters.has(leaf)) return false
    if (filters.excludes(leaf, this.hashOf(key))) return true
    this.letThrough = leaf
    return false
  }

  /** Tells the Bloom filters that a lookup has searched the leaf at `base` in vain. */
  notFound(base: number): void {
    this.filters?.askedForAbsent()
    if (this.letThrough === 0) return
    if (this.pool.find(this.letThrough) * this.pages.pageBytes === base) this.filters?.wasWrong()
    this.letThrough = 0 as PageId
  }

  /** Called as the pool evicts a page: builds the Bloom filter of a leaf from its keys. */
  private makeFilter(page: PageId, frame: number): void {
    const { pages, filters } = this
    const base = frame * pages.pageBytes
    if (filters === undefined || pages.kind(base) !== kindLeaf || pages.isOfRun(base) || !filters.wants(page)) return
    const slot = filters.begin(page)
    const { bytes } = pages
    const prefixEnd = base + pages.pageBytes
    const prefix = hashBytes(emptyHash, bytes, prefixEnd - pages.prefixBytes(base), prefixEnd)
    const count = pages.count(base)
    for (let i = 0; i < count; i++) {
      const cell = pages.cell(base, i)
      const from = cell + 2 + pages.fixedBytes(base, pages.isLong(cell))
      const to = from + pages.localBytes(base, cell) - pages.prefixBytes(base)
      filters.add(slot, finishHash(hashBytes(prefix, bytes, from, to)))
    }
  }

  compareRest(
    base: number,
    key: Uint8Array,
    from: number,
    restBytes: number,
    valueBytes: number,
    chain: PageId,
  ): number {
    return compareBytes(key.subarray(from), this.restOf(base, chain, restBytes, valueBytes))
  }

  /** A copy of the whole key in a slot. @throws PageMiss */
  keyAt(base: number, slot: number): Uint8Array {
    const { pages } = this
    const cell = pages.cell(base, slot)
    const local = pages.localBytes(base, cell)
    const restBytes = pages.restBytes(base, cell)
    const key = new Uint8Array(local + restBytes)
    pages.copyLocal(base, cell, key, 0)
    if (restBytes > 0) {
      const valueBytes = pages.kind(base) === kindLeaf ? pages.valueBytes(cell) : 0
      key.set(this.restOf(base, pages.chain(cell), restBytes, valueBytes), local)
    }
    return key
  }

  /** The value in a leaf's slot, as bytes that stay valid unless `reused`. @throws PageMiss */
  valueAt(base: number, slot: number, reused?: Uint8Array): Uint8Array {
    const { pages } = this
    const cell = pages.cell(base, slot)
    const length = pages.valueBytes(cell)
    if (!pages.isLong(cell)) return this.copyOut(pages.inlineValue(cell), length)
    const restBytes = pages.restBytes(base, cell)
    const total = restBytes + length
    const frame = base / this.pool.pageBytes
    this.pool.pin(frame)
    try {
      return this.chains.read(pages.chain(cell), total, total, reused).subarray(restBytes)
    } finally {
      this.pool.unpin(frame)
    }
  }

  partAt(base: number, slot: number, choose: ChooseRest, reused: Uint8Array): Uint8Array {
    const { pages } = this
    const cell = pages.cell(base, slot)
    const restBytes = pages.restBytes(base, cell)
    const frame = base / this.pool.pageBytes
    this.pool.pin(frame)
    try {
      return this.chains.readPart(pages.chain(cell), restBytes, pages.valueBytes(cell), choose, reused)
    } finally {
      this.pool.unpin(frame)
    }
  }

  /** Small pieces share larger arrays: allocating a typed array costs more than a whole lookup. */
  copyOut(at: number, length: number): Uint8Array {
    const { bytes } = this.pages
    if (length > slabShareMax) {
      const copy = new Uint8Array(length)
      copy.set(bytes.subarray(at, at + length))
      return copy
    }
    const to = this.take(length)
    const { slab } = this
    copyInto(slab, to, bytes, at, at + length)
    return slab.subarray(to, to + length)
  }

  /** Queues an overflow chain that nothing refers to any more, for `freeUnlinked`. */
  unlink(first: PageId, total: number): void {
    this.unlinked.push({ first, total })
  }

  /** Frees a page that no snapshot can read. */
  freePage(page: PageId): void {
    this.chains.forget(page)
    this.filters?.forget(page)
    this.pool.discard(page)
    this.source.free(page)
  }

  /**
   * Frees the pages of unlinked chains. After a miss, another call continues. If an index page is
   * damaged, the pages that it lists stay allocated: nothing else depends on it any more.
   * @throws PageMiss
   */
  freeUnlinked(): void {
    for (let chain = this.unlinked.at(-1); chain !== undefined; chain = this.unlinked.at(-1)) {
      const page = chain.first
      let next = 0 as PageId
      if (chain.total > this.chains.dataBytes) {
        try {
          const ids = this.chains.idsOf(page)
          next = this.chains.nextOf(page)
          for (const id of ids) this.snapshots.free(id)
        } catch (error) {
          if (!isHarmonyError(error, 'CORRUPT')) throw error
        }
      }
      chain.first = next
      this.snapshots.free(page)
      if (chain.first === 0) this.unlinked.pop()
    }
  }

  /** Pages that are neither free nor reachable from the root. */
  *keptPages(): Generator<PageId> {
    yield* this.snapshots.kept()
    for (const chain of this.unlinked) yield chain.first
  }

  private restOf(base: number, chain: PageId, restBytes: number, valueBytes: number): Uint8Array {
    const frame = base / this.pool.pageBytes
    this.pool.pin(frame)
    try {
      return this.chains.read(chain, restBytes + valueBytes, restBytes)
    } finally {
      this.pool.unpin(frame)
    }
  }

  private take(length: number): number {
    if (this.slabUsed + length > this.slab.length) {
      this.slab = new Uint8Array(slabBytes)
      this.slabUsed = 0
    }
    const at = this.slabUsed
    this.slabUsed += length
    return at
  }
}
