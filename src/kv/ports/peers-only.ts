/**
 * Narrows a core to the ports that only a peer has, such as locks or membership. The client of a
 * host lacks them, so such a call fails there with FORBIDDEN.
 */
import { HarmonyError } from '../../base/errors.ts'
import type { Backend, Core, Data, SpaceCore } from './ports.ts'

/** The members of `Core` that the port `P` names. */
type Port<P> = Pick<Core, keyof P & keyof Core>

export const forbiddenToGuests = (what: string): HarmonyError =>
  new HarmonyError(
    'FORBIDDEN',
    `guests cannot ${what}, nor can members of a host; only peers can, which have the room's secret`,
  )

/** Whether the core has the port `P`, as every peer does. A space has only those of `SpaceCore`. */
export function isPeer<P extends Partial<SpaceCore> = Data>(core: Data): core is Data & Port<P>
export function isPeer<P extends Partial<Core>>(core: Backend): core is Backend & Port<P>
export function isPeer(core: Data): boolean {
  return core.isPeer === true
}

/**
 * Returns the core as the port `P`.
 * @param what Completes the message "guests cannot …".
 * @throws HarmonyError FORBIDDEN
 */
export function asPeer<P extends Partial<SpaceCore> = Data>(core: Data, what: string): Port<P>
export function asPeer<P extends Partial<Core>>(core: Backend, what: string): Port<P>
export function asPeer(core: Data, what: string): Data {
  if (isPeer(core)) return core
  throw forbiddenToGuests(what)
}

/** For work that only waits. In Node, it must not keep the process running. */
export const backgroundOf = (core: Backend): Backend => (core as Pick<Core, 'background'>).background ?? core
