/** The differences between two lists of lines, words or letters, in bounded time. */
import { diffArrays } from 'diff'

/** `items` stand in the place of the base's items from `start` up to `end`. */
export interface Hunk {
  readonly start: number
  readonly end: number
  readonly items: readonly string[]
}

/** Counts comparisons and not time, so that a preview and its commit agree. */
export class DiffBudget {
  spent = 0

  get left(): number {
    return Math.max(0, 150_000 - this.spent)
  }

  /** Returns whether the budget has sufficed. */
  spend(comparisons: number): boolean {
    if (this.left > 0) this.spent += comparisons
    return this.left > 0
  }
}

/** Reading so many characters takes about as long as one comparison in a diff. */
export const charactersPerComparison = 32

/** A diff that gives up here leaves half of the budget to the other side of a merge. */
const editsMax = 380

/**
 * The common end is matched before the common start. Lists that differ too much give one
 * hunk, from their first difference to their last.
 */
export function hunksOf(base: readonly string[], side: readonly string[], budget = new DiffBudget()): Hunk[] {
  const shared = Math.min(base.length, side.length)
  let [head, tail] = [0, 0]
  while (tail < shared && base[base.length - 1 - tail] === side[side.length - 1 - tail]) tail++
  while (head + tail < shared && base[head] === side[head]) head++
  const whole = { start: head, end: base.length - tail, items: side.slice(head, side.length - tail) }
  if (head + tail === shared) return base.length === side.length ? [] : [whole]
  const parts = diffArrays(base.slice(head, whole.end).reverse(), [...whole.items].reverse(), {
    maxEditLength: Math.min(editsMax, Math.floor(Math.sqrt(2 * budget.left))),
    comparator: (a, b) => budget.spend(a.length === b.length ? 1 + (a.length >> 8) : 1) && a === b,
  })
  if (parts === undefined || budget.left === 0) return [whole]
  const hunks: Hunk[] = []
  let at = head
  for (const { added, removed, value } of parts.reverse()) {
    const end = added ? at : at + value.length
    if (added || removed) {
      const { start, items }: Hunk = hunks.at(-1)?.end === at ? hunks.pop()! : { start: at, end, items: [] }
      hunks.push({ start, end, items: added ? items.concat(value.reverse()) : items })
    }
    at = end
  }
  return hunks
}
