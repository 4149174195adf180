/** The error of a join that a `leave` has ended. A page needs it, and none of `messages.ts`. */
import * as advice from '../../../base/advice.ts'
import { HarmonyError } from '../../../base/errors.ts'

export const leftWhileJoining = (): HarmonyError =>
  new HarmonyError('ABORTED', `this peer left the room while it was joining; ${advice.joinToReturn}`)
