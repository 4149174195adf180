/** Tells from the id of a draft whether the device's data have been replaced since it was made. */
import { historyIn } from '../../../kv/ports/conflicts.ts'
import type { StatusSnapshot } from '../../../kv/ports/ports.ts'
import { roomDigitsOf, seenBy } from '../format/draft-id.ts'
import type { Call } from '../lifecycle/call.ts'

/**
 * Whether the draft was made on another cluster than the present one and its predecessor. A draft
 * of release 0.6 tells only its room.
 */
export function isOfOtherData({ id }: Call, status: StatusSnapshot): boolean {
  const [seen, room] = [seenBy(id), roomDigitsOf(id)]
  const { clusterId } = status.cluster
  if (seen !== undefined) return seen.history !== historyIn(clusterId) && !clusterId.endsWith(seen.history)
  return room !== '' && room !== status.draftRooms?.current?.toString(16)
}
