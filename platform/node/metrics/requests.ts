/**
 * Writes the counts and durations of users' requests, for the metrics of `host` and `serve`.
 *
 * `kind` is `connect`, `read`, `write` or `call`, and drafts and calls over HTTP count as `call`.
 * `outcome` is `CLOSED` if the connection ended before the answer. Requests that wait for the next
 * commit are left out, and so are reads that a member answers from its own copy.
 */
import { durationBounds, type RequestSeries } from '../../../src/base/request-counts.ts'
import { counter, type MetricsText } from './text.ts'

export function addRequestCounts(text: MetricsText, series: readonly Readonly<RequestSeries>[]): void {
  text.describe('requests_total', counter('Requests of users, by kind and by outcome: ok, or the code of the error.'))
  for (const { labels, count } of series) text.sample('requests_total', labels, count)
  const name = 'request_duration_seconds'
  text.describe(name, ['histogram', 'Time from reading a request until its answer.'])
  for (const { labels, buckets, count, sum } of series) {
    // Empty histograms of all errors would add over a thousand series.
    if (count === 0 && labels.outcome !== 'ok') continue
    for (const [at, le] of [...durationBounds, '+Inf'].entries())
      text.sample(`${name}_bucket`, { ...labels, le }, buckets[at] ?? count)
    text.sample(`${name}_sum`, labels, sum)
    text.sample(`${name}_count`, labels, count)
  }
}
