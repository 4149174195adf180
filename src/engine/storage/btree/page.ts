/**
 * Slotted pages: the layout of a B+ tree node. Small slots in key order grow from the front of the
 * page, and the cells that they point to grow from the back. So a binary search runs over the
 * slots, and an insertion moves only slots, never cells.
 *
 * There is no object per page or per entry: every method takes the page's offset (`base`) in the
 * buffer pool's memory (the arena), and works on the bytes there.
 *
 * Format (integers little-endian)
 *    0 u8   kind: 1 leaf, 2 branch (3 and 4: `storage/btree/overflow.ts`)
 *    1 u8   level: 0 for leaves, one more than the children's for branches
 *    2 u16  number of slots
 *    4 u32  leaf: the previous leaf, 0 for none; branch: the first child
 *    8 u32  leaf: the next leaf, 0 for none; branch: 0
 *   12 u32  offset of the lowest cell
 *   16 u32  bytes of dead cells among the cells
 *   20 u16  length of the prefix that all keys share, stored at the very end of the page
 *   22 u16  1: a page of a run (`storage/mvcc/`), which is not in the tree; else 0
 *   24      slots in the order of keys, 6 bytes each: u32 hint, u16 offset of the cell
 *   …       free, then the cells, then the prefix
 *   cell    u16: length of the key's suffix, bit 15 `long`; then
 *           leaf          u16 value bytes | suffix | value
 *           leaf, long    u16 key rest bytes, u32 value bytes, u32 chain | suffix
 *                         (the chain holds the key's rest, then the value)
 *           branch        u32 child | suffix
 *           branch, long  u32 child, u16 key rest bytes, u32 chain | suffix
 *
 * A hint is the first four bytes of the suffix, most significant first, padded with zeros: it
 * orders most keys without reading their cells. Only the first `keyInlineMax` bytes of a key (its
 * local part) are stored in the page, without the shared prefix. Keys under child i of a branch are
 * ≥ separator i-1 and < separator i.
 *
 * Writers clear the bytes that a page no longer uses, because zeros take almost no space on disk.
 * Readers must not rely on that: pages of earlier builds have leftovers.
 *
 * Invariant: a cell takes, without prefix compression and with its slot, at most a quarter of the
 * page. So a page that overflows by one cell can be split into two that fit. Caveat: nothing here
 * checks the bytes, because the store has verified their checksum; `storage/btree/verify.ts` does.
 */
import type { PageId } from '../buffer-pool/page-source.ts'

export const kindLeaf = 1
export const kindBranch = 2
export const pageHeaderBytes = 24
export const slotBytes = 6
export const longFlag = 0x8000

/** With this bit flipped, signed hints have the order of unsigned ones. */
const signBit = 1 << 31
const noBytes = new Uint8Array(0)

/** Compares `key` after its local part with the rest of the key of a long cell. */
export interface RestOrder {
  compareRest(
    base: number,
    key: Uint8Array,
    keyFrom: number,
    restBytes: number,
    valueBytes: number,
    chain: PageId,
  ): number
}

/** The parts of an entry, in the form in which they go into a cell. */
export interface Cell {
  /** Only the first `local` bytes are used. */
  key: Uint8Array
  local: number
  /** Long: the rest of the key (and in a leaf the value) is in the chain. */
  long: boolean
  restBytes: number
  valueBytes: number
  chain: number
  /** Only in a leaf, if not long. */
  value: Uint8Array
  /** Only in a branch. */
  child: number
}

export class Pages {
  bytes: Uint8Array
  view: DataView
  readonly pageBytes: number
  /** The space of a page for prefix, slots and cells. */
  readonly usable: number
  /** Includes the slot. */
  readonly cellBytesMax: number
  readonly keyInlineMax: number

  constructor(arena: Uint8Array, pageBytes: number) {
    this.bytes = arena
    this.view = new DataView(arena.buffer, arena.byteOffset, arena.byteLength)
    this.pageBytes = pageBytes
    this.usable = pageBytes - pageHeaderBytes
    this.cellBytesMax = this.usable >>> 2
    this.keyInlineMax = this.cellBytesMax - slotBytes - 12
  }

  /** The pool has replaced its arena. */
  moveTo(arena: Uint8Array): void {
    this.bytes = arena
    this.view = new DataView(arena.buffer, arena.byteOffset, arena.byteLength)
  }

