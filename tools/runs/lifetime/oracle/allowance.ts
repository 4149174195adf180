/** The only way in which the oracle lets something pass: it asks here, by the name of an excuse. */
import { type Excuse, excuses, type Terms } from './excuses.ts'
import type { History } from './history.ts'

export class Allowance {
  /** The excuses that it has allowed. Another one may have covered the same case. */
  readonly used = new Set<Excuse>()
  private readonly history: Pick<History, 'events'>
  private readonly offered: ReadonlySet<Excuse> | undefined

  /** @param offered Default: all. */
  constructor(history: Pick<History, 'events'>, offered?: ReadonlySet<Excuse>) {
    this.history = history
    this.offered = offered
  }

  /** @param code Of the error, if the case has one. */
  allows(excuse: Excuse, code?: string): boolean {
    const { codes, events }: Terms = excuses[excuse]
    if (this.offered?.has(excuse) === false || (code !== undefined && !codes.includes(code))) return false
    if (events.length > 0 && !events.some(kind => this.history.events.has(kind))) return false
    this.used.add(excuse)
    return true
  }
}
