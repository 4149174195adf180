/** The error for rows that a guest has not loaded (`drafts/screen/known-reads.ts`). */
import { HarmonyError, isHarmonyError } from '../base/errors.ts'

const cause = 'cache miss'

export const cacheMiss = (): HarmonyError =>
  new HarmonyError(
    'NO_QUORUM',
    'only the host has these data, and it cannot be reached; retry when this device is online',
    { cause },
  )

export const isCacheMiss = (error: unknown): boolean => isHarmonyError(error) && error.cause === cause