  format(base: number, kind: number, level: number): void {
    this.bytes.fill(0, base, base + pageHeaderBytes)
    this.bytes[base] = kind
    this.bytes[base + 1] = level
    this.view.setUint32(base + 12, this.pageBytes, true)
  }

  kind(base: number): number {
    return this.bytes[base]!
  }
  level(base: number): number {
    return this.bytes[base + 1]!
  }
  count(base: number): number {
    return this.view.getUint16(base + 2, true)
  }
  /** Leaf: the previous leaf. Branch: the first child. */
  left(base: number): PageId {
    return this.view.getUint32(base + 4, true) as PageId
  }
  setLeft(base: number, page: number): void {
    this.view.setUint32(base + 4, page, true)
  }
  right(base: number): PageId {
    return this.view.getUint32(base + 8, true) as PageId
  }
  setRight(base: number, page: number): void {
    this.view.setUint32(base + 8, page, true)
  }
  heap(base: number): number {
    return this.view.getUint32(base + 12, true)
  }
  dead(base: number): number {
    return this.view.getUint32(base + 16, true)
  }
  prefixBytes(base: number): number {
    return this.view.getUint16(base + 20, true)
  }
  isOfRun(base: number): boolean {
    return this.bytes[base + 22] === 1
  }
  /** Free bytes between slots and cells. */
  gap(base: number): number {
    return this.heap(base) - pageHeaderBytes - slotBytes * this.count(base)
  }
  /** Bytes of prefix, slots and live cells. */
  used(base: number): number {
    return this.usable - this.gap(base) - this.dead(base)
  }

  /** Offset of the cell in the arena. */
  cell(base: number, slot: number): number {
    return base + this.view.getUint16(base + pageHeaderBytes + slotBytes * slot + 4, true)
  }

  fixedBytes(base: number, long: boolean): number {
    return this.bytes[base] === kindLeaf ? (long ? 10 : 2) : long ? 10 : 4
  }

  /** Excludes the slot. */
  cellBytes(base: number, cell: number): number {
    const head = this.view.getUint16(cell, true)
    const suffix = head & 0x7fff
    if (head >= longFlag) return 12 + suffix
    return this.bytes[base] === kindLeaf ? 4 + suffix + this.view.getUint16(cell + 2, true) : 6 + suffix
  }

  isLong(cell: number): boolean {
    return this.bytes[cell + 1]! >= 0x80
  }
  restBytes(base: number, cell: number): number {
    if (!this.isLong(cell)) return 0
    return this.view.getUint16(cell + (this.bytes[base] === kindLeaf ? 2 : 6), true)
  }
  valueBytes(cell: number): number {
    return this.isLong(cell) ? this.view.getUint32(cell + 4, true) : this.view.getUint16(cell + 2, true)
  }
  chain(cell: number): PageId {
    return this.view.getUint32(cell + 8, true) as PageId
  }
  childOf(cell: number): PageId {
    return this.view.getUint32(cell + 2, true) as PageId
  }
  /** The child after the separator at `position`; -1 for the first child. */
  child(base: number, position: number): PageId {
    return position < 0 ? this.left(base) : this.childOf(this.cell(base, position))
  }

  /** Length of the local part of a key. */
  localBytes(base: number, cell: number): number {
    return this.prefixBytes(base) + (this.view.getUint16(cell, true) & 0x7fff)
  }

  copyLocal(base: number, cell: number, into: Uint8Array, at: number): number {
    const { bytes } = this
    const prefix = this.prefixBytes(base)
    const suffix = this.view.getUint16(cell, true) & 0x7fff
    let from = base + this.pageBytes - prefix
    let to = at
    for (let i = 0; i < prefix; i++) into[to++] = bytes[from++]!
    from = cell + 2 + this.fixedBytes(base, this.isLong(cell))
    for (let i = 0; i < suffix; i++) into[to++] = bytes[from++]!
    return to
  }

  /** Offset of the value in a leaf's cell that is not long. */
  inlineValue(cell: number): number {
    return cell + 4 + (this.view.getUint16(cell, true) & 0x7fff)
  }

