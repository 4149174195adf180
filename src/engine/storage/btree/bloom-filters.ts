/**
 * Bloom filters: they answer most lookups of absent keys without reading a leaf from disk.
 *
 * A search for an absent key still descends to a leaf, and may have to load it only to find
 * nothing. A Bloom filter (Bloom 1970) summarises the leaf's keys in a few bits, which stay in
 * memory. Adding a key sets the bits that its hashes select. If one of a key's bits is clear, the
 * key was never added. With 8 bits and 2 hashes:
 *
 *   bit                0 1 2 3 4 5 6 7
 *   add "ant" (1, 4)   . x . . x . . .
 *   add "bee" (4, 6)   . x . . x . x .
 *   get "cat" (2, 6)   bit 2 is clear: absent, without a read
 *   get "dog" (1, 6)   both are set: the leaf is read in vain, a false positive
 *
 * Here each filter is a 64th of a page, and a key sets 6 bits, all derived from two hashes (Kirsch
 * and Mitzenmacher 2006). A leaf of 8 KiB with 100 keys has 1,024 bits, and about 1 % of absent
 * keys pass them.
 *
 * A Bloom filter cannot forget a key. So a leaf's filter is made when the leaf is evicted from the
 * cache (`tree-core.ts`), and dropped before the leaf changes. Filters are not stored: after a
 * start, a leaf gets one when it has been in memory.
 *
 * Making a filter takes nearly as long as decompressing the leaf. So none are made while no lookup
 * has asked for an absent key for a while. Their memory is bounded; when it is full, the clock
 * algorithm evicts a filter that has not been used lately.
 */
import type { PageId } from '../buffer-pool/page-source.ts'
import { PageTable } from '../buffer-pool/page-table.ts'

const hashes = 6
/** No more filters are made after this many without a lookup of an absent key. */
const unaskedMax = 4096
const slotsAtFirst = 64

export interface FilterStatus {
  readonly bytes: number
  /** Number of leaves with a filter. */
  readonly filters: number
  /** Leaf reads that filters avoided. */
  readonly spared: number
  /** Leaf reads that a filter let through and that found nothing. */
  readonly falsePositives: number
}

export class LeafFilters {
  readonly bytesMax: number
  private readonly filterBytes: number
  private readonly bitMask: number
  private slots: number
  private table: PageTable
  // The memory grows with the filters: while all pages fit in the cache, there is none.
  private bits = new Uint8Array(0)
  private pages = new Uint32Array(0)
  /** The clock's reference bits: 1 if the slot's filter was used since the hand last passed. */
  private asked = new Uint8Array(0)
  /** Slots that are empty again. */
  private readonly free: number[] = []
  /** The slots from here on were never used. */
  private unusedFrom = 0
  private hand = 0
  private count = 0
  /** How many filters were made since the last lookup of an absent key. */
  private unasked = 0
  private spared = 0
  private falsePositives = 0

  /** @param bytesMax Memory of the filters themselves; each needs about 21 bytes more. */
  constructor(pageBytes: number, bytesMax: number) {
    this.filterBytes = Math.max(8, pageBytes >>> 6)
    this.bitMask = this.filterBytes * 8 - 1
    this.slots = Math.max(1, Math.floor(bytesMax / this.filterBytes))
    this.bytesMax = this.slots * this.filterBytes
    this.table = new PageTable(this.slots)
  }

  /** Sets a limit below `bytesMax`. Drops all filters if they take more. */
  limitTo(bytes: number): void {
    this.slots = Math.max(1, Math.floor(Math.min(bytes, this.bytesMax) / this.filterBytes))
    this.hand = 0
    if (this.pages.length <= this.slots) return
    this.table = new PageTable(this.bytesMax / this.filterBytes)
    this.bits = new Uint8Array(0)
    this.pages = new Uint32Array(0)
    this.asked = new Uint8Array(0)
    this.free.length = 0
    this.unusedFrom = 0
    this.count = 0
  }

  /** Whether a leaf that leaves the cache gets a filter. */
  wants(page: PageId): boolean {
    return this.unasked < unaskedMax && !this.has(page)
  }

