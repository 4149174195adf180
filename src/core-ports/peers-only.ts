/** Gives the database the calls that only a peer's core has, and refuses them to others. */
import { HarmonyError } from '../base/errors.ts'
import type { Backend, Core, Data, SpaceCore } from './ports.ts'

type PeerCore<C extends Data> = C extends Backend ? Core : SpaceCore

export const forbiddenToGuests = (what: string): HarmonyError =>
  new HarmonyError(
    'FORBIDDEN',
    `guests cannot ${what}, nor can members of a host; only peers can, which have the room's secret`,
  )

export const isPeer = <C extends Data>(core: C): core is C & PeerCore<C> => core.isPeer === true

/**
 * @param what Completes the message "guests cannot …".
 * @throws HarmonyError FORBIDDEN
 */
export function asPeer<C extends Data>(core: C, what: string): PeerCore<C> {
  if (isPeer(core)) return core
  throw forbiddenToGuests(what)
}
