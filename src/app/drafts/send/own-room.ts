/**
 * Keeps a draft that was made in one room from being committed in another, which the device has
 * joined since.
 *
 * D33  A draft is refused if the device has been in its room, and has left that room's data behind.
 *      A merge from an independent copy of a room back into that room only adds (FORK10), and so do
 *      the copy's drafts. A draft whose id names no room runs in any.
 *
 * If a device has dropped its data for a join that then fails, its drafts wait until it joins or
 * shares, or until it is written to after `leave`. They then run on the emptied store.
 */
import { HarmonyError } from '../../../base/errors.ts'
import type { StatusSnapshot } from '../../../kv/ports/ports.ts'
import { parseBuiltIn } from '../format/built-in.ts'
import { roomDigitsOf } from '../format/draft-id.ts'
import type { Delivery } from './channel.ts'

/** @throws ABSENT, which refuses the draft. */
export function assertOwnRoom({ draft, isRepeated }: Delivery, { draftRooms }: StatusSnapshot): void {
  const digits = roomDigitsOf(draft.id)
  if (digits === '') return
  const takes = draftRooms?.left.find(({ room }) => room.toString(16) === digits)?.takes
  if (takes === undefined || (takes === 'inserts' && parseBuiltIn(draft.mutator)?.write === 'insert')) return
  const reason = 'it was made for another room, which this device has left'
  const doubt = isRepeated ? '; it may have been done there' : ''
  const orMerge = takes === 'none' ? ", or join the next one with onConflict: 'merge'" : ''
  throw new HarmonyError('ABSENT', `${reason}${doubt}. Await pending drafts before you leave a room${orMerge}`)
}
