/**
 * An adaptive hash index, as in InnoDB: maps the hash of a recently found key to its leaf and slot.
 * A transaction that reads a key, validates it and writes it descends the tree only once. Unlike
 * InnoDB's it records every key that is found, and its size follows the cache: a new hint replaces
 * the old one in its place.
 *
 * Entries are hints: the reader compares the whole key, and descends the tree if it is not there.
 * So cells may move within a leaf and between leaves without an update here. But a hint must never
 * lead to a page that is not a leaf of the tree being read. So the tree has a counter, its `shape`,
 * that grows whenever a page is added or removed, and a hint is valid only for the shape at which
 * it was recorded. A snapshot keeps the shape that the tree had when it was taken. Readers do not
 * follow a hint to a leaf that is not in memory: the leaf's Bloom filter may answer without a read
 * (`bloom-filters.ts`).
 *
 * Hashing a key costs as much as a level of the tree. So while few lookups hit, as with random
 * reads of many keys, most of them skip the index.
 *
 * It has at most 8,192 slots. A table that grew with the data would leave the processor's cache,
 * where a hint costs as much as two levels of the tree.
 */
import { fnv1a } from '../../../base/fnv1a.ts'
import type { PageId } from '../buffer-pool/page-source.ts'

const wordsEach = 4
const nowhere = 0 as PageId
/** After each round of lookups, the index pauses if fewer than `hitsMin` of them hit. */
const roundLookups = 256
const hitsMin = 64
const pauseLookups = 4096
/** For `at`: the last lookup skipped the index. */
const skipped = -1

export class HashIndex {
  /** The shape of the current tree. */
  shape = 1
  /** The slot in the leaf that `find` returned. */
  slot = 0
  /** Four words for each hint: hash, leaf, slot, shape. */
  private words: Int32Array
  private mask: number
  /** Hash of the key last passed to `find`. */
  private hash = 0
  private at = 0
  /** Lookups in the current round. */
  private lookups = 0
  private hits = 0
  /** How many more lookups skip the index. */
  private toSkip = 0

  /** @param size Number of hints: a power of two, at most 2^16. */
  constructor(size: number) {
    this.words = new Int32Array(size * wordsEach)
    this.mask = size - 1
  }

  /** Drops all hints if the size changes. */
  resize(size: number): void {
    if (size === this.mask + 1) return
    this.words = new Int32Array(size * wordsEach)
    this.mask = size - 1
    this.at = skipped
  }

  /** The leaf where the key may be in a tree of this shape; 0 if unknown. */
  find(key: Uint8Array, shape: number): PageId {
    if (this.toSkip > 0) {
      this.toSkip--
      this.at = skipped
      return nowhere
    }
    if (++this.lookups === roundLookups) this.endRound()
    const { words } = this
    const hash = fnv1a(key) | 0
    // The low bits alone depend too little on anything but the last bytes of the key.
    const at = ((hash ^ (hash >>> 16)) & this.mask) * wordsEach
    this.hash = hash
    this.at = at
    if (words[at] !== hash || words[at + 3] !== shape) return nowhere
    this.slot = words[at + 2]!
    this.hits++
    return (words[at + 1]! >>> 0) as PageId
  }

  /** Records where the key last passed to `find` is in a tree of this shape. */
  found(leaf: PageId, slot: number, shape: number): void {
    const { words, at } = this
    if (at === skipped) return
    words[at] = this.hash
    words[at + 1] = leaf
    words[at + 2] = slot
    words[at + 3] = shape
  }

  /** A page was added to the tree or removed from it. */
  reshape(): void {
    this.shape = (this.shape + 1) | 0
    if (this.shape !== 0) return
    // The counter wrapped around: hints from its first round must not become valid again.
    this.words.fill(0)
    this.shape = 1
  }

  private endRound(): void {
    if (this.hits < hitsMin) this.toSkip = pauseLookups
    this.lookups = 0
    this.hits = 0
  }
}
