/**
 * Detects keys that are inserted and deleted again while a read-only transaction across spaces is
 * being validated (an ABA problem).
 *
 * A key that still has its version has not changed since it was read. But a key that was absent,
 * and is absent again, may have existed in between, and so may a key in a scanned range. Each space
 * is validated at a different time. So if an item moves from one space to another and back, the
 * reader could find it in neither and still pass both validations. Therefore such keys and ranges
 * are watched from the transaction's last read until its validation.
 */
import { keyText } from '../../../base/key-map.ts'
import { overlap, rangeSpan, type Span } from '../../locks/spans.ts'
import type { AppliedWrite } from '../../raft-group/state-machine/apply.ts'
import type { Reads } from './guarded-reads.ts'

/** The absent keys and the ranges that one transaction has read. */
class Followed {
  private readonly absent: ReadonlySet<string>
  private readonly ranges: readonly Span[]
  /** One of the absent keys, or a key in one of the ranges, was written. */
  isWritten = false

  constructor({ checks, ranges }: Reads) {
    this.absent = new Set(checks.flatMap(({ key, at }) => (at === 0 ? keyText(key) : [])))
    this.ranges = ranges.map(({ from, to }) => rangeSpan(from, to))
  }

  has(key: string): boolean {
    return this.absent.has(key) || this.ranges.some(range => overlap(range, { from: key, to: `${key}\0` }))
  }
}

export class TransientWrites {
  private readonly followed = new Set<Followed>()

  /** Starts watching. The returned function stops it, and says whether a write was seen. */
  follow(reads: Reads): () => boolean {
    const one = new Followed(reads)
    this.followed.add(one)
    return () => {
      this.followed.delete(one)
      return one.isWritten
    }
  }

  applied(writes: readonly AppliedWrite[]): void {
    if (this.followed.size === 0) return
    for (const { ops } of writes) {
      for (const { key } of ops) {
        const text = keyText(key)
        for (const one of this.followed) one.isWritten ||= one.has(text)
      }
    }
  }

  /** A snapshot has replaced the state. The writes in between are unknown, so assume the worst. */
  replaced(): void {
    for (const one of this.followed) one.isWritten = true
  }
}
