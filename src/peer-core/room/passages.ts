/**
 * How a device has got from one room into the next, which decides whose drafts it may send (D33).
 *
 * A passage is noted when a join begins, and counts only once the data are in its target. So a join
 * that fails needs no undoing: the next one for that room replaces the note.
 */
import { type RoomHash, roomHash } from '../../cluster/life/home.ts'
import { formerOf } from '../../core-ports/link.ts'
import type { CoreJoin, DraftRoom } from '../../core-ports/ports.ts'
import type { Passage } from './link-file.ts'
import type { View } from './machine.ts'

const passagesMax = 8

/** The room of the data that the device shows. A staged copy still belongs to the former one. */
function roomOfData(passages: readonly Passage[], view: View): RoomHash | undefined {
  const { copy, home, stay } = view
  const passage = passages.find(({ cluster }) => cluster === copy?.origin)
  if (passage !== undefined) return passage.from
  if (home.standing === 'member' || home.standing === 'left') return home.room
  // A device that has given up its first join is a lone database again.
  const sought = stay && roomHash(stay.room)
  return sought === home.room || view.hasOtherMembers ? sought : undefined
}

/** Undefined if the join leads to no other room, or goes on with a passage. */
export function passageOf(passages: readonly Passage[], join: CoreJoin, view: View): Passage | undefined {
  const [from, to] = [roomOfData(passages, view), roomHash(join.room)]
  const { copy } = view
  const isNoted = passages.some(one => one.cluster === copy?.origin && one.to === to && one.takes !== undefined)
  if (from === undefined || from === to || (isNoted && join.onConflict !== 'discard-local')) return undefined
  const isFounding = join.link !== undefined && join.bootstrap === true
  const isTaken = isFounding || join.onConflict === 'merge' || formerOf(join.link).some(({ room }) => room === from)
  return { cluster: copy?.origin ?? view.cluster, from, to, takes: isTaken ? 'all' : undefined }
}

/** The latest comes first. */
export const withPassage = (passages: readonly Passage[], passage: Passage): readonly Passage[] =>
  [passage, ...passages.filter(({ to }) => to !== passage.to)].slice(0, passagesMax)

/** As `StatusSnapshot.draftRooms`. @param link The stored link, which names the room's moves. */
export function draftRooms(passages: readonly Passage[], link: string | undefined, view: View): readonly DraftRoom[] {
  const own = roomOfData(passages, view)
  if (own === undefined) return []
  const rooms = new Map<RoomHash, DraftRoom['takes']>([[own, 'all']])
  for (const { room } of formerOf(link)) rooms.set(room, 'all')
  for (const { cluster, from, to, takes = cluster === view.cluster ? 'all' : undefined } of passages) {
    const onward = rooms.get(to)
    if (takes && onward && !rooms.has(from)) rooms.set(from, onward === 'all' ? takes : onward)
  }
  return [...rooms].map(([room, takes]) => ({ room, takes }))
}
