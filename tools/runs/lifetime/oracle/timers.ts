/**
 * Judges that no timer runs early, by the true time of the world. The wrong clock of a device that
 * does not lead is no excuse, whether that device schedules the job or runs it.
 */

/** The delay of an order's job. */
export const shipAfterMs = 2000
/** Wall clocks count whole milliseconds. */
const roundingMs = 2

export interface JobStart {
  readonly order: string
  readonly atMs: number
  /** The last time until then at which a leader's clock was wrong, or the calendar has skipped. */
  readonly trustedSinceMs: number
}

/** @param editOf The edit that has placed an order. Its timer cannot be older. */
export function* earlyJobs(
  starts: readonly JobStart[],
  editOf: (order: string) => { readonly madeMs: number } | undefined,
): Iterable<string> {
  for (const { order, atMs, trustedSinceMs } of starts) {
    const { madeMs = Number.NEGATIVE_INFINITY } = editOf(order) ?? {}
    const earlyMs = Math.round(madeMs + shipAfterMs - atMs)
    if (madeMs > trustedSinceMs && earlyMs > roundingMs) yield `the job of ${order} has begun ${earlyMs} ms early`
  }
}
