/**
 * Superseded versions in memory, until they become a run of the history (`mvcc.ts`). Rows are
 * appended to one buffer, and sorted only when they are read, so a commit pays for little more than
 * a copy of the old value.
 *
 * A row is added in two steps, because a change of the tree can be interrupted by a page miss and
 * run again: `addValue` or `addChain` writes it tentatively, and `keep` confirms it.
 *
 * A row is [key | value]. `row-key.ts` has the key. The value is one of
 *   u8 0 | the stored value
 *   u8 1 | u32 first page | u32 bytes in the chain | u16 bytes of the key's rest at its beginning
 * where the second form refers to a long value in an overflow chain (`btree/overflow.ts`).
 *
 * If one commit writes a key twice, it supersedes two versions with the same end: a duplicate. Only
 * the first was ever visible, so sorting drops the second.
 */
import { compareParts, copyInto, copyWords, viewOf } from '../../../base/bytes.ts'
import type { PageId } from '../buffer-pool/page-source.ts'
import type { Row, Visit } from '../engine.ts'
import { groupOfKey, suffixBytes, writeSuffix } from './row-key.ts'

/** A stored value's overflow chain, which belongs to the history now. */
export interface SupersededChain {
  readonly first: PageId
  readonly total: number
}

export const kindInline = 0
const kindChain = 1
const chainValueBytes = 11
/** Up to this many new rows are inserted into the sorted order. With more, all are sorted again. */
const insertedMax = 64

export class SupersededRows {
  buffer = new Uint8Array(16 * 1024)
  private view = viewOf(this.buffer)
  /** The array that the last value came from, usually the pool's arena. Its view is cached. */
  private source: Uint8Array = this.buffer
  private sourceView = this.view
  /** Row i is buffer[starts[i], starts[i + 1]); its key has keyBytes[i] bytes. */
  starts = new Int32Array(257)
  keyBytes = new Int32Array(256)
  private count = 0
  private chains = new Map<number, SupersededChain>()
  private chainBytes = 0
  /** Chains of dropped duplicates, which are waiting to be freed. */
  private unused: SupersededChain[] = []
  /** Row numbers in the order of their keys. Covers the first `ordered` rows, less duplicates. */
  private order = new Int32Array(256)
  private orderCount = 0
  private ordered = 0
  /** The last sort has found two rows with the same key. */
  private hasDuplicates = false
  /** A tentative row is written, but not confirmed by `keep` yet. */
  private pending = false
  private pendingChain: SupersededChain | undefined
  private pendingEnd = 0
  private pendingGroup = 0
  /** End and group of the newest row. They go into `ends` only on demand, to save a map update. */
  private lastEnd = 0
  private lastGroup = 0
  private readonly ends = new Map<number, number>()

  /** The size of rows and chains. */
  get bytes(): number {
    return this.rowBytes + this.chainBytes
  }

  get rowBytes(): number {
    return this.starts[this.count]!
  }

  get isEmpty(): boolean {
    return this.count === 0
  }

  /** For each group, when its newest row ended. */
  get lastEnds(): ReadonlyMap<number, number> {
    this.recordLastEnd()
    return this.ends
  }

  private recordLastEnd(): void {
    if (this.lastEnd > 0) this.ends.set(this.lastGroup, this.lastEnd)
  }

  addValue(key: Uint8Array, end: number, bytes: Uint8Array, from: number, to: number): void {
    const at = this.reserve(key, end, 1 + to - from)
    this.buffer[at] = kindInline
    if (bytes !== this.source) {
      this.source = bytes
      this.sourceView = viewOf(bytes)
    }
    copyWords(this.view, at + 1, this.sourceView, from, to)
    this.starts[this.count + 1] = at + 1 + to - from
  }

  addChain(key: Uint8Array, end: number, chain: SupersededChain, restBytes: number): void {
    const at = this.reserve(key, end, chainValueBytes)
    const { view } = this
    this.buffer[at] = kindChain
    view.setUint32(at + 1, chain.first, true)
    view.setUint32(at + 5, chain.total, true)
    view.setUint16(at + 9, restBytes, true)
    this.starts[this.count + 1] = at + chainValueBytes
    this.pendingChain = chain
  }

  /** Confirms the tentative row, if there is one. */
  keep(): void {
    if (!this.pending) return
    const { count, pendingChain } = this
    if (pendingChain !== undefined) {
      this.chains.set(count, pendingChain)
      this.chainBytes += pendingChain.total
    }
    if (this.pendingGroup !== this.lastGroup) this.recordLastEnd()
    this.lastGroup = this.pendingGroup
    this.lastEnd = this.pendingEnd
    this.count = count + 1
    this.abandon()
  }

