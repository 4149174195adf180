/**
 * Notices what comes and goes between the last read of a transaction in several spaces and its
 * check there.
 *
 * A key that still has its version has not changed since it was read. But where a key was absent,
 * or a range had no others, something may have been for a while. Each space is checked at a time of
 * its own, so a reader could miss what moves from one space to another and back.
 */
import { keyText } from '../../../base/key-map.ts'
import { overlap, rangeSpan, type Span } from '../../locks/spans.ts'
import type { AppliedWrite } from '../../raft-group/state-machine/apply.ts'
import type { Reads } from './guarded-reads.ts'

class Followed {
  private readonly absent: ReadonlySet<string>
  private readonly ranges: readonly Span[]
  /** Something was written where nothing was read. */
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

  /** Returns a function that ends this, and says whether something was written there. */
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

  /** Another state has replaced the present one, and what was written in between is unknown. */
  replaced(): void {
    for (const one of this.followed) one.isWritten = true
  }
}
