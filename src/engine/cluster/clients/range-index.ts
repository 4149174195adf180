/**
 * Finds the ranges that contain a key: an interval tree without pointers. The ranges are sorted by
 * their start, and each subtree of the implicit balanced tree over that array has its greatest end
 * beside it (Cormen et al., "Introduction to algorithms", 14.3).
 *
 * New ranges first go to a short list that is searched linearly. They are sorted in together once
 * there are many, so that opening thousands of watches does not sort thousands of times.
 */
import { type ByteRange, compareBytes, compareStarts, isInRange } from '../../../base/bytes.ts'

interface Item<T> {
  readonly range: ByteRange
  readonly value: T
}

const youngMin = 32

export class RangeIndex<T> {
  private sorted: Item<T>[] = []
  /** The greatest end in the subtree with this item as its root; undefined: unbounded. */
  private ends: (Uint8Array | undefined)[] = []
  /** Added since the last rebuild, and not sorted in yet. */
  private young: Item<T>[] = []
  /** Removed, but still in `sorted` until the next rebuild. */
  private readonly gone = new Set<ByteRange>()

  /** Ranges are compared by identity: pass the same object to `remove`. */
  add(range: ByteRange, value: T): void {
    this.young.push({ range, value })
    if (this.young.length > youngMin + Math.sqrt(this.sorted.length) * 4) this.rebuild()
  }

  remove(range: ByteRange): void {
    const at = this.young.findIndex(item => item.range === range)
    if (at >= 0) {
      this.young.splice(at, 1)
      return
    }
    this.gone.add(range)
    if (this.gone.size > youngMin + this.sorted.length / 4) this.rebuild()
  }

  /** Calls `visit` for each range that contains the key. */
  at(key: Uint8Array, visit: (value: T) => void): void {
    for (const { range, value } of this.young) if (isInRange(key, range)) visit(value)
    this.search(key, 0, this.sorted.length, visit)
  }

  private search(key: Uint8Array, low: number, high: number, visit: (value: T) => void): void {
    if (low >= high) return
    const middle = (low + high) >>> 1
    const end = this.ends[middle]
    // All ranges of this subtree end before the key.
    if (end !== undefined && compareBytes(end, key) <= 0) return
    this.search(key, low, middle, visit)
    const { range, value } = this.sorted[middle]!
    if (range.from !== undefined && compareBytes(range.from, key) > 0) return
    if (isInRange(key, range) && !this.gone.has(range)) visit(value)
    this.search(key, middle + 1, high, visit)
  }

  private rebuild(): void {
    this.sorted = [...this.sorted.filter(({ range }) => !this.gone.has(range)), ...this.young].sort((a, b) =>
      compareStarts(a.range.from, b.range.from),
    )
    this.young = []
    this.gone.clear()
    this.ends = new Array<Uint8Array | undefined>(this.sorted.length)
    if (this.sorted.length > 0) this.measure(0, this.sorted.length)
  }

  /** Fills in `ends` for the subtree over low ≤ index < high, and returns its greatest end. */
  private measure(low: number, high: number): Uint8Array | undefined {
    const middle = (low + high) >>> 1
    let end = this.sorted[middle]!.range.to
    if (low < middle) end = later(end, this.measure(low, middle))
    if (middle + 1 < high) end = later(end, this.measure(middle + 1, high))
    this.ends[middle] = end
    return end
  }
}

const later = (a: Uint8Array | undefined, b: Uint8Array | undefined): Uint8Array | undefined =>
  a === undefined || b === undefined ? undefined : compareBytes(a, b) >= 0 ? a : b
