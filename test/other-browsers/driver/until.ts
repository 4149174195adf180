/** Waits for a state of a browser that no event reports. */
import { setTimeout as pause } from 'node:timers/promises'

/** Only ends what hangs: a browser on a busy machine takes many times as long as on a quiet one. */
const waitMsMax = 120_000
const lookEveryMs = 50

/**
 * Calls `look` until it returns something other than undefined or false. An error counts as those.
 */
export async function until<T>(what: string, look: () => Promise<T | undefined | false>): Promise<T> {
  let cause: unknown
  for (const endMs = performance.now() + waitMsMax; performance.now() < endMs;) {
    try {
      const found = await look()
      if (found !== undefined && found !== false) return found
    } catch (error) {
      cause = error
    }
    await pause(lookEveryMs, undefined, { ref: false })
  }
  throw new Error(`waited ${waitMsMax / 1000} seconds for ${what}`, { cause })
}
