/** Gives the database the calls that only a member's core has, and refuses them to a guest. */
import { HarmonyError } from '../base/errors.ts'
import type { Core, Data, DatabaseCore, SpaceCore } from '../core/ports.ts'

type MemberCore<C extends Data> = C extends DatabaseCore ? Core : SpaceCore

export const forbiddenToGuests = (what: string): HarmonyError =>
  new HarmonyError('FORBIDDEN', `guests cannot ${what}; only members of the room can, who know its secret`)

export const isMember = <C extends Data>(core: C): core is C & MemberCore<C> => core.isPeer === true

/**
 * @param what Completes the message "guests cannot …".
 * @throws HarmonyError FORBIDDEN
 */
export function asMember<C extends Data>(core: C, what: string): MemberCore<C> {
  if (isMember(core)) return core
  throw forbiddenToGuests(what)
}
