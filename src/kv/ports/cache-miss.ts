/**
 * The errors of a read that needs something which the page has not loaded yet: rows that only a
 * guest's host has (`drafts/screen/known-reads.ts`), or a script (`live/script-waits.ts`). A live
 * result does not show these errors to the app. It is read again later.
 */
import { HarmonyError, isHarmonyError } from '../../base/errors.ts'

const cause = 'cache miss'

export const cacheMiss = (): HarmonyError =>
  new HarmonyError(
    'NO_QUORUM',
    'only the host has these data, and it cannot be reached; retry when this device is online',
    { cause },
  )

export const scriptMiss = (): HarmonyError =>
  new HarmonyError('TIMEOUT', 'this query needs a script that is being loaded; its live function then runs again', {
    cause,
  })

export const isCacheMiss = (error: unknown): boolean => isHarmonyError(error) && error.cause === cause
