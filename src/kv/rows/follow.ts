/**
 * Keeps in-memory state, such as a cache, up to date with a range of rows: watches them, loads
 * them, and applies each commit. After an error it starts over. The watch opens before the load, so
 * it may repeat a commit, but misses none.
 */
import { type BackoffPolicy, backoffMs } from '../../base/backoff.ts'
import type { Cancel } from '../../platform.ts'
import { timeoutMsDefault } from '../options/options.ts'
import type { CoreWatch, Data } from '../ports/ports.ts'
import { type CoreBatch, unpackBatches } from '../ports/watch-batches.ts'

export interface FollowOptions {
  readonly ranges: CoreWatch['ranges']
  readonly backoff: BackoffPolicy
  /** Called for each new watch, and for a `resync`. */
  load(): Promise<unknown>
  apply(commits: readonly CoreBatch[]): unknown
  /** The watch, `load` or `apply` has failed. */
  onError(error: unknown): void
}

/** @returns Stops it. No callback begins after that. */
export function follow(core: Pick<Data, 'watch' | 'clock'>, options: FollowOptions): Cancel {
  let isStopped = false
  let cancel: Cancel = () => {}
  const attempt = async (failures: number): Promise<void> => {
    let retries = failures
    try {
      const cursor = await core.watch({ ranges: options.ranges, since: undefined, timeoutMs: timeoutMsDefault })
      cancel = () => cursor.close()
      if (isStopped) return cancel()
      await options.load()
      retries = 0
      while (!isStopped) {
        const commits = unpackBatches(await cursor.next())
        if (!isStopped) await (commits.some(({ resync }) => resync) ? options.load() : options.apply(commits))
      }
    } catch (error) {
      if (isStopped) return
      cancel()
      cancel = core.clock.after(backoffMs(options.backoff, retries), () => void attempt(retries + 1))
      options.onError(error)
    }
  }
  void attempt(0)
  return () => {
    isStopped = true
    cancel()
  }
}
