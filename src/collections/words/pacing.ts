/**
 * Slows a guest's search down at the rate limit. An app cannot tell how many requests the spellings
 * of a word take, so it cannot stay below that limit by itself.
 */
import { detailsOf } from '../../base/error-details.ts'
import { pause } from '../../core-ports/pause.ts'
import type { Data } from '../../core-ports/ports.ts'

/** By default, a guest gains ten requests in this time. */
const pauseMs = 500

export async function pacedSearch<T>(
  clock: Data['clock'],
  timeoutMs: number,
  signal: { readonly aborted: boolean } | undefined,
  search: () => Promise<T>,
): Promise<T> {
  const untilMs = clock.now() + timeoutMs
  for (;;) {
    try {
      return await search()
    } catch (error) {
      if (detailsOf(error).limit !== 'requestsPerSecond' || clock.now() + pauseMs >= untilMs) throw error
      await pause(clock, pauseMs)
      if (signal?.aborted) throw error
    }
  }
}
