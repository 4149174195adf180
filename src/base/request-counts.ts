/** Counts the requests of users by their outcomes and durations, for `/metrics`. */
import type { Details } from './error-details.ts'
import { type ErrorCode, errorCodes } from './errors.ts'

export type RequestKind = 'connect' | 'read' | 'write' | 'call'
/** Records a request's first outcome only. A limit always counts: it may end a connection later. */
export type EndRequest = (outcome: 'ok' | ErrorCode, details?: Details) => void

/**
 * The limits that the details of an error can name, and that no room or listener counts itself.
 * The other two in `refusals` share their names with such limits, and are counted where they apply.
 */
const userLimits = `requestsPerSecond requestsBurst messageBytes valueBytes bytesPerSecond bytesPerDay watches snapshots
  ruleMs busyMsPerSecond handshakesPerSecond memoryBytes writesInFlight presence renewals`.split(/\s+/)

/** The upper bounds of the buckets, in seconds. */
export const durationBounds = [0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10] as const

export interface RequestSeries {
  readonly labels: { readonly kind: RequestKind; readonly outcome: string }
  count: number
  /** The total duration in seconds. */
  sum: number
  /** For each bound: the requests that took no longer. */
  readonly buckets: number[]
}

export class RequestCounts {
  /** Counts of refusals, by the name of the limit. */
  readonly refusals: Record<string, number> & Record<'writesPerSecond' | 'linksPerAddress', number> = {
    ...Object.fromEntries(userLimits.map(limit => [limit, 0])),
    writesPerSecond: 0,
    linksPerAddress: 0,
  }
  private readonly clock: { wall(): number }
  private readonly byLabels = new Map<string, RequestSeries>()

  /** @param clock A wall clock. A monotonic one omits long event-loop stalls, which users feel. */
  constructor(clock: { wall(): number }) {
    this.clock = clock
    // A rate needs its series from before the first request.
    for (const kind of ['connect', 'read', 'write', 'call'] as const)
      for (const outcome of ['ok', ...errorCodes]) this.seriesOf(kind, outcome)
  }

  get series(): readonly Readonly<RequestSeries>[] {
    return [...this.byLabels.values()]
  }

  begin(kind: RequestKind): EndRequest {
    let beganMs: number | undefined = this.clock.wall()
    return (outcome, { limit = '' } = {}) => {
      if (userLimits.includes(limit)) this.refusals[limit]!++
      if (beganMs === undefined) return
      const seconds = Math.max(0, this.clock.wall() - beganMs) / 1000
      beganMs = undefined
      const series = this.seriesOf(kind, outcome)
      series.count++
      series.sum += seconds
      for (let at = durationBounds.length - 1; at >= 0 && seconds <= durationBounds[at]!; at--) series.buckets[at]!++
    }
  }

  private seriesOf(kind: RequestKind, outcome: string): RequestSeries {
    const name = `${kind} ${outcome}`
    if (!this.byLabels.has(name))
      this.byLabels.set(name, { labels: { kind, outcome }, count: 0, sum: 0, buckets: durationBounds.map(() => 0) })
    return this.byLabels.get(name)!
  }
}
