/**
 * The warning for a peer that leaves its room (the database that it shares with others), or is
 * deleted, while it is the only Raft voter. It normally makes another member the voter first. If
 * none is connected, it cannot, and the remaining members can then elect no leader.
 */

import type { Member } from '../../api/types.ts'
import * as advice from '../../base/advice.ts'

export const quorumLost = () =>
  ({
    type: 'quorumLost',
    message: `this device was the only voter of its room, and no other could take the vote. So the room takes no writes, and the others may lack its latest commits. Unless it joins again with its data, ${advice.recoverSurvivor} one of them`,
  }) as const

/** The warning that a departure now would cause, because no member is there to take the vote. */
export function quorumLoss(members: readonly Member[]): ReturnType<typeof quorumLost> | undefined {
  const isOnlyVoter = members.length > 1 && members.every(({ role, self }) => self === (role === 'voter'))
  return isOnlyVoter && !members.some(({ state }) => state === 'connected') ? quorumLost() : undefined
}
