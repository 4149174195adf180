/** Keeps the first values of an order, however many are added. */

import { keyText } from '../../base/key-map.ts'
import type { Match, Visit } from './filter.ts'
import type { QueryPlan } from './plan.ts'

interface Ranked<T> {
  /** As `keyText` makes it, which takes less memory than bytes, and compares faster. */
  readonly place: string
  readonly value: T
}

export class TopK<T> {
  private readonly count: number
  private readonly isReverse: boolean
  /** Up to a quarter more than `count`, so that the cost of a sort is spread over many values. */
  private readonly kept: Ranked<T>[] = []
  /** Nothing after this place can be among the first. */
  private last: string | undefined

  /** @param count At least 1, and may be infinite. */
  constructor(count: number, isReverse: boolean) {
    this.count = count
    this.isReverse = isReverse
  }

  /** No two values have the same place. */
  add(place: string, value: T): void {
    if (this.last !== undefined && this.isBefore(this.last, place)) return
    if (this.kept.push({ place, value }) > 1.25 * this.count) this.last = this.sorted().at(-1)!.place
  }

  sorted(): readonly Ranked<T>[] {
    const { kept } = this
    kept.sort((a, b) => (this.isBefore(a.place, b.place) ? -1 : 1))
    kept.length = Math.min(kept.length, this.count)
    return kept
  }

  isBefore(a: string, b: string): boolean {
    return this.isReverse ? a > b : a < b
  }
}

/** A match that comes in no order has a place, unless the query has an order of its own. */
export const rankOf = ({ order }: QueryPlan, { document, place }: Match): string =>
  keyText(order?.placeOf(document) ?? place!)

/** The stage for matches that come in no order. */
export class TopMatches extends TopK<Match> {
  private readonly plan: QueryPlan

  constructor(count: number, plan: QueryPlan) {
    super(count, plan.reverse)
    this.plan = plan
  }

  readonly take: Visit = match => {
    this.add(rankOf(this.plan, match), match)
    return true
  }

  passOn(visit: Visit): void {
    for (const { value } of this.sorted()) if (!visit(value)) return
  }
}
