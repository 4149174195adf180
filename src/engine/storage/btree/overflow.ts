/**
 * Overflow chains: pages for what does not fit into a leaf or a branch. That is a long value, and
 * the "rest" of a long key: the bytes after its "local" part, which stays in the node. A chain
 * holds a key's rest followed by the value. Chains never change: they are written, read and freed
 * as a whole.
 *
 * Format (integers little-endian)
 *   data page    u8 kind 3, three zeros, u32 number of bytes that follow
 *   index page   u8 kind 4, u8 0, u16 count, u32 next index page or 0, then u32 ids of data pages
 * A chain that fits into one data page is that page. A longer one begins with an index page: it can
 * be freed, or read ahead, without reading its data.
 *
 * A chain may be larger than the cache, so a read must not restart from the beginning after each
 * page miss: a `ReadMemo` keeps the bytes read so far for one operation.
 *
 * A long value is deleted without being read. If its index pages are damaged, its pages stay
 * allocated (except in IndexedDB, where the peer stops). Otherwise one damaged value would cost the
 * whole database as soon as it is deleted.
 */
import { viewOf } from '../../../base/bytes.ts'
import type { HarmonyError } from '../../../base/errors.ts'
import { damagedStorage } from '../../../base/storage-errors.ts'
import type { BufferPool } from '../buffer-pool/buffer-pool.ts'
import { aheadBytesMax, type PageId, type PageSource } from '../buffer-pool/page-source.ts'
import { type ChooseRest, nothing } from '../engine.ts'

export const kindData = 3
export const kindIndex = 4
const headerBytes = 8

interface PartialRead {
  readonly bytes: Uint8Array
  at: number
  /** Data pages still to be read from the last index page, the next one at the end. */
  ids: PageId[]
  next: PageId
}

/**
 * The chain contents that one operation has read. A freed chain is removed from it. Close it when
 * the operation ends.
 */
export class ReadMemo {
  readonly chains = new Map<PageId, PartialRead>()
  readonly rests = new Map<PageId, PartialRead>()
}

/** The pages of chains: the owner's pool, or another thread's view of it. */
export type ChainPool = Pick<BufferPool, 'pageBytes' | 'arena' | 'frameOf' | 'create' | 'discard'> &
  Partial<Pick<BufferPool, 'copiedOut'>>

const noBytes = new Uint8Array(0)
/** A `ChooseRest` callback sees at least this many bytes of a value, or all of it. */
const beginBytes = 64
/**
 * Chains up to this length are read in one go. Longer ones are read page by page, as are all chains
 * once their operation has had to wait.
 */
const pagesAtOnceMax = 64
/** A chain up to this size is read ahead as a whole: that costs little more than its first page. */
const shortBytesMax = aheadBytesMax / 2

export class Chains {
  /** The memo of the running operation; undefined if it cannot miss. */
  memo: ReadMemo | undefined
  readonly memos = new Set<ReadMemo>()
  readonly dataBytes: number
  readonly idsMax: number
  private readonly pool: ChainPool
  private readonly source: Pick<PageSource, 'allocate' | 'free'>
  private view: DataView
  /** The data pages of a chain that is being read, then its index page. */
  private readonly ids = new Uint32Array(pagesAtOnceMax + 1)

  constructor(pool: ChainPool, source: Pick<PageSource, 'allocate' | 'free'>) {
    this.pool = pool
    this.source = source
    this.dataBytes = pool.pageBytes - headerBytes
    this.idsMax = this.dataBytes >>> 2
    this.view = viewOf(pool.arena)
  }

  /** The pool has replaced its arena. */
  moved(): void {
    this.view = viewOf(this.pool.arena)
  }

