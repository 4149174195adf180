/** Tells a failure that lies in one document from one of the database, for background work. */
import { type ErrorCode, type HarmonyError, isHarmonyError } from '../../../base/errors.ts'

const ofDocuments: readonly ErrorCode[] = [
  'VALIDATION',
  'UNIQUE',
  'ABSENT',
  'TOO_LARGE',
  'INVALID_KEY',
  'INVALID_VALUE',
]

/** Whether the next attempt with the same document would meet this error again. */
export const isOfDocument = (error: unknown): error is HarmonyError =>
  isHarmonyError(error) && ofDocuments.includes(error.code)
