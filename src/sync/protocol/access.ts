/** The refusal of a user for whom the rule `access` returns false. */
import { HarmonyError } from '../../base/errors.ts'

/** It names the user. So a page can tell its own removal from the refusal of another user. */
export const noAccess = (id: string): HarmonyError =>
  new HarmonyError('FORBIDDEN', `the rules give ${id} no access to this room`)

/** The user that a `noAccess` names. */
export const userWithoutAccess = (error: HarmonyError): string | undefined =>
  /^the rules give (.*) no access to this room$/s.exec(error.message)?.[1]

export const noPresence = (): HarmonyError =>
  new HarmonyError('FORBIDDEN', 'the rules do not let this user take part in presence; see the rule "presence"')
