/**
 * Evens out how many rooms each of the three hosts leads, so that they share the work of a Raft
 * leader. When a room opens, the lowest peer id wins the election, and ids are random. But a host
 * that has restarted leads none of the rooms that stayed open, so the others transfer some to it.
 */
import { hasCaughtUp, leaderOf } from '../../../engine/cluster/peer-types.ts'
import type { AwakeRoom } from '../ports.ts'
import type { Channels } from './channels.ts'

/** Each transfer holds up the writes of its room for a few round trips. */
const transfersMax = 8

export const leads = (room: AwakeRoom): boolean => room.local.peer.progress().raft.role === 'leader'

/** Passes some rooms to the linked host that leads the fewest, if this one leads far more. */
export function spreadLeaders(rooms: Iterable<AwakeRoom>, hosts: Iterable<string>, channels: Channels): void {
  const own: AwakeRoom[] = []
  const counts = new Map([...hosts].map(host => [host, 0]))
  for (const room of rooms) {
    const host = channels.hostOf(room.id, leaderOf(room.local.peer.progress().raft))
    if (host !== undefined) counts.set(host, (counts.get(host) ?? 0) + 1)
    else if (leads(room)) own.push(room)
  }
  const [fewest] = [...counts].sort((a, b) => a[1] - b[1])
  if (fewest === undefined) return
  const [successor, led] = fewest
  // Smaller differences arise by chance.
  if (own.length <= 1.5 * led + 4) return
  let left = Math.min(transfersMax, Math.floor((own.length - led) / 3))
  for (const { id: room, local } of own) {
    const { progress, configuration, lastIndex } = local.peer.progress().raft
    const to = progress.find(({ id }) => channels.hostOf(room, id) === successor)
    if (to === undefined || !configuration.voters.includes(to.id) || !hasCaughtUp(to.match, lastIndex)) continue
    if (left-- === 0) return
    local.peer.room!.transferLeadership(to.id, () => {})
  }
}
