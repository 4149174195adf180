/**
 * Finds the database that a device has of a room from before its move (LINKED6). A link names its
 * former rooms by hashes, so a page loads this file only for such a link.
 */
import { roomPrefix } from '../../base/database-name.ts'
import { roomHash } from '../../base/room-hash.ts'
import type { FoundRoom } from './open-room.ts'

/**
 * @param former The hashes of the rooms that have moved, the latest first.
 * @param noted By the name of each database, the room that it has noted (LINKED4).
 */
export function databaseBeforeMove(
  former: readonly number[],
  noted: ReadonlyMap<string, unknown>,
): FoundRoom | undefined {
  const names = new Map<number, string>()
  for (const [name, room] of noted)
    names.set(roomHash(typeof room === 'string' ? room : name.slice(roomPrefix.length)), name)
  const name = former.map(hash => names.get(hash)).find(one => one !== undefined)
  return name === undefined ? undefined : { name, isBehind: true }
}