  /** Writes `key` from `keyFrom` on, then `value`. If it throws, it leaves nothing behind. */
  write(key: Uint8Array, keyFrom: number, value: Uint8Array, made: (page: PageId) => void): PageId {
    const { pool, source, dataBytes } = this
    const rest = key.length - keyFrom
    const total = rest + value.length
    const pages: PageId[] = []
    const create = (kind: number, contentBytes: number): number => {
      const page = source.allocate()
      pages.push(page)
      const base = pool.create(page, headerBytes + contentBytes) * pool.pageBytes
      this.view.setUint32(base, kind, true)
      return base
    }
    try {
      for (let from = 0; from < total; from += dataBytes) {
        const end = Math.min(total, from + dataBytes)
        const base = create(kindData, end - from)
        this.view.setUint32(base + 4, end - from, true)
        let to = base + headerBytes
        if (from < rest) {
          const part = key.subarray(keyFrom + from, keyFrom + Math.min(end, rest))
          pool.arena.set(part, to)
          to += part.length
        }
        if (end > rest) pool.arena.set(value.subarray(Math.max(0, from - rest), end - rest), to)
      }
      const dataPages = pages.length
      let first = pages[0] as PageId
      if (dataPages > 1) {
        first = 0 as PageId
        let end = dataPages
        while (end > 0) {
          const from = Math.floor((end - 1) / this.idsMax) * this.idsMax
          const base = create(kindIndex, 4 * (end - from))
          const { view } = this
          view.setUint16(base + 2, end - from, true)
          view.setUint32(base + 4, first, true)
          for (let i = from; i < end; i++) view.setUint32(base + headerBytes + 4 * (i - from), pages[i]!, true)
          first = pages[pages.length - 1] as PageId
          end = from
        }
      }
      for (const page of pages) made(page)
      return first
    } catch (error) {
      for (const page of pages) {
        pool.discard(page)
        source.free(page)
      }
      throw error
    }
  }

  /**
   * The first `wanted` of the chain's `total` bytes.
   * @param reused A buffer for the result, used if it is large enough. Passing one also lets the
   *   pool evict the chain's pages at once, so a change, which needs them again, passes none.
   * @throws PageMiss
   */
  read(first: PageId, total: number, wanted: number, reused?: Uint8Array): Uint8Array {
    if (wanted === 0) return noBytes
    // An operation that has had to wait continues where it was, in an array that it keeps.
    if (this.memo === undefined && wanted <= this.dataBytes * pagesAtOnceMax) {
      const into = reused !== undefined && wanted <= reused.length ? reused.subarray(0, wanted) : new Uint8Array(wanted)
      const pages = this.find(first, total, wanted)
      this.copyPages(first, pages, 0, into)
      if (reused !== undefined) this.copiedOut(pages, total)
      return into
    }
    const kept = wanted === total ? this.memo?.chains : this.memo?.rests
    let progress = kept?.get(first)
    if (progress === undefined || progress.bytes.length !== wanted) {
      if (total > this.dataBytes) progress = { bytes: new Uint8Array(wanted), at: 0, ids: [], next: first }
      else progress = { bytes: new Uint8Array(wanted), at: 0, ids: [first], next: 0 as PageId }
      kept?.set(first, progress)
    }
    const { bytes } = progress
    while (progress.at < wanted) {
      const page = progress.ids.at(-1)
      if (page === undefined) {
        const next = progress.next
        if (next === 0) throw corrupt(first)
        progress.ids = this.idsOf(next).reverse()
        progress.next = this.nextOf(next)
        continue
      }
      const along = Math.ceil((wanted - progress.at) / this.dataBytes) - 1
      progress.at += this.copyData(page, bytes, progress.at, 0, along)
      progress.ids.pop()
    }
    return bytes
  }