  /** A reader has looked for an absent key. */
  askedForAbsent(): void {
    this.unasked = 0
  }

  has(page: PageId): boolean {
    return this.table.find(page) >= 0
  }

  /** Creates an empty filter for a leaf without one; fill it with `add`. */
  begin(page: PageId): number {
    const slot = this.free.pop() ?? (this.unusedFrom < this.slots ? this.unusedFrom++ : this.evict())
    if (slot === this.pages.length) this.grow()
    this.bits.fill(0, slot * this.filterBytes, (slot + 1) * this.filterBytes)
    this.pages[slot] = page
    this.asked[slot] = 0
    this.table.insert(page, slot)
    this.count++
    this.unasked++
    return slot
  }

  add(slot: number, hash: number): void {
    const base = slot * this.filterBytes
    const step = stepOf(hash)
    let bit = hash
    for (let i = 0; i < hashes; i++) {
      const at = bit & this.bitMask
      this.bits[base + (at >>> 3)]! |= 1 << (at & 7)
      bit = (bit + step) | 0
    }
  }

  /** True: the leaf does not have the key with this hash (`hashOf`), and need not be read. */
  excludes(page: PageId, hash: number): boolean {
    const slot = this.table.find(page)
    if (slot < 0) return false
    this.asked[slot] = 1
    const base = slot * this.filterBytes
    const step = stepOf(hash)
    let bit = hash
    for (let i = 0; i < hashes; i++) {
      const at = bit & this.bitMask
      if ((this.bits[base + (at >>> 3)]! & (1 << (at & 7))) === 0) {
        this.spared++
        this.askedForAbsent()
        return true
      }
      bit = (bit + step) | 0
    }
    return false
  }

  /** A leaf was read because its filter did not exclude the key, and the key was not there. */
  wasWrong(): void {
    this.falsePositives++
  }

  /** The leaf will change, or no longer exists. */
  forget(page: PageId): void {
    const slot = this.table.find(page)
    if (slot < 0) return
    this.remove(slot)
    this.free.push(slot)
  }

  status(): FilterStatus {
    const { count: filters, spared, falsePositives } = this
    return { bytes: filters * this.filterBytes, filters, spared, falsePositives }
  }

  private grow(): void {
    const { bits, pages, asked } = this
    const slots = Math.min(this.slots, Math.max(slotsAtFirst, 2 * pages.length))
    this.bits = new Uint8Array(slots * this.filterBytes)
    this.pages = new Uint32Array(slots)
    this.asked = new Uint8Array(slots)
    this.bits.set(bits)
    this.pages.set(pages)
    this.asked.set(asked)
  }

  private remove(slot: number): void {
    this.table.delete(this.pages[slot] as PageId)
    this.pages[slot] = 0
    this.count--
  }

  /** Evicts a filter when all slots are taken. */
  private evict(): number {
    for (;;) {
      const slot = this.hand
      this.hand = (slot + 1) % this.pages.length
      if (this.asked[slot] === 0) {
        this.remove(slot)
        return slot
      }
      this.asked[slot] = 0
    }
  }
}

/** Odd, so that the bits of one key differ. */
const stepOf = (hash: number): number => (Math.imul(hash, 0x9e37_79b1) >>> 15) | 1

/**
 * FNV-1a over bytes[from, to), continuing from `hash`; call `finishHash` after the last byte of the
 * key.
 */
export function hashBytes(hash: number, bytes: Uint8Array, from: number, to: number): number {
  let h = hash
  for (let i = from; i < to; i++) h = Math.imul(h ^ bytes[i]!, 0x0100_0193)
  return h
}

export const emptyHash = 0x811c_9dc5 | 0

/** FNV leaves the low bits of short keys similar; the finalizer of MurmurHash spreads them. */
export function finishHash(hash: number): number {
  let h = hash
  h = Math.imul(h ^ (h >>> 16), 0x85eb_ca6b)
  h = Math.imul(h ^ (h >>> 13), 0xc2b2_ae35)
  return h ^ (h >>> 16)
}
