/** Counts what the cases of a run have tried, and why calls were refused. */
import type { Case } from './draw/cases.ts'
import type { Decision } from './judge.ts'
import { isHosted } from './site.ts'

export class Tally {
  private cases = 0
  private hosted = 0
  private calls = 0
  private readonly refusals = new Map<string, number>()

  add({ role }: Case, decisions: readonly Decision[]): void {
    this.cases++
    if (isHosted(role)) this.hosted++
    this.calls += decisions.length
    for (const { cause, doubt } of decisions) {
      const label = doubt === undefined ? cause : `${doubt} (allowed, not required)`
      if (cause !== undefined) this.refusals.set(label!, (this.refusals.get(label!) ?? 0) + 1)
    }
  }

  get refusedShare(): number {
    return [...this.refusals.values()].reduce((sum, count) => sum + count, 0) / this.calls
  }

  text(): string {
    const percent = (100 * this.refusedShare).toFixed(1)
    return [
      `${this.cases} cases, ${this.hosted} through a host; ${percent} % of ${this.calls} calls were refused:`,
      ...[...this.refusals].sort((a, b) => b[1] - a[1]).map(([cause, count]) => `${`${count}`.padStart(8)}  ${cause}`),
    ].join('\n')
  }
}
