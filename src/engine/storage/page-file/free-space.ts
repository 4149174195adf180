/**
 * The allocator of the page file: a bitmap with one bit for each sector that is taken. The search
 * for a run of free sectors is first-fit from low offsets, so the file grows only when no hole
 * fits, and its end becomes free as its content shrinks.
 *
 * A file that is written at random has thousands of small holes. So each block of sectors has a
 * bound: no free run that starts in it is longer. Releasing sectors raises bounds; taking them
 * leaves bounds as they are, and a search that finds nothing in a block corrects its bound. Groups
 * of blocks have bounds, too. So a search looks at few sectors, however large the file is.
 */
import { assert } from '../../../base/assert.ts'

const wordsPerBlock = 32
const blockSectors = wordsPerBlock * 32
const blocksPerGroup = 64

export class FreeSpace {
  /** Sectors below this one belong to the superblocks. */
  readonly first: number
  private readonly longest: number
  private words = new Uint32Array(0)
  private blockBounds = new Uint16Array(0)
  private groupBounds = new Uint16Array(0)
  private takenSectors = 0

  /** Runs have 1 to `longest` sectors. */
  constructor(first: number, longest: number) {
    this.first = first
    this.longest = longest
  }

  /** Number of taken sectors, without those of the superblocks. */
  get taken(): number {
    return this.takenSectors
  }

  /** One past the last taken sector. */
  get end(): number {
    for (let i = this.words.length - 1; i >= 0; i--) {
      const word = this.words[i]!
      if (word !== 0) return i * 32 + 32 - Math.clz32(word)
    }
    return this.first
  }

  /** Returns the start of the lowest free run of `count` sectors without taking it. */
  find(count: number): number {
    assert(count > 0 && count <= this.longest, 'a run has 1 to `longest` sectors')
    const { blockBounds, groupBounds } = this
    for (let group = 0; group < groupBounds.length; group++) {
      if (groupBounds[group]! < count) continue
      let longestThere = 0
      const blocksEnd = Math.min(blockBounds.length, (group + 1) * blocksPerGroup)
      for (let block = group * blocksPerGroup; block < blocksEnd; block++) {
        if (blockBounds[block]! >= count) {
          const found = this.findIn(block, count)
          if (found >= 0) return found
        }
        longestThere = Math.max(longestThere, blockBounds[block]!)
      }
      groupBounds[group] = longestThere
    }
    return Math.max(this.first, this.words.length * 32)
  }

  /**
   * Returns false, and changes nothing, if a sector is already taken or belongs to the superblocks.
   */
  take(at: number, count: number): boolean {
    if (at < this.first) return false
    const { words } = this
    const word = at >>> 5
    const bit = at & 31
    // A fast path within one word: opening a store takes the extent of every page.
    if (bit + count < 32 && word < words.length) {
      const bits = ~(-1 << count) << bit
      if ((words[word]! & bits) !== 0) return false
      words[word]! |= bits
    } else {
      if (this.freeFrom(at, count) < count) return false
      this.grow(at + count)
      this.flip(at, count)
    }
    this.takenSectors += count
    return true
  }

  release(at: number, count: number): void {
    assert(this.takenFrom(at, count) === count, 'only a taken sector can be released')
    this.flip(at, count)
    this.takenSectors -= count
    const { longest, blockBounds, groupBounds } = this
    const to = at + count + this.freeFrom(at + count, longest)
    let from = Math.max(this.first, at - this.freeBefore(at, longest))
    while (from < at + count) {
      const block = Math.floor(from / blockSectors)
      const run = Math.min(longest, to - from)
      if (blockBounds[block]! < run) blockBounds[block] = run
      const group = Math.floor(block / blocksPerGroup)
      if (groupBounds[group]! < run) groupBounds[group] = run
      from = (block + 1) * blockSectors
    }
  }

  /** How many sectors below `end` can surely be filled with runs of up to `count` sectors. */
  usable(count: number): number {
    const { end } = this
    let sectors = 0
    for (let at = this.first + this.takenFrom(this.first, end); at < end; at += this.takenFrom(at, end - at)) {
      const run = this.freeFrom(at, end - at)
      sectors += Math.max(0, run - count + 1)
      at += run
    }
    return sectors
  }

  isTaken(sector: number): boolean {
    return ((this.words[sector >>> 5] ?? 0) & (1 << (sector & 31))) !== 0
  }

  /** The first free run of `count` sectors that starts in the block, or -1. */
  private findIn(block: number, count: number): number {
    const end = (block + 1) * blockSectors
    let longestThere = 0
    let at = Math.max(this.first, block * blockSectors)
    while (at < end) {
      at += this.takenFrom(at, end - at)
      if (at >= end) break
      const run = this.freeFrom(at, this.longest)
      if (run >= count) return at
      longestThere = Math.max(longestThere, run)
      at += run
    }
    this.blockBounds[block] = longestThere
    return -1
  }

  /** The number of free sectors from `at` on, up to `most`. */
  private freeFrom(at: number, most: number): number {
    let word = (this.words[at >>> 5] ?? 0) >>> (at & 31)
    if (word !== 0) return Math.min(most, lowestBit(word))
    let run = 32 - (at & 31)
    for (let i = (at >>> 5) + 1; run < most; i++, run += 32) {
      if (i >= this.words.length) return most
      word = this.words[i]!
      if (word !== 0) return Math.min(most, run + lowestBit(word))
    }
    return most
  }

  /** The number of free sectors before `at`, up to `most` or a little more. */
  private freeBefore(at: number, most: number): number {
    let run = 0
    while (run < most && at - run > 0) {
      const last = at - run - 1
      const word = (this.words[last >>> 5] ?? 0) << (31 - (last & 31))
      if (word !== 0) return run + Math.clz32(word)
      run += (last & 31) + 1
    }
    return run
  }

  /** The number of taken sectors from `at` on, up to `most`. */
  private takenFrom(at: number, most: number): number {
    let run = 0
    while (run < most) {
      const from = at + run
      const free = ~(this.words[from >>> 5] ?? 0) >>> (from & 31)
      if (free !== 0) return Math.min(most, run + lowestBit(free))
      run += 32 - (from & 31)
    }
    return most
  }

  /** Takes free sectors, and releases taken ones. */
  private flip(at: number, count: number): void {
    for (let from = at; from < at + count;) {
      const bit = from & 31
      const part = Math.min(32 - bit, at + count - from)
      this.words[from >>> 5]! ^= (part === 32 ? -1 : (1 << part) - 1) << bit
      from += part
    }
  }

  private grow(sectors: number): void {
    if (sectors <= this.words.length * 32) return
    const { words, blockBounds, longest } = this
    const blocks = Math.max(Math.ceil(sectors / blockSectors), 2 * blockBounds.length)
    this.words = new Uint32Array(blocks * wordsPerBlock)
    this.words.set(words)
    this.blockBounds = new Uint16Array(blocks).fill(longest)
    this.blockBounds.set(blockBounds)
    this.groupBounds = new Uint16Array(Math.ceil(blocks / blocksPerGroup)).fill(longest)
  }
}

const lowestBit = (word: number): number => 31 - Math.clz32(word & -word)
