/** Recognises the error of a room that has reached its size limit, on a witness or on a host. */
import { detailsOf } from '../../base/error-details.ts'
import { type HarmonyError, isHarmonyError } from '../../base/errors.ts'

/** Excludes a full disk, where deletions fail too. */
export const isFullRoom = (error: unknown): error is HarmonyError =>
  isHarmonyError(error, 'QUOTA') && !error.maybeCommitted && detailsOf(error).limit === 'bytes'
