/**
 * Chooses the thread that syncs a log. A quick device syncs a few pages faster than a round trip to
 * another thread takes, but a slow one must not block this thread. So syncs stay here while they
 * are quick, and move to another thread for a while when they are not.
 *
 * A sync on this thread starts with the next round of the event loop. If it started at once, many
 * callers would split into two groups, each with a sync of its own.
 */

/** Limit for a quick sync. Measured: 84 to 137 µs for a sync, 60 to 200 µs for the round trip. */
const quickMs = 0.6
/** Slow syncs in a row before they move to another thread. A single one may be an outlier. */
const slowMax = 3
/** Syncs in another thread before this one is tried again. */
const elsewhereCount = 500
/** A sync of more bytes is never quick. */
export const bytesHereMax = 256 * 1024

export class SyncPace {
  private slow = 0
  private elsewhere = 0

  /** Whether small syncs run on this thread now. */
  get isHere(): boolean {
    return this.elsewhere === 0
  }

  /** Decides whether the next sync, of this many bytes, runs on this thread. */
  here(bytes: number): boolean {
    if (bytes > bytesHereMax) return false
    if (this.elsewhere === 0) return true
    this.elsewhere--
    return false
  }

  /** Records the duration of a sync on this thread. */
  took(ms: number): void {
    this.slow = ms < quickMs ? 0 : this.slow + 1
    if (this.slow < slowMax) return
    // When this thread is tried again, the first sync decides.
    this.slow = slowMax - 1
    this.elsewhere = elsewhereCount
  }
}
