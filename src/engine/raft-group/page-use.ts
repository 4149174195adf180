/**
 * Tells whether clients keep a store busy, by the rate at which pages are accessed. Work that can
 * wait, such as compacting the page file, is put off while they do, because it would take half of
 * their thread.
 */

/** Some 3,000 gets or puts a second, which take a few percent of a thread. */
const busyPagesPerMs = 10
/** Each group ticks by itself, so ticks may follow each other at once. */
const intervalMsMin = 50

export class PageUse {
  private pages = 0
  private countedMs: number
  /**
   * When the store was last found busy. Opening counts as busy, because calls usually follow it.
   */
  busyMs: number

  constructor(nowMs: number) {
    this.countedMs = nowMs
    this.busyMs = nowMs
  }

  /** @param pages The number of page accesses since the store was opened. */
  count(pages: number, nowMs: number): void {
    const passedMs = nowMs - this.countedMs
    if (passedMs < intervalMsMin) return
    if (pages - this.pages > busyPagesPerMs * passedMs) this.busyMs = nowMs
    this.pages = pages
    this.countedMs = nowMs
  }
}