  /**
   * Reads the part of a long value that `choose` selects, as `LongValue.read` (`engine.ts`).
   * @throws PageMiss
   */
  readPart(first: PageId, restBytes: number, valueBytes: number, choose: ChooseRest, reused: Uint8Array): Uint8Array {
    const { dataBytes } = this
    const total = restBytes + valueBytes
    const whole = (): Uint8Array => this.read(first, total, total, reused).subarray(restBytes)
    if (this.memo !== undefined || restBytes + beginBytes > dataBytes || total > dataBytes * pagesAtOnceMax) {
      const value = whole()
      const left = choose(value, 0, valueBytes, valueBytes)
      return left === 0 ? value : left === nothing ? noBytes : value.slice(left)
    }
    const pages = this.find(first, total, total)
    const begin = this.open(this.ids[0] as PageId, kindData, total <= shortBytesMax ? pages - 1 : 0) + headerBytes
    const left = choose(this.pool.arena, begin + restBytes, begin + Math.min(total, dataBytes), valueBytes)
    if (left === 0) return whole()
    const into = left === nothing || left === valueBytes ? noBytes : new Uint8Array(valueBytes - left)
    if (into !== noBytes) this.copyPages(first, pages, restBytes + left, into)
    this.copiedOut(pages, total)
    return into
  }

  private copiedOut(dataPages: number, total: number): void {
    this.pool.copiedOut?.(this.ids, total > this.dataBytes ? dataPages + 1 : 1)
  }

  /** Puts the ids of the pages with the first `wanted` bytes into `ids`; returns their number. */
  private find(first: PageId, total: number, wanted: number): number {
    const { ids, dataBytes } = this
    const pages = Math.ceil(wanted / dataBytes)
    ids[0] = first
    if (total > dataBytes) {
      ids[pages] = first
      // The index page was made right after the data pages.
      const base = this.open(first, kindIndex, wanted === total && total <= shortBytesMax ? -pages : 0)
      const { view } = this
      if (view.getUint16(base + 2, true) < pages) throw corrupt(first)
      // All at once, because reading the data may evict this page.
      for (let i = 0; i < pages; i++) ids[i] = view.getUint32(base + headerBytes + 4 * i, true)
    }
    return pages
  }

  /** Fills `into` with what follows the first `left` bytes, which end in the first page. */
  private copyPages(first: PageId, pages: number, left: number, into: Uint8Array): void {
    let at = 0
    for (let i = 0; i < pages; i++)
      at += this.copyData(this.ids[i] as PageId, into, at, i === 0 ? left : 0, pages - 1 - i)
    if (at < into.length) throw corrupt(first)
  }

  /** Copies the content of a data page from `left` on, as far as it fits; returns its length. */
  private copyData(page: PageId, into: Uint8Array, at: number, left: number, along: number): number {
    const base = this.open(page, kindData, along)
    const there = this.view.getUint32(base + 4, true)
    const length = Math.min(there - left, into.length - at)
    if (length <= 0 || there > this.dataBytes) throw corrupt(page)
    const from = base + headerBytes + left
    into.set(this.pool.arena.subarray(from, from + length), at)
    return length
  }

  /** Ids of the data pages in an index page. @throws PageMiss */
  idsOf(page: PageId): PageId[] {
    const base = this.open(page, kindIndex)
    const count = this.view.getUint16(base + 2, true)
    if (count === 0 || count > this.idsMax) throw corrupt(page)
    const ids: PageId[] = []
    for (let i = 0; i < count; i++) ids.push(this.view.getUint32(base + headerBytes + 4 * i, true) as PageId)
    return ids
  }

  /** The index page after this one, or 0. @throws PageMiss */
  nextOf(page: PageId): PageId {
    const base = this.open(page, kindIndex)
    return this.view.getUint32(base + 4, true) as PageId
  }

  forget(first: PageId): void {
    for (const memo of this.memos) {
      memo.chains.delete(first)
      memo.rests.delete(first)
    }
  }

  private open(page: PageId, kind: number, along = 0): number {
    const base = this.pool.frameOf(page, along) * this.pool.pageBytes
    if (this.pool.arena[base] !== kind) throw corrupt(page)
    return base
  }
}

export function corrupt(page: PageId): HarmonyError {
  return damagedStorage(`page ${page} is not what the tree expects there`)
}
