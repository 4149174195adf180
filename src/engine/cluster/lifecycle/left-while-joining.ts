/**
 * The error of a join that a `leave` has ended. It has a file of its own, so that a browser page
 * can use it without loading all of `messages.ts`.
 */
import * as advice from '../../../base/advice.ts'
import { HarmonyError } from '../../../base/errors.ts'

export const leftWhileJoining = (): HarmonyError =>
  new HarmonyError('ABORTED', `this peer left the room while it was joining; ${advice.joinToReturn}`)
