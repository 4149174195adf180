/**
 * Delays a snapshot that would only free garbage while the user keeps deleting. It would upload
 * data that are deleted a moment later.
 */

/** A smaller decrease, as from editing a text, does not count as a deletion. */
const deletedBytesMin = 1024
/** Deletions with a shorter pause form one series, as when a user clears out photos. */
const pauseMs = 5_000
const delayMsMax = 30_000

export class Deletions {
  private dataBytes = 0
  private deletedMs = Number.NEGATIVE_INFINITY
  /** Since when a snapshot has been due. */
  private dueMs: number | undefined

  /**
   * Call this after each change, and on each tick.
   * @param isDue A snapshot is due.
   * @returns Whether the snapshot has to wait.
   */
  delays(isDue: boolean, dataBytes: number, nowMs: number): boolean {
    if (this.dataBytes - dataBytes >= deletedBytesMin) this.deletedMs = nowMs
    this.dataBytes = dataBytes
    const goOn = nowMs - this.deletedMs < pauseMs
    // An entry in flight hides for a moment that a snapshot is due.
    if (!goOn) this.dueMs = undefined
    else if (isDue) this.dueMs ??= nowMs
    return this.dueMs !== undefined && nowMs - this.dueMs < delayMsMax
  }

  /** A snapshot is stored, or the session has ended. */
  reset(): void {
    this.dueMs = undefined
  }

  get isIdle(): boolean {
    return this.dueMs === undefined
  }
}
