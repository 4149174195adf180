/**
 * An index of items that lie on spans of keys.
 *
 * Single keys are in a map. Longer spans are in a list that every lookup scans, because range locks
 * are few beside locks on keys. To find the keys inside a span, the index keeps a sorted list,
 * which is built at the first such lookup and maintained from then on.
 */
import { partitionPoint } from '../../base/search.ts'
import { isOneKey, overlap, type Span } from './spans.ts'

export interface Spanned {
  readonly span: Span
}

export class SpanIndex<T extends Spanned> {
  private readonly byKey = new Map<string, T[]>()
  private readonly ranges: T[] = []
  /** The keys of `byKey`, ascending; undefined until the first lookup of a range. */
  private sorted: string[] | undefined
  size = 0

  add(item: T): void {
    this.size++
    const { span } = item
    if (!isOneKey(span)) {
      this.ranges.push(item)
      return
    }
    const known = this.byKey.get(span.from)
    if (known !== undefined) {
      known.push(item)
      return
    }
    this.byKey.set(span.from, [item])
    if (this.sorted !== undefined) this.sorted.splice(placeOf(this.sorted, span.from), 0, span.from)
  }

  remove(item: T): void {
    const { span } = item
    const list = isOneKey(span) ? (this.byKey.get(span.from) ?? []) : this.ranges
    const at = list.indexOf(item)
    if (at < 0) return
    this.size--
    list.splice(at, 1)
    if (list.length > 0 || list === this.ranges) return
    this.byKey.delete(span.from)
    if (this.sorted !== undefined) this.sorted.splice(placeOf(this.sorted, span.from), 1)
  }

  /**
   * Calls `visit` for each item that overlaps the span until it returns true. Items of one key are
   * visited in the order in which they were added.
   */
  some(span: Span, visit: (item: T) => boolean): boolean {
    for (const item of this.ranges) if (overlap(item.span, span) && visit(item)) return true
    if (isOneKey(span)) return this.byKey.get(span.from)?.some(visit) === true
    this.sorted ??= [...this.byKey.keys()].sort((a, b) => (a < b ? -1 : 1))
    for (let at = placeOf(this.sorted, span.from); at < this.sorted.length; at++) {
      const key = this.sorted[at] as string
      if (span.to !== undefined && key >= span.to) break
      if (this.byKey.get(key)?.some(visit) === true) return true
    }
    return false
  }
}

/** Position of the first element that is not below `key`. */
const placeOf = (sorted: readonly string[], key: string): number => partitionPoint(sorted, other => other < key)
