/**
 * An immutable set of keys, kept as sorted ranges that do not overlap. Live results use it for what
 * they depend on. Looking up a key is a binary search.
 */

import { type ByteRange, compareBytes, compareStarts } from '../../base/bytes.ts'
import { partitionPoint } from '../../base/search.ts'

export class RangeSet {
  readonly ranges: readonly ByteRange[]

  constructor(ranges: Iterable<ByteRange>) {
    const merged: ByteRange[] = []
    for (const range of [...ranges].sort((a, b) => compareStarts(a.from, b.from))) {
      const last = merged.at(-1)
      if (last === undefined || isBefore(last.to, range.from)) merged.push(range)
      else if (compareTo(last.to, range.to) < 0) merged[merged.length - 1] = { from: last.from, to: range.to }
    }
    this.ranges = merged
  }

  has(key: Uint8Array): boolean {
    const range = this.before(key)
    return range !== undefined && (range.to === undefined || compareBytes(key, range.to) < 0)
  }

  covers({ ranges }: RangeSet): boolean {
    return ranges.every(({ from, to }) => {
      const range = from === undefined ? this.ranges[0] : this.before(from)
      return range !== undefined && (from !== undefined || range.from === undefined) && compareTo(range.to, to) >= 0
    })
  }

  /** Leaves out the range that has this key. */
  without(key: Uint8Array): RangeSet {
    const found = this.has(key) ? this.before(key) : undefined
    return new RangeSet(this.ranges.filter(range => range !== found))
  }

  /**
   * At most this many ranges, which cover these and as little else as possible: neighbours whose
   * keys begin alike are joined first.
   */
  joined(max: number): RangeSet {
    const { ranges } = this
    if (ranges.length <= max) return this
    const gaps = ranges.slice(1).map(({ from }, i) => ({ i: i + 1, alike: alike(ranges[i]!.from, from) }))
    const starts = gaps
      .sort((a, b) => a.alike - b.alike || a.i - b.i)
      .slice(0, max - 1)
      .map(({ i }) => i)
    const ordered = [0, ...starts.sort((a, b) => a - b), ranges.length]
    return new RangeSet(
      ordered.slice(1).map((end, n) => ({ from: ranges[ordered[n]!]!.from, to: ranges[end - 1]!.to })),
    )
  }

  /** Joined as far as needed for live results: each changed key is compared with all ranges. */
  joinedFor({ liveRangesMax = 100 }: { readonly liveRangesMax?: number | undefined }): RangeSet {
    return this.joined(liveRangesMax)
  }

  /** The last range that starts at the key or before it. */
  private before(key: Uint8Array): ByteRange | undefined {
    return this.ranges[partitionPoint(this.ranges, ({ from }) => compareStarts(from, key) <= 0) - 1]
  }
}

/** An undefined end is behind every key. */
function compareTo(a: Uint8Array | undefined, b: Uint8Array | undefined): number {
  if (a === undefined || b === undefined) return a === b ? 0 : a === undefined ? 1 : -1
  return compareBytes(a, b)
}

const isBefore = (to: Uint8Array | undefined, from: Uint8Array | undefined): boolean =>
  to !== undefined && from !== undefined && compareBytes(to, from) < 0

/** How many bytes two keys have in common at their beginning. */
function alike(a: Uint8Array | undefined, b: Uint8Array | undefined): number {
  if (a === undefined || b === undefined) return 0
  let at = 0
  while (at < a.length && a[at] === b[at]) at++
  return at
}
