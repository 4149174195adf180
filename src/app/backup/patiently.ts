/**
 * Retries a step of an import, for up to a minute without progress. So the import outlasts an
 * election, or a short loss of the connection.
 */
import { failureOf } from '../../base/errors.ts'
import { pause } from '../../kv/clocks/pause.ts'
import type { Data } from '../../kv/ports/ports.ts'

const patienceMs = 60_000
const retryPauseMs = 250

/**
 * Repeats every failure that is not final, also an unknown outcome.
 * @param progress The time limit restarts whenever this function's result changes.
 */
export async function patiently<T>(clock: Data['clock'], attempt: () => Promise<T>, progress = () => 0): Promise<T> {
  for (let untilMs = clock.now() + patienceMs; ; await pause(clock, retryPauseMs)) {
    const before = progress()
    try {
      return await attempt()
    } catch (error) {
      if (progress() !== before) untilMs = clock.now() + patienceMs
      if (failureOf(error) === 'final' || clock.now() > untilMs) throw error
    }
  }
}
