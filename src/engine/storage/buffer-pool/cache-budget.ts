/**
 * One memory limit for the buffer pools of many databases in a thread. A pool asks before it grows.
 * If the budget is used up, the pools that are larger than the asking one would become are halved,
 * the largest first. So a busy database gets what the others leave, and several busy ones get
 * similar shares.
 *
 * The budget never makes an operation fail: each cache may have its 16 frames, and those that
 * running operations have pinned. Only these can take `usedBytes` above `bytesMax`.
 */

export interface BudgetedCache {
  /** Gives half of its memory back, and records that. False: it cannot now. */
  halve(): boolean
}

export class CacheBudget {
  readonly bytesMax: number
  private readonly held = new Map<BudgetedCache, number>()
  private used = 0

  constructor(bytesMax: number) {
    this.bytesMax = bytesMax
  }

  /** The frames of all open caches, whether they hold pages or not. */
  get usedBytes(): number {
    return this.used
  }

  /** Makes room for `cache` to have `bytes` in all. False: there is none. */
  makeRoom(cache: BudgetedCache, bytes: number): boolean {
    const moreBytes = bytes - (this.held.get(cache) ?? 0)
    const refusing = new Set<BudgetedCache>()
    while (this.used + moreBytes > this.bytesMax) {
      const largest = this.largestAbove(bytes, refusing)
      if (largest === undefined) return false
      if (!largest.halve()) refusing.add(largest)
    }
    return true
  }

  /** @param bytes 0: the cache is closed. */
  record(cache: BudgetedCache, bytes: number): void {
    this.used += bytes - (this.held.get(cache) ?? 0)
    if (bytes === 0) this.held.delete(cache)
    else this.held.set(cache, bytes)
  }

  private largestAbove(bytes: number, except: ReadonlySet<BudgetedCache>): BudgetedCache | undefined {
    let largest: BudgetedCache | undefined
    let most = bytes
    for (const [cache, held] of this.held) {
      if (held <= most || except.has(cache)) continue
      largest = cache
      most = held
    }
    return largest
  }
}
