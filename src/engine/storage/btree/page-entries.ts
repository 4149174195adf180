/**
 * Entries copied out of one or more pages, to be divided and built into pages again: for splits,
 * merges, borrowing and for the compaction of a page. One object is reused; once it has grown it
 * makes no garbage for an entry.
 *
 * `buffer` begins with the page that is being built. Copies of whole pages and single cells follow
 * it, so one `copyWithin` moves an entry. An entry is a cell as in a page (`page.ts`), and the
 * prefix that its key lacks. `places` holds the entries in the order of their keys.
 */
import { type Cell, hintOf, longFlag, type Pages, pageHeaderBytes, slotBytes } from './page.ts'

/** The words of an entry in `places`. Its size counts its slot and its whole local key. */
const cellWord = 0
const prefixWord = 1
const prefixBytesWord = 2
const sizeWord = 3
const words = 4

export class PageEntries {
  count = 0
  private readonly pages: Pages
  private leaf = true
  private buffer = new Uint8Array(0)
  private view = new DataView(this.buffer.buffer)
  private used = 0
  private places = new Int32Array(0)
  /** The sizes of all entries before each index, if `summed`. */
  private sums = new Int32Array(1)
  private summed = false

  constructor(pages: Pages) {
    this.pages = pages
  }

  clear(leaf: boolean): void {
    this.leaf = leaf
    this.count = 0
    this.used = 0
    this.add(0, this.pages.pageBytes)
  }

  /** Appends all entries of a page. */
  append(base: number): void {
    const { pages, leaf } = this
    const { pageBytes } = pages
    const count = pages.count(base)
    const prefixBytes = pages.prefixBytes(base)
    let place = this.count * words
    const copy = this.add(count, pageBytes)
    const { buffer, view, places } = this
    buffer.set(pages.bytes.subarray(base, base + pageBytes), copy)
    for (let slot = copy + pageHeaderBytes; place < this.count * words; slot += slotBytes, place += words) {
      const cell = copy + view.getUint16(slot + 4, true)
      const head = view.getUint16(cell, true)
      const rest = head >= longFlag ? 12 - longFlag : leaf ? 4 + view.getUint16(cell + 2, true) : 6
      places[place + cellWord] = cell
      places[place + prefixWord] = copy + pageBytes - prefixBytes
      places[place + prefixBytesWord] = prefixBytes
      places[place + sizeWord] = slotBytes + prefixBytes + head + rest
    }
  }

  insert(index: number, cell: Cell): void {
    const keyAt = this.headBytes(cell.long)
    const value = this.leaf && !cell.long ? cell.value.length : 0
    const at = this.add(1, keyAt + cell.local + value)
    const { buffer, view, places } = this
    view.setUint16(at, cell.local | (cell.long ? longFlag : 0), true)
    if (!this.leaf) view.setUint32(at + 2, cell.child, true)
    if (cell.long) {
      view.setUint16(at + (this.leaf ? 2 : 6), cell.restBytes, true)
      if (this.leaf) view.setUint32(at + 4, cell.valueBytes, true)
      view.setUint32(at + 8, cell.chain, true)
    } else if (this.leaf) view.setUint16(at + 2, value, true)
    buffer.set(cell.key.subarray(0, cell.local), at + keyAt)
    if (value > 0) buffer.set(cell.value, at + keyAt + cell.local)
    const place = index * words
    places.copyWithin(place + words, place, (this.count - 1) * words)
    places[place + cellWord] = at
    places[place + prefixWord] = at
    places[place + prefixBytesWord] = 0
    places[place + sizeWord] = slotBytes + this.used - at
  }

  remove(index: number): void {
    this.places.copyWithin(index * words, (index + 1) * words, this.count * words)
    this.count--
    this.summed = false
  }

  /** Sets the chain of a long entry that was inserted before its chain was written. */
  setChain(index: number, chain: number): void {
    this.view.setUint32(this.cell(index) + 8, chain, true)
  }

  /** Returns a copy of the key's local part. */
  key(index: number): Uint8Array {
    const key = new Uint8Array(this.localBytes(index))
    for (let i = 0; i < key.length; i++) key[i] = this.keyByte(index, i)
    return key
  }
  isLong(index: number): boolean {
    return this.buffer[this.cell(index) + 1]! >= 0x80
  }
  restBytes(index: number): number {
    return this.isLong(index) ? this.view.getUint16(this.cell(index) + (this.leaf ? 2 : 6), true) : 0
  }
  /** The length of the value of a long entry in a leaf. */
  valueBytes(index: number): number {
    return this.view.getUint32(this.cell(index) + 4, true)
  }
  chain(index: number): number {
    return this.view.getUint32(this.cell(index) + 8, true)
  }
  child(index: number): number {
    return this.view.getUint32(this.cell(index) + 2, true)
  }

  /** Size of entries [a, b) in a page of their own (prefix, slots, cells). */
  size(a: number, b: number): number {
    if (a >= b) return 0
    if (!this.summed) this.sum()
    return this.sums[b]! - this.sums[a]! - (b - a - 1) * this.prefixOf(a, b)
  }

  /** Length of the common prefix of two entries' local keys. */
  shared(a: number, b: number): number {
    const { places } = this
    const length = Math.min(this.localBytes(a), this.localBytes(b))
    const isSamePage = places[a * words + prefixWord] === places[b * words + prefixWord]
    let i = isSamePage ? places[a * words + prefixBytesWord]! : 0
    while (i < length && this.keyByte(a, i) === this.keyByte(b, i)) i++
    return i
  }

