/**
 * How a device has got from one room into the next, which decides whose drafts it may send (D33).
 *
 * A passage is noted when a join begins, and counts only once the data are in its target. So a join
 * that fails needs no undoing: the next one for that room replaces the note.
 */
import { type RoomHash, roomHashOf } from '../../../engine/cluster/lifecycle/home.ts'
import { formerOf } from '../../encoding/link.ts'
import { type Holding, standsIn } from '../../ports/holding.ts'
import type { CoreJoin, DraftRooms } from '../../ports/ports.ts'
import type { Passage } from './link-file.ts'
import type { View } from './machine.ts'

const passagesMax = 8

/**
 * The room of the data that the device shows. A staged copy still belongs to the former one.
 * Undefined until the device has been admitted to a room.
 */
export function roomOfData(passages: readonly Passage[], view: View): RoomHash | undefined {
  const { copy, home, session } = view
  const passage = passages.find(({ cluster }) => cluster === copy?.origin)
  if (passage !== undefined) return passage.from
  if (home.status === 'member' || home.status === 'left') return home.room
  // A store of release 0.1 has no home.
  if (session !== undefined && view.hasOtherMembers) return roomHashOf(session)
  // The data have come back from a merge that has not reached its room.
  const [last] = passages
  return last?.takes !== undefined || last?.cluster === view.cluster ? last.from : undefined
}

/** Undefined if the join leads to no other room, or goes on with a passage. */
export function passageOf(passages: readonly Passage[], join: CoreJoin, view: View): Passage | undefined {
  const [from, to] = [roomOfData(passages, view), roomHashOf(join)]
  const { copy } = view
  const isNoted = passages.some(one => one.cluster === copy?.origin && one.to === to && one.takes !== undefined)
  if (from === undefined || from === to || (isNoted && join.onConflict !== 'discard-local')) return undefined
  const isFounding = join.link !== undefined && join.bootstrap === true
  const isTaken = isFounding || join.onConflict === 'merge' || formerOf(join.link).some(({ room }) => room === from)
  return { cluster: copy?.origin ?? view.cluster, from, to, takes: isTaken ? 'all' : undefined }
}

/** The latest comes first. An earlier passage to the same room only tells where the device was. */
export function withPassage(passages: readonly Passage[], passage: Passage): readonly Passage[] {
  const earlier = passages.flatMap(one =>
    one.to !== passage.to ? one : one.from === passage.from ? [] : { ...one, takes: undefined },
  )
  return [passage, ...earlier].slice(0, passagesMax)
}

/** Lets only inserts come along into this room, also under the names that it had before a move. */
export function onlyInserts(passages: readonly Passage[], link: string | undefined, view: View): readonly Passage[] {
  const names = [view.session && roomHashOf(view.session), view.home.room, ...formerOf(link).map(({ room }) => room)]
  return passages.map(one => (one.takes === 'all' && names.includes(one.to) ? { ...one, takes: 'inserts' } : one))
}

/** @param link The stored link, which names the room's moves. */
export function draftRooms(
  passages: readonly Passage[],
  link: string | undefined,
  view: View,
  holding: Holding,
): DraftRooms {
  const { session } = view
  const isSought = standsIn(holding)
  // An emptied store has the data of no room, unless a part of a download has arrived.
  const own = session === undefined && isSought && !view.home.isPartial ? undefined : roomOfData(passages, view)
  const sought = session === undefined ? own : roomHashOf(session)
  // On the way to another room, the user edits the former data, unless the app has given them up.
  const current = isSought || session?.onConflict === 'discard-local' ? sought : (own ?? sought)
  if (current === undefined || passages.length === 0) return { current, isSought, left: [] }
  const rooms = new Map<RoomHash, Passage['takes']>([[own ?? current, 'all']])
  for (const { room } of formerOf(link)) rooms.set(room, 'all')
  for (const { cluster, from, to, takes = cluster === view.cluster ? 'all' : undefined } of passages) {
    const onward = rooms.get(to)
    if (takes && onward && !rooms.has(from)) rooms.set(from, onward === 'all' ? takes : onward)
  }
  const left = passages.flatMap(({ from }): DraftRooms['left'] => {
    const takes = rooms.get(from) ?? 'none'
    return takes === 'all' ? [] : [{ room: from, takes }]
  })
  return { current, isSought, left }
}