  /** Compares the start of the key with the prefix: 0 if the key starts with it. */
  comparePrefix(base: number, key: Uint8Array): number {
    const { bytes } = this
    const prefix = this.prefixBytes(base)
    const from = base + this.pageBytes - prefix
    const length = Math.min(prefix, key.length)
    for (let i = 0; i < length; i++) {
      const difference = key[i]! - bytes[from + i]!
      if (difference !== 0) return difference
    }
    return key.length < prefix ? -1 : 0
  }

  /** Slot of `key`; if it is absent, ~slot of the first greater key. */
  search(base: number, key: Uint8Array, rest: RestOrder): number {
    const { view } = this
    const count = view.getUint16(base + 2, true)
    const prefix = view.getUint16(base + 20, true)
    if (prefix > 0) {
      const order = this.comparePrefix(base, key)
      if (order !== 0) return order < 0 ? ~0 : ~count
    }
    // Use only the local part: hints do not cover a key's rest.
    const probe = hintOf(key, prefix, Math.min(key.length, this.keyInlineMax)) ^ signBit
    const slots = base + pageHeaderBytes
    let low = 0
    let high = count
    while (low < high) {
      const middle = (low + high) >>> 1
      const hint = view.getInt32(slots + slotBytes * middle, true) ^ signBit
      if (hint < probe) low = middle + 1
      else if (hint > probe) high = middle
      else {
        const order = this.compareCell(base, this.cell(base, middle), key, prefix, rest)
        if (order === 0) return middle
        if (order > 0) low = middle + 1
        else high = middle
      }
    }
    return ~low
  }

  /** Whether this page is a leaf with this key in this slot. Checks a hint of the hash index. */
  hasKeyAt(base: number, slot: number, key: Uint8Array, rest: RestOrder): boolean {
    return (
      this.bytes[base] === kindLeaf &&
      slot < this.count(base) &&
      this.comparePrefix(base, key) === 0 &&
      this.compareCell(base, this.cell(base, slot), key, this.prefixBytes(base), rest) === 0
    )
  }

  /**
   * Detects keys that arrive in ascending order: true if the cells before this slot were written
   * last, in the order of their keys, and take at least a third of the bytes of all cells.
   */
  continuesRun(base: number, slot: number): boolean {
    const newest = base + this.heap(base)
    let at = newest
    for (let i = slot - 1; i >= 0 && this.cell(base, i) === at; i--) at += this.cellBytes(base, at)
    return 3 * (at - newest) >= this.pageBytes - this.heap(base) - this.dead(base)
  }

  /** Position of the child under which the key belongs: -1 for the first. */
  childPosition(base: number, key: Uint8Array, rest: RestOrder): number {
    const slot = this.search(base, key, rest)
    return slot >= 0 ? slot : ~slot - 1
  }

  private compareCell(base: number, cell: number, key: Uint8Array, prefix: number, rest: RestOrder): number {
    const { bytes } = this
    const head = this.view.getUint16(cell, true)
    const suffix = head & 0x7fff
    const long = head >= longFlag
    const from = cell + 2 + this.fixedBytes(base, long)
    const length = Math.min(suffix, key.length - prefix)
    for (let i = 0; i < length; i++) {
      const difference = key[prefix + i]! - bytes[from + i]!
      if (difference !== 0) return difference
    }
    const restBytes = long ? this.restBytes(base, cell) : 0
    const local = prefix + suffix
    if (restBytes === 0 || key.length <= local) return key.length - local - restBytes
    const valueBytes = bytes[base] === kindLeaf ? this.valueBytes(cell) : 0
    return rest.compareRest(base, key, local, restBytes, valueBytes, this.chain(cell))
  }

  /** Length of the cell in this page, without a slot. Its key must start with the page's prefix. */
  bytesFor(base: number, cell: Cell): number {
    const tail = this.bytes[base] === kindLeaf && !cell.long ? cell.value.length : 0
    return 2 + this.fixedBytes(base, cell.long) + cell.local - this.prefixBytes(base) + tail
  }

  /** The gap must have room for the cell, and its key must start with the prefix. */
  insertCell(base: number, slot: number, cell: Cell): void {
    const count = this.count(base)
    const from = base + pageHeaderBytes + slotBytes * slot
    if (slot < count) this.bytes.copyWithin(from + slotBytes, from, base + pageHeaderBytes + slotBytes * count)
    this.view.setUint16(base + 2, count + 1, true)
    this.writeCell(base, slot, cell)
  }