  /** Discards the tentative row, if there is one. */
  abandon(): void {
    this.pending = false
    this.pendingChain = undefined
  }

  /** Forgets all rows, but keeps the buffers for reuse. */
  clear(): void {
    this.count = 0
    this.chains = new Map()
    this.chainBytes = 0
    this.unused = []
    this.lastEnd = 0
    this.ends.clear()
    this.orderCount = 0
    this.ordered = 0
    this.abandon()
  }

  /** The numbers of the rows, in the order of their keys. */
  inOrder(): Int32Array {
    this.sort()
    return this.order.subarray(0, this.orderCount)
  }

  /** The overflow chains of all rows. Call it after `inOrder`, which drops duplicates. */
  get keptChains(): readonly SupersededChain[] {
    return [...this.chains.values()]
  }

  /** Returns the chains of dropped duplicates. The caller frees them. */
  takeUnused(): readonly SupersededChain[] {
    const { unused } = this
    this.unused = []
    return unused
  }

  /** As `View.scan`, over rows. */
  scan(from: Uint8Array, to: Uint8Array | undefined, reverse: boolean, visit: Visit): void {
    this.sort()
    const first = this.lowerBound(from, 0, from.length)
    const last = to === undefined ? this.orderCount : this.lowerBound(to, 0, to.length)
    if (reverse) {
      for (let i = last - 1; i >= first; i--) if (!visit(this.row(i))) return
    } else for (let i = first; i < last; i++) if (!visit(this.row(i))) return
  }

  private row(i: number): Row {
    const row = this.order[i]!
    const from = this.starts[row]!
    const keyBytes = this.keyBytes[row]!
    const key = this.buffer.subarray(from, from + keyBytes)
    return { key, keyBytes, value: this.buffer, valueFrom: from + keyBytes, valueTo: this.starts[row + 1]! }
  }

  /** Writes the key of the next row; returns where its value goes. */
  private reserve(key: Uint8Array, end: number, valueBytes: number): number {
    const { count } = this
    const at = this.starts[count]!
    const keyBytes = key.length + suffixBytes
    if (at + keyBytes + valueBytes > this.buffer.length) this.growBuffer(at + keyBytes + valueBytes)
    if (count === this.keyBytes.length) this.growRows()
    copyInto(this.buffer, at, key, 0, key.length)
    writeSuffix(this.buffer, at + key.length, end)
    this.keyBytes[count] = keyBytes
    this.pending = true
    this.pendingEnd = end
    this.pendingGroup = groupOfKey(key)
    return at + keyBytes
  }

  private growBuffer(needed: number): void {
    const larger = new Uint8Array(Math.max(needed, 2 * this.buffer.length))
    larger.set(this.buffer.subarray(0, this.starts[this.count]!))
    this.buffer = larger
    this.view = viewOf(larger)
  }

  private growRows(): void {
    const rows = 2 * this.keyBytes.length
    this.starts = grown(this.starts, rows + 1)
    this.keyBytes = grown(this.keyBytes, rows)
    this.order = grown(this.order, rows)
  }

  private sort(): void {
    const { count, ordered } = this
    if (ordered === count) return
    this.ordered = count
    if (count - ordered <= insertedMax) {
      for (let row = ordered; row < count; row++) this.insert(row)
      return
    }
    for (let row = 0; row < count; row++) this.order[row] = row
    this.hasDuplicates = false
    this.sortBy(this.order.subarray(0, count), 0)
    this.orderCount = count
    if (this.hasDuplicates) this.dropDuplicates()
  }

  private dropDuplicates(): void {
    const { order, orderCount } = this
    let kept = 0
    for (let i = 0; i < orderCount; i++) {
      const row = order[i]!
      if (kept > 0 && this.compare(order[kept - 1]!, row, 0) === 0) this.drop(row)
      else order[kept++] = row
    }
    this.orderCount = kept
  }

  private insert(row: number): void {
    const { order, orderCount } = this
    const from = this.starts[row]!
    const at = this.lowerBound(this.buffer, from, from + this.keyBytes[row]!)
    if (at < orderCount && this.compare(order[at]!, row, 0) === 0) return this.drop(row)
    order.copyWithin(at + 1, at, orderCount)
    order[at] = row
    this.orderCount++
  }

  /** Drops a duplicate: a version that was written and superseded by the same commit. */
  private drop(row: number): void {
    const chain = this.chains.get(row)
    if (chain === undefined) return
    this.chains.delete(row)
    this.chainBytes -= chain.total
    this.unused.push(chain)
  }

