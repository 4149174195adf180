/**
 * D33  A draft is refused if the device has been in its room, and has left that room's data behind.
 *      A merge from a copy into its first room only adds (FORK10), and so do the copy's drafts.
 *
 * The hash of the room follows the random digits of the draft's id, where every outbox and every
 * release keeps it. A draft without one runs in any room. It is from a lone database, from a
 * release up to 0.5, or in an outbox that only one room has.
 */
import { HarmonyError } from '../../base/errors.ts'
import type { StatusSnapshot } from '../../core-ports/ports.ts'
import { parseBuiltIn } from '../format/built-in.ts'
import type { Delivery } from './channel.ts'

export const idBytes = 16

export const withRoom = (id: string, room: number | undefined): string => id + (room?.toString(16) ?? '')

/** @throws ABSENT, which refuses the draft. */
export function assertOwnRoom({ draft, isRepeated }: Delivery, { draftRooms }: StatusSnapshot): void {
  const digits = draft.id.slice(2 * idBytes)
  if (digits === '') return
  const takes = draftRooms?.left.find(({ room }) => room.toString(16) === digits)?.takes
  if (takes === undefined || (takes === 'inserts' && parseBuiltIn(draft.mutator)?.write === 'insert')) return
  const reason = 'it was made for another room, which this device has left'
  throw new HarmonyError('ABSENT', isRepeated ? `${reason}; it may have been done there` : reason)
}
