/**
 * One limit for the caches of recent commits of many databases: log entries, and what watches keep.
 * The log has all their content, so a cache can drop it at any time.
 *
 * Above the limit, every cache drops its older half. So idle databases soon keep nothing, and the
 * cost of a pass is spread over many commits. Page caches have `CacheBudget`: they must ask before
 * they grow, and cannot shrink during an operation.
 */

export interface CommitCache {
  readonly cachedBytes: number
  /** Drops the older half, or as much of it as is not in use. */
  halve(): void
}

export class CommitBudget {
  private readonly bytesMax: number
  private readonly charged = new Map<CommitCache, number>()
  private usedBytes = 0

  constructor(bytesMax: number) {
    this.bytesMax = bytesMax
  }

  /** Called after the size of a cache has changed. */
  charge(cache: CommitCache): void {
    this.record(cache, cache.cachedBytes)
    while (this.usedBytes > this.bytesMax) {
      const before = this.usedBytes
      for (const one of this.charged.keys()) {
        one.halve()
        this.record(one, one.cachedBytes)
      }
      if (this.usedBytes >= before) return
    }
  }

  release(cache: CommitCache): void {
    this.record(cache, 0)
  }

  private record(cache: CommitCache, bytes: number): void {
    this.usedBytes += bytes - (this.charged.get(cache) ?? 0)
    if (bytes === 0) this.charged.delete(cache)
    else this.charged.set(cache, bytes)
  }
}
