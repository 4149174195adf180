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
    return Math.max(0, 40_000 - this.spent)
  }

  /** Returns whether the budget has sufficed. */
  spend(comparisons: number): boolean {
    this.spent += Math.min(comparisons, this.left)
    return this.left > 0
  }
}

/** Reading this many characters takes about as long as one comparison in a diff. */
export const charactersPerComparison = 32

/** Pays for what the caller does with a hunk. */
const comparisonsPerHunk = 8

/**
 * The common end is matched before the common start. Lists that differ too much give one
 * hunk, from their first difference to their last.
 * @param slack This many items of the common start are matched with a later equal one, if they
 * are empty or the side repeats them. Others stay, or a side that has dropped the second of two
 * alike passages would seem to have dropped the first.
 */
export function hunksOf(
  base: readonly string[],
  side: readonly string[],
  budget = new DiffBudget(),
  slack = 0,
): Hunk[] {
  const shared = Math.min(base.length, side.length)
  let [head, tail] = [0, 0]
  while (tail < shared && base[base.length - 1 - tail] === side[side.length - 1 - tail]) tail++
  while (head + tail < shared && base[head] === side[head]) head++
  const whole = { start: head, end: base.length - tail, items: side.slice(head, side.length - tail) }
  const mayMove = (item: string) => item === '' || whole.items.includes(item)
  while (head > Math.max(0, whole.start - slack) && mayMove(base[head - 1]!)) head--
  if (head + tail === shared) return base.length === side.length ? [] : [whole]
  if (budget.left === 0) return [whole]
  // Most changed items are on one side only. Without them, the diff has little to search.
  const old = sharedPositions(base, head, whole.end, side.slice(head, side.length - tail))
  const now = sharedPositions(
    side,
    head,
    side.length - tail,
    old.map(at => base[at]!),
  )
  const parts = diffArrays(
    old.map(at => base[at]!),
    now.map(at => side[at]!),
    {
      // A diff that gives up here leaves about half of the budget.
      maxEditLength: Math.floor(Math.sqrt(budget.left)),
      comparator: (a, b) => budget.spend(a.length === b.length ? 1 + (a.length >> 8) : 1) && a === b,
    },
  )
  if (parts === undefined || budget.left === 0) return [whole]
  const hunks: Hunk[] = []
  let [start, first] = [head, head]
  const onMatch = (end: number, last: number): void => {
    if (start < end || first < last) hunks.push({ start, end, items: side.slice(first, last) })
    start = end + 1
    first = last + 1
  }
  for (const { added, removed, count } of parts.reverse()) {
    if (added) now.length -= count
    else if (removed) old.length -= count
    else for (let n = 0; n < count; n++) onMatch(old.pop()!, now.pop()!)
  }
  onMatch(whole.end, side.length - tail)
  return budget.spend(hunks.length * comparisonsPerHunk) ? hunks : [whole]
}

/** The positions in this range whose items are among `others`, last first. */
function sharedPositions(items: readonly string[], start: number, end: number, others: readonly string[]): number[] {
  const [known, positions] = [new Set(others), [] as number[]]
  for (let at = end - 1; at >= start; at--) if (known.has(items[at]!)) positions.push(at)
  return positions
}
