/**
 * D33  A draft runs only in the room that it was made for, or in one that has got that room's data:
 *      by a move, a share or a merge. A merge from a copy only adds (FORK10), and so do its drafts.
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
export function assertOwnRoom({ draft, isRepeated }: Delivery, { draftRooms = [] }: StatusSnapshot): void {
  const digits = draft.id.slice(2 * idBytes)
  if (digits === '' || draftRooms.length === 0) return
  const takes = draftRooms.find(({ room }) => room.toString(16) === digits)?.takes
  if (takes === 'all' || (takes === 'inserts' && parseBuiltIn(draft.mutator)?.write === 'insert')) return
  const reason = 'it was made for another room, which this device has left'
  throw new HarmonyError('ABSENT', isRepeated ? `${reason}; it may have been done there` : reason)
}
