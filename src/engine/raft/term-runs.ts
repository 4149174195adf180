/**
 * The terms of a log as a short list of runs (first index, term), which works because terms only
 * grow along a log. A lookup is a binary search, and the newest run answers at once.
 */
import { assert, bug } from '../../base/assert.ts'

export class TermRuns {
  private readonly froms: number[] = []
  private readonly terms: number[] = []

  /**
   * @param base Index and term of the entry before the first one. It counts as a run of its own.
   */
  constructor(
    base: { readonly index: number; readonly term: number },
    runs: readonly { readonly from: number; readonly term: number }[],
  ) {
    this.append(base.index, base.term)
    assert(runs.length === 0 || runs[0]!.from === base.index + 1, 'the first run starts right after the base')
    for (const { from, term } of runs) this.append(from, term)
  }

  get base(): number {
    return this.froms[0]!
  }

  /** Forgets the entries before `base`. */
  dropBefore(base: number): void {
    const run = this.runOf(base)
    this.froms.splice(0, run)
    this.terms.splice(0, run)
    this.froms[0] = base
  }

  append(index: number, term: number): void {
    const { length } = this.terms
    if (length > 0) {
      assert(term >= this.terms[length - 1]!, 'terms never fall along a log')
      if (term === this.terms[length - 1]) return
      assert(index > this.froms[length - 1]!, 'runs ascend')
    }
    this.froms.push(index)
    this.terms.push(term)
  }

  /** Removes the entries at or after `from`, which lies after the base. */
  truncate(from: number): void {
    while (this.froms.length > 1 && this.froms[this.froms.length - 1]! >= from) {
      this.froms.pop()
      this.terms.pop()
    }
  }

  /** Term of the base, or of an index after it. */
  termOf(index: number): number {
    const run = this.runOf(index)
    if (run < 0) bug(`the term of entry ${index} was forgotten`)
    return this.terms[run]!
  }

  /**
   * The largest index at or below `index` whose term is at most `term`: at least the base, or
   * `index` itself if it lies before the base.
   */
  lastAtMost(index: number, term: number): number {
    let run = this.runOf(index)
    if (run < 0 || this.terms[run]! <= term) return index
    while (run > 0 && this.terms[run - 1]! > term) run--
    return run === 0 ? this.base : this.froms[run]! - 1
  }

  private runOf(index: number): number {
    let low = 0
    let high = this.froms.length - 1
    if (this.froms[high]! <= index) return high
    while (low < high) {
      const middle = (low + high + 1) >>> 1
      if (this.froms[middle]! <= index) low = middle
      else high = middle - 1
    }
    return this.froms[low] !== undefined && this.froms[low]! <= index ? low : -1
  }
}
