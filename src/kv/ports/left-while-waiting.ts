/** The end of a call without a time limit whose room is gone. */
import { HarmonyError } from '../../base/errors.ts'

export const leftWhileWaiting = (maybeCommitted = false): HarmonyError =>
  new HarmonyError('NOT_MEMBER', 'this device is no longer in the room for which the call was waiting', {
    maybeCommitted,
  })
