/**
 * Retries the reads of a restore while the backup's object store (the *bucket*) fails for a while,
 * as when it throttles.
 *
 * A cell's restore retries a request for up to five minutes, and that of one room for 30 seconds.
 */
import { backoffMs } from '../../../base/backoff.ts'
import { isHarmonyError } from '../../../base/errors.ts'
import { pause } from '../../../kv/clocks/pause.ts'
import { hostClosed } from '../hibernation.ts'
import type { BackupDeps } from './backup-deps.ts'
import type { Bucket } from './bucket.ts'

export type Retry = <T>(attempt: () => Promise<T>) => Promise<T>

const retryPolicy = { minMs: 250, maxMs: 4000 }

/** Repeats an attempt that fails with TIMEOUT, until it has failed for `limitMs`. */
export function retryFor(deps: BackupDeps, limitMs: number, onRetry?: (error: unknown) => void): Retry {
  const { clock } = deps.platform
  return async attempt => {
    const endMs = clock.now() + limitMs
    for (let failures = 0; deps.isOpen; failures++) {
      try {
        return await attempt()
      } catch (error) {
        if (!isHarmonyError(error, 'TIMEOUT') || clock.now() >= endMs) throw error
        onRetry?.(error)
      }
      await pause(clock, backoffMs(retryPolicy, failures))
    }
    throw hostClosed()
  }
}

/** Each read is repeated by itself, so a large room does not begin again. */
export const withRetriedReads = (bucket: Bucket, retry: Retry): Bucket => ({
  place: bucket.place,
  get: name => retry(() => bucket.get(name)),
  list: (...given) => retry(() => bucket.list(...given)),
  put: (...given) => bucket.put(...given),
  delete: name => bucket.delete(name),
})
