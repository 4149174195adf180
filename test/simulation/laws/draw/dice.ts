/**
 * Choices that depend on a seed and a label, but not on earlier choices. So a call keeps its
 * arguments while fast-check removes other fields, documents and calls from a failing case.
 */
export class Dice {
  private readonly seed: number

  constructor(seed: number) {
    this.seed = seed
  }

  at(label: string | number): Dice {
    let hash = this.seed
    for (const letter of `${label}..`) {
      hash = Math.imul(hash ^ letter.charCodeAt(0), 0x9e3779b1)
      hash ^= hash >>> 15
    }
    return new Dice(hash >>> 0)
  }

  below(label: string, count: number): number {
    return this.at(label).seed % count
  }

  chance(label: string, percent: number): boolean {
    return this.below(label, 100) < percent
  }

  pick<const T>(label: string, choices: readonly T[]): T {
    return choices[this.below(label, choices.length)]!
  }

  /** Two choices keep their order if others are removed. */
  shuffled<T>(label: string, choices: readonly T[], nameOf: (choice: T) => unknown): T[] {
    const rank = (choice: T): number => this.at(`${label} ${nameOf(choice)}`).seed
    return choices.toSorted((a, b) => rank(a) - rank(b))
  }
}
