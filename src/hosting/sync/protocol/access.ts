/**
 * The errors for a user whom the app's rules `access` or `presence` turn away, or whose guest link
 * has ended. Both ends share this file: the client recognizes the host's `noAccess`, and raises
 * `noPresence` itself, too.
 */

import { detailsOf, withDetails } from '../../../base/error-details.ts'
import { HarmonyError } from '../../../base/errors.ts'

/** It names the user. So a page can tell its own removal from the refusal of another user. */
export const noAccess = (id: string): HarmonyError =>
  withDetails(new HarmonyError('FORBIDDEN', `the rules give ${id} no access to this room`), { deniedUser: id })

/** The user that a `noAccess` names. */
export const userWithoutAccess = (error: HarmonyError): string | undefined => detailsOf(error).deniedUser

export const revokedLink = (): HarmonyError =>
  new HarmonyError('UNAUTHORIZED', 'this link has been revoked; ask for a new one')

export const movedRoom = (): HarmonyError =>
  withDetails(new HarmonyError('UNAUTHORIZED', 'the room has moved, which ends its guest links; ask for a new one'), {
    hasMoved: true,
  })

export const isMovedRoom = (error: HarmonyError | undefined): boolean => detailsOf(error).hasMoved === true

export const noPresence = (): HarmonyError =>
  new HarmonyError('FORBIDDEN', 'the rules do not let this user take part in presence; see the rule "presence"')
