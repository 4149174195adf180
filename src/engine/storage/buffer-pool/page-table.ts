/**
 * Maps pages to frames: open addressing with linear probing over one typed array, without an object
 * per page. It is at most half full, so probes are short; deletion shifts the following entries
 * back, so there are no tombstones.
 *
 * The table grows with its entries. One that is sized for a large cache would scatter the pages of
 * a small database over megabytes, and most lookups would miss the processor's caches. Only a table
 * in shared memory has its full size from the start, because other threads map it.
 *
 * Layout: pairs of u32 (page id, frame); page id 0 marks an empty pair.
 */
import { assert } from '../../../base/assert.ts'
import type { PageId } from './page-source.ts'

export class PageTable {
  private places: Uint32Array
  private mask: number
  private used = 0
  private readonly most: number

  /** @param shared Has the table at `offset`: `PageTable.bytesFor(most)` bytes, zeros at first. */
  constructor(most: number, shared?: ArrayBufferLike, offset = 0) {
    const size = sizeFor(shared === undefined ? 1 : most)
    this.places = shared === undefined ? new Uint32Array(2 * size) : new Uint32Array(shared, offset, 2 * size)
    this.mask = size - 1
    this.most = most
  }

  static bytesFor(most: number): number {
    return sizeFor(most) * 8
  }

  /** The page's frame, or -1. */
  find(page: PageId): number {
    for (let place = this.home(page); ; place = (place + 1) & this.mask) {
      const there = this.places[2 * place]
      if (there === page) return this.places[2 * place + 1] as number
      if (there === 0) return -1
    }
  }

  /**
   * As `find`, while another thread moves entries: it always ends, but may miss a page or return
   * the frame of another one.
   */
  findBounded(page: PageId): number {
    let place = this.home(page)
    for (let steps = 0; steps <= this.mask; steps++) {
      const there = this.places[2 * place]
      if (there === page) return this.places[2 * place + 1] as number
      if (there === 0) return -1
      place = (place + 1) & this.mask
    }
    return -1
  }

  /** The page must not be in the table. */
  insert(page: PageId, frame: number): void {
    assert(this.used < this.most, 'the page table is full')
    if (2 * this.used > this.mask) this.grow()
    this.place(page, frame)
    this.used++
  }

  /** The page must be in the table. */
  delete(page: PageId): void {
    let hole = this.home(page)
    while (this.places[2 * hole] !== page) {
      assert(this.places[2 * hole] !== 0, 'only a page that is in the table is deleted')
      hole = (hole + 1) & this.mask
    }
    // Entries that probing had pushed past the hole move into it.
    for (let place = (hole + 1) & this.mask; this.places[2 * place] !== 0; place = (place + 1) & this.mask) {
      const home = this.home(this.places[2 * place] as PageId)
      if (((place - home) & this.mask) < ((place - hole) & this.mask)) continue
      this.places[2 * hole + 1] = this.places[2 * place + 1] as number
      this.places[2 * hole] = this.places[2 * place] as number
      hole = place
    }
    this.places[2 * hole] = 0
    this.used--
  }

  private place(page: PageId, frame: number): void {
    let place = this.home(page)
    while (this.places[2 * place] !== 0) {
      assert(this.places[2 * place] !== page, 'a page is in the table only once')
      place = (place + 1) & this.mask
    }
    this.places[2 * place + 1] = frame
    this.places[2 * place] = page
  }

  private grow(): void {
    const old = this.places
    this.places = new Uint32Array(2 * old.length)
    this.mask = old.length - 1
    for (let at = 0; at < old.length; at += 2) if (old[at] !== 0) this.place(old[at] as PageId, old[at + 1]!)
  }

  private home(page: PageId): number {
    // Fibonacci hashing spreads neighbouring ids.
    return Math.imul(page, 0x9e37_79b1) >>> Math.clz32(this.mask)
  }
}

function sizeFor(most: number): number {
  let size = 2
  while (size < 2 * most) size *= 2
  return size
}
