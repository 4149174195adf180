/**
 * A peer's *home*: the room of its cluster, and its status there. The superblock stores it, so that
 * after a restart the peer knows whether it returns to its own room or enters another one. It has
 * 32 bits, all zero if nothing is known:
 *
 *   bit 0      the peer has left the room
 *   bit 1      the peer is a member there, or was. 0: it has only asked for admission
 *   bits 2…31  of a hash of the room's name. Two names with the same bits count as one room.
 */
import { hashIn, roomHash } from '../../../base/room-hash.ts'

export type RoomHash = number

export interface KnownHome {
  readonly status: 'asked' | 'member' | 'left'
  readonly room: RoomHash
  /** The peer has left before its admission. */
  readonly isPartial?: true
}

/** Stores of release 0.1 have no home, even if they are members. */
export type Home = KnownHome | { readonly status: 'none'; readonly room?: undefined; readonly isPartial?: undefined }

const bitsOf = { asked: 0, member: 2, left: 3 } as const
const partialBits = 1

/**
 * A cache, because every request and draft needs the hash. It is no field of the join, because
 * joins are posted between tabs.
 */
const hashesByJoin = new WeakMap<object, RoomHash>()

/** As `roomHash`, computed once for each join. */
export function roomHashOf(join: { readonly room: string }): RoomHash {
  if (!hashesByJoin.has(join)) hashesByJoin.set(join, roomHash(join.room))
  return hashesByJoin.get(join)!
}

export const encodeHome = ({ status, room, isPartial }: KnownHome): number =>
  room + (isPartial ? partialBits : bitsOf[status])

export function decodeHome(bits: number): Home {
  if (bits === 0) return { status: 'none' }
  if ((bits & 3) === partialBits) return { status: 'left', room: hashIn(bits), isPartial: true }
  return { status: bits & 1 ? 'left' : bits & 2 ? 'member' : 'asked', room: hashIn(bits) }
}

export const hasBeenMember = ({ status }: Home): boolean => status === 'member' || status === 'left'

export const isElsewhere = (home: Home, room: RoomHash): boolean => home.status !== 'none' && home.room !== room

/** The peer's cluster is in this room, or was when the peer left it. */
export const isAtHome = (home: Home, room: RoomHash): boolean => home.room === room && home.status !== 'asked'
