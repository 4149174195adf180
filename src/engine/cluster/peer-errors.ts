/** The errors that the store's code can give. `refusals.ts` has those of the room side. */
import { HarmonyError } from '../../base/errors.ts'
import { sharedError } from '../../base/shared-error.ts'

export const closed = (): HarmonyError => new HarmonyError('CLOSED', 'the database is closed; open it again')

/**
 * An error that stops the peer. Anything but a HarmonyError is a bug (a failed assertion) or a
 * platform that violated its port's contract.
 */
export const fatalError = (error: unknown): HarmonyError =>
  error instanceof HarmonyError
    ? error
    : new HarmonyError('STORAGE_LOST', `this peer stopped: ${String(error)}`, { cause: error })

/** The space was dropped, and the operation had no effect. Callers do not see this error. */
export const spaceEnded = sharedError(() => new HarmonyError('CLOSED', 'the space was dropped'))

export const noSpacesBesideWitness = (): HarmonyError =>
  new HarmonyError('VALIDATION', 'a room with a witness cannot have spaces; use collections or key prefixes instead')

export const witnessIsFull =
  'the witness has no space for more data of this room: delete some, write less at once, or have its limits raised'
