/**
 * Two helpers for long calls. `sliced` yields to the event loop now and then, so that a page stays
 * responsive. `paced` waits out a host's rate limits, because an app cannot tell how many requests
 * one call takes.
 */
import type { AbortSignalLike } from '../../api/types.ts'
import { detailsOf } from '../../base/error-details.ts'
import { failureOf } from '../../base/errors.ts'
import { pause } from '../clocks/pause.ts'
import { signalOf } from '../options/options.ts'
import type { CoreReadOptions, Data } from '../ports/ports.ts'
import { unlessAborted } from './abort.ts'

export interface Pacing {
  readonly core: Data
  /** The read options of each step. */
  readonly options: CoreReadOptions
  readonly signal: AbortSignalLike | undefined
}

const sliceMs = 12
const stepsUnmeasured = 32
/**
 * A loop with more steps also yields at its first and last step, because the work around it, such
 * as packing the write, takes a whole slice.
 */
const longSteps = 1024

/** Returns a function that a loop calls at each of its `total` steps, and awaits if it yields. */
export function sliced(core: Pick<Data, 'clock' | 'nextTurn'>, total: number): () => Promise<void> | undefined {
  let steps = 0
  let beganMs = core.clock.now()
  const begin = (): void => {
    beganMs = core.clock.now()
  }
  return () => {
    const isAtEdge = ++steps % total < 2 && total > longSteps
    const isDue = isAtEdge || (steps % stepsUnmeasured === 0 && core.clock.now() - beganMs >= sliceMs)
    return isDue ? core.nextTurn?.().then(begin) : undefined
  }
}

/** By default, a guest gains ten requests in this time, which is enough for a batch. */
const pauseMs = 500

/**
 * Repeats a step that a rate limit has refused, until the pauses add up to its timeout.
 * @param only Waits only for the limit of this name, and not beyond this time.
 */
export async function paced<T>(
  { core, options, signal }: Pacing,
  step: () => T | Promise<T>,
  only?: { readonly limit: string; readonly untilMs: number },
): Promise<T> {
  for (let waitedMs = pauseMs; ; waitedMs += pauseMs) {
    signalOf({ signal })
    try {
      return await step()
    } catch (error) {
      const limit = failureOf(error) === 'throttled' ? detailsOf(error).limit : undefined
      if (limit === undefined || waitedMs >= options.timeoutMs) throw error
      if (only !== undefined && (limit !== only.limit || core.clock.now() + pauseMs >= only.untilMs)) throw error
      await unlessAborted(pause(core.clock, pauseMs), signal, false)
    }
  }
}