  /**
   * Where to split: into [0, cut) and [cut, count), or without the entry at the cut if it moves up
   * to the parent (`up`). Each part fits into a page; -1 if there is no such place. The parts are
   * of similar size, unless keys arrive in ascending order.
   * @param ascendingTo The left part is filled almost completely, but ends here at the latest.
   */
  cut(up: boolean, ascendingTo = 0): number {
    const { count } = this
    const { usable } = this.pages
    const skip = up ? 1 : 0
    const last = count - skip - 1
    const left = (cut: number): number => this.size(0, cut)
    const right = (cut: number): number => this.size(cut + skip, count)
    const weight = (cut: number): number =>
      cut < 1 || cut > last ? Number.POSITIVE_INFINITY : Math.max(left(cut), right(cut))
    const full = lastWhere(Math.min(ascendingTo, last), cut => left(cut) <= usable - (usable >>> 4))
    if (weight(full) <= usable) return full
    const below = lastWhere(last, cut => left(cut) < right(cut))
    const even = weight(below) <= weight(below + 1) ? below : below + 1
    return weight(even) <= usable ? even : -1
  }

  /**
   * Replaces the content of a page by entries [a, b), which must fit; keeps its kind, level and
   * links.
   */
  build(base: number, a: number, b: number): void {
    const { pages, buffer, view, places } = this
    const { pageBytes } = pages
    const shortHead = this.headBytes(false)
    const prefix = this.prefixOf(a, b)
    let heap = pageBytes - prefix
    for (let i = 0; i < prefix; i++) buffer[heap + i] = this.keyByte(a, i)
    let slot = pageHeaderBytes
    for (let place = a * words; place < b * words; place += words, slot += slotBytes) {
      const cell = places[place + cellWord]!
      const length = places[place + sizeWord]! - slotBytes - prefix
      // The key's suffix loses this many bytes to the new prefix, or gains them if negative.
      const lost = prefix - places[place + prefixBytesWord]!
      const head = view.getUint16(cell, true) - lost
      const keyAt = head >= longFlag ? 12 : shortHead
      heap -= length
      buffer.copyWithin(heap, cell + lost, cell + lost + length)
      if (lost !== 0) {
        view.setUint16(heap, head, true)
        for (let i = 2; i < keyAt; i++) buffer[heap + i] = buffer[cell + i]!
        const gained = places[place + prefixWord]! + prefix
        for (let i = 0; i < -lost; i++) buffer[heap + keyAt + i] = buffer[gained + i]!
      }
      view.setInt32(slot, hintOf(buffer, heap + keyAt, heap + keyAt + (head & 0x7fff)), true)
      view.setUint16(slot + 4, heap, true)
    }
    buffer.fill(0, slot, heap)
    pages.bytes.set(buffer.subarray(pageHeaderBytes, pageBytes), base + pageHeaderBytes)
    pages.view.setUint16(base + 2, b - a, true)
    pages.view.setUint32(base + 12, heap, true)
    pages.view.setUint32(base + 16, 0, true)
    pages.view.setUint16(base + 20, prefix, true)
  }

  private prefixOf(a: number, b: number): number {
    return b - a < 2 ? 0 : this.shared(a, b - 1)
  }

  private sum(): void {
    const { sums, places, count } = this
    for (let i = 0; i < count; i++) sums[i + 1] = sums[i]! + places[i * words + sizeWord]!
    this.summed = true
  }

  private cell(index: number): number {
    return this.places[index * words + cellWord]!
  }

  private localBytes(index: number): number {
    return this.places[index * words + prefixBytesWord]! + (this.view.getUint16(this.cell(index), true) & 0x7fff)
  }

  private keyByte(index: number, at: number): number {
    const { places, buffer } = this
    const inSuffix = at - places[index * words + prefixBytesWord]!
    if (inSuffix < 0) return buffer[places[index * words + prefixWord]! + at]!
    return buffer[this.cell(index) + this.headBytes(this.isLong(index)) + inSuffix]!
  }

  /** The bytes of a cell before its suffix. */
  private headBytes(long: boolean): number {
    return long ? 12 : this.leaf ? 4 : 6
  }

  /** Reserves entries, which the caller fills in, and bytes. Returns the offset of the bytes. */
  private add(entries: number, bytes: number): number {
    const at = this.used
    this.used += bytes
    this.count += entries
    this.summed = false
    if (this.count >= this.sums.length) {
      const { places } = this
      this.sums = new Int32Array(2 * this.count + 1)
      this.places = new Int32Array(2 * this.count * words)
      this.places.set(places)
    }
    if (this.used > this.buffer.length) {
      const { buffer, pages } = this
      // Leaves room for what usually follows: a page and a cell.
      this.buffer = new Uint8Array(this.used + pages.pageBytes + pages.cellBytesMax)
      this.buffer.set(buffer)
      this.view = new DataView(this.buffer.buffer)
    }
    return at
  }
}

/** The last number from 1 to `most` for which `holds`, which holds for all before it; else 0. */
function lastWhere(most: number, holds: (n: number) => boolean): number {
  let low = 0
  for (let high = most; low < high;) {
    const middle = (low + high + 1) >>> 1
    if (holds(middle)) low = middle
    else high = middle - 1
  }
  return low
}