  /** Position of the first row whose key is not below key[from, to). */
  private lowerBound(key: Uint8Array, from: number, to: number): number {
    let low = 0
    let high = this.orderCount
    while (low < high) {
      const middle = (low + high) >>> 1
      if (this.compareWith(this.order[middle]!, key, from, to, 0) < 0) low = middle + 1
      else high = middle
    }
    return low
  }

  private compare(a: number, b: number, depth: number): number {
    const from = this.starts[b]!
    return this.compareWith(a, this.buffer, from, from + this.keyBytes[b]!, depth)
  }

  /** The first `depth` bytes are known to be equal. */
  private compareWith(row: number, key: Uint8Array, from: number, to: number, depth: number): number {
    const at = this.starts[row]!
    return compareParts(this.buffer, at + depth, at + this.keyBytes[row]!, key, from + depth, to)
  }

  /**
   * Sorts rows whose keys agree in the first `depth` bytes. Equal keys stay in the order in which
   * they were added.
   *
   * This is a radix sort. It packs some six bytes of each key, after those that all keys share,
   * into a 64-bit number with the row's position in the low bits, sorts the numbers, and recurses
   * into ties. That takes a tenth of the time of a sort with a comparison function, which would
   * also jump around in memory.
   */
  private sortBy(rows: Int32Array, depth: number): void {
    if (rows.length <= fewRows) return this.sortFew(rows, depth)
    const shared = this.sharedFrom(rows, depth)
    // No key is the beginning of another one, so these are all equal.
    if (shared >= this.keyBytes[rows[0]!]!) {
      this.hasDuplicates = true
      return
    }
    const { buffer, starts, keyBytes } = this
    const placeBits = 32 - Math.clz32(rows.length - 1)
    const numbers = new BigUint64Array(rows.length)
    // The same numbers as pairs of words, the low one first (every platform is little-endian).
    const words = new Uint32Array(numbers.buffer)
    for (let i = 0; i < rows.length; i++) {
      const row = rows[i]!
      const at = starts[row]! + shared
      const left = keyBytes[row]! - shared
      let high = 0
      let low = 0
      if (left >= 8) {
        high = (buffer[at]! << 24) | (buffer[at + 1]! << 16) | (buffer[at + 2]! << 8) | buffer[at + 3]!
        low = (buffer[at + 4]! << 24) | (buffer[at + 5]! << 16) | (buffer[at + 6]! << 8)
      } else {
        for (let n = 0; n < 4; n++) high = (high << 8) | (n < left ? buffer[at + n]! : 0)
        for (let n = 4; n < 8; n++) low = (low << 8) | (n < left ? buffer[at + n]! : 0)
      }
      words[2 * i] = ((low >>> placeBits) << placeBits) | i
      words[2 * i + 1] = high
    }
    numbers.sort()
    const before = rows.slice()
    const mask = 2 ** placeBits - 1
    let from = 0
    for (let i = 0; i < rows.length; i++) {
      const low = words[2 * i]!
      rows[i] = before[low & mask]!
      if (i === 0 || (words[2 * i + 1] === words[2 * i - 1] && low >>> placeBits === words[2 * i - 2]! >>> placeBits))
        continue
      if (i - from > 1) this.sortBy(rows.subarray(from, i), shared + 4)
      from = i
    }
    if (rows.length - from > 1) this.sortBy(rows.subarray(from), shared + 4)
  }

  private sortFew(rows: Int32Array, depth: number): void {
    for (let i = 1; i < rows.length; i++) {
      const row = rows[i]!
      let at = i
      for (; at > 0; at--) {
        const order = this.compare(rows[at - 1]!, row, depth)
        if (order === 0) this.hasDuplicates = true
        if (order <= 0) break
        rows[at] = rows[at - 1]!
      }
      rows[at] = row
    }
  }

  /** How many bytes all these keys have in common. */
  private sharedFrom(rows: Int32Array, depth: number): number {
    const { buffer, starts, keyBytes } = this
    const first = starts[rows[0]!]!
    let shared = keyBytes[rows[0]!]!
    for (let i = 1; i < rows.length && shared > depth; i++) {
      const at = starts[rows[i]!]!
      const most = Math.min(shared, keyBytes[rows[i]!]!)
      let same = depth
      while (same < most && buffer[first + same] === buffer[at + same]) same++
      shared = same
    }
    return shared
  }
}

const fewRows = 16

function grown(array: Int32Array, length: number): Int32Array<ArrayBuffer> {
  const larger = new Int32Array(length)
  larger.set(array)
  return larger
}
