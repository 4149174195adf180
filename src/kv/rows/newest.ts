/**
 * Finds the newest of many items that fit a budget together, in one pass and in any order. It keeps
 * only those, so its memory depends on the budget, and not on the number of items.
 */

interface Item {
  readonly rank: number
  readonly weight: number
}

export class Newest {
  private readonly budget: number
  private items: Item[] = []
  private weight = 0
  private lowest = 0

  constructor(budget: number) {
    this.budget = budget
  }

  /** @param rank Greater for a newer item. */
  add(rank: number, weight: number): void {
    if (rank < this.lowest) return
    this.items.push({ rank, weight })
    this.weight += weight
    if (this.weight > 2 * this.budget) this.trim()
  }

  /** Items with a lower rank do not fit. Items of one rank stay or go together. */
  get lowestRank(): number {
    this.trim()
    return this.lowest
  }

  private trim(): void {
    const { items } = this
    items.sort((a, b) => b.rank - a.rank)
    let count = 0
    for (this.weight = 0; count < items.length && this.weight < this.budget; count++)
      this.weight += items[count]!.weight
    if (count === items.length) return
    this.lowest = items[count - 1]!.rank
    items.length = count
  }
}