  /** Keeps the slot and marks the old cell as dead. The gap must have room. */
  replaceCell(base: number, slot: number, cell: Cell): void {
    this.eraseCell(base, this.cell(base, slot))
    this.writeCell(base, slot, cell)
  }

  removeCell(base: number, slot: number): void {
    this.eraseCell(base, this.cell(base, slot))
    const count = this.count(base)
    const from = base + pageHeaderBytes + slotBytes * slot
    const end = base + pageHeaderBytes + slotBytes * count
    this.bytes.copyWithin(from, from + slotBytes, end)
    this.clear(end - slotBytes, end)
    this.view.setUint16(base + 2, count - 1, true)
  }

  /** Zeroes a cell. Its space is free at once if it borders the gap, otherwise after a rebuild. */
  private eraseCell(base: number, cell: number): void {
    const length = this.cellBytes(base, cell)
    this.clear(cell, cell + length)
    if (cell - base === this.heap(base)) this.view.setUint32(base + 12, cell - base + length, true)
    else this.view.setUint32(base + 16, this.dead(base) + length, true)
  }

  /** Zeroes four bytes or more. Uses a loop, because `fill` calls into the runtime. */
  private clear(from: number, to: number): void {
    const { view } = this
    for (let at = from; at < to - 4; at += 4) view.setInt32(at, 0)
    view.setInt32(to - 4, 0)
  }

  private writeCell(base: number, slot: number, cell: Cell): void {
    const { bytes, view } = this
    const prefix = this.prefixBytes(base)
    const suffix = cell.local - prefix
    const at = this.heap(base) - this.bytesFor(base, cell)
    view.setUint32(base + 12, at, true)
    const slotAt = base + pageHeaderBytes + slotBytes * slot
    view.setInt32(slotAt, hintOf(cell.key, prefix, cell.local), true)
    view.setUint16(slotAt + 4, at, true)
    let to = base + at
    view.setUint16(to, suffix | (cell.long ? longFlag : 0), true)
    if (bytes[base] === kindLeaf) {
      if (cell.long) {
        view.setUint16(to + 2, cell.restBytes, true)
        view.setUint32(to + 4, cell.valueBytes, true)
        view.setUint32(to + 8, cell.chain, true)
        to += 12
      } else {
        view.setUint16(to + 2, cell.value.length, true)
        to += 4
      }
    } else {
      view.setUint32(to + 2, cell.child, true)
      if (cell.long) {
        view.setUint16(to + 6, cell.restBytes, true)
        view.setUint32(to + 8, cell.chain, true)
        to += 12
      } else to += 6
    }
    for (let i = prefix; i < cell.local; i++) bytes[to++] = cell.key[i]!
    if (bytes[base] === kindLeaf && !cell.long) bytes.set(cell.value, to)
  }
}

/** The hint for bytes[from, to), as a signed number: larger ones would be allocated on the heap. */
export function hintOf(bytes: Uint8Array, from: number, to: number): number {
  const length = to - from
  if (length >= 4) {
    return (bytes[from]! << 24) | (bytes[from + 1]! << 16) | (bytes[from + 2]! << 8) | bytes[from + 3]!
  }
  let hint = 0
  for (let i = 0; i < 4; i++) hint = (hint << 8) | (i < length ? bytes[from + i]! : 0)
  return hint
}

export function emptyCell(): Cell {
  return { key: noBytes, local: 0, long: false, restBytes: 0, valueBytes: 0, chain: 0, value: noBytes, child: 0 }
}

/** Reuses `cell`, so that a put allocates no object. The cell is long if the entry is too large. */
export function setLeafCell(
  cell: Cell,
  key: Uint8Array,
  value: Uint8Array,
  inlineMax: number,
  cellBytesMax: number,
): void {
  cell.key = key
  cell.local = Math.min(key.length, inlineMax)
  cell.restBytes = key.length - cell.local
  cell.valueBytes = value.length
  cell.long = cell.restBytes > 0 || slotBytes + 4 + cell.local + value.length > cellBytesMax
  cell.value = cell.long ? noBytes : value
}

export function separatorCell(whole: Uint8Array, inlineMax: number): Cell {
  const cell = emptyCell()
  cell.local = Math.min(whole.length, inlineMax)
  cell.key = whole.subarray(0, cell.local)
  cell.restBytes = whole.length - cell.local
  cell.long = cell.restBytes > 0
  return cell
}
