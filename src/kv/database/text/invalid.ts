/** Errors of keys and values that were given as text. */
import { HarmonyError } from '../../../base/errors.ts'

export interface Invalid {
  readonly ok: false
  readonly error: HarmonyError
}

export const invalidKey = (message: string): Invalid => ({
  ok: false,
  error: new HarmonyError('INVALID_KEY', message),
})

export const invalidValue = (message: string): Invalid => ({
  ok: false,
  error: new HarmonyError('INVALID_VALUE', message),
})
