/** Refuses the calls of members that do not reach a guest's core as a call of their own. */
import { HarmonyError } from '../base/errors.ts'
import type { SpaceCore } from './core.ts'

export const forbiddenToGuests = (what: string): HarmonyError =>
  new HarmonyError('FORBIDDEN', `guests cannot ${what}; only members of the room can, who know its secret`)

/** @throws FORBIDDEN */
export function assertMember(core: Pick<SpaceCore, 'mirror'>, what: string): void {
  if (core.mirror().status.storage.kind === 'guest') throw forbiddenToGuests(what)
}
