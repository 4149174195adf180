/**
 * Lets a snapshot that would only free garbage wait while deletions go on. It would upload data
 * that are deleted a moment later.
 */

/** An edit of a text is no deletion. */
const deletedBytesMin = 1024
/** A user who clears out photos looks at each for a moment. */
const pauseMs = 5_000
const delayMsMax = 30_000

export class Deletions {
  private dataBytes = 0
  private deletedMs = Number.NEGATIVE_INFINITY
  /** Since when a snapshot has been due. */
  private dueMs: number | undefined

  /**
   * Call it after each change, and on each tick.
   * @param isDue A snapshot is due.
   * @returns Whether it has to wait.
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
