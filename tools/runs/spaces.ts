/**
 * Runs that spread their keys over several spaces. The history must be linearizable all the same,
 * and each group keeps the invariants of consensus by itself.
 */

import type { Invariants } from '../../platform/simulation/invariants.ts'
import { encodeText } from '../../src/base/text.ts'
import type { Peer } from '../../src/engine/cluster/peer.ts'
import type { DataClients, SpaceClients } from '../../src/engine/cluster/spaces/space-clients.ts'
import { type Seat, seatOf } from './damage.ts'

const names = ['', 'first', 'second', 'third'].map(encodeText)

/** Most spaces beside the database itself. */
export const spacesMax = names.length - 1

/** The space of a key. 0 is the database itself. */
export const spaceOf = (key: string, spaces: number): number => (key.charCodeAt(0) - 97) % (spaces + 1)

export const clientsOf = (peer: Peer, space: number): DataClients =>
  space === 0 ? peer.clients : peer.spaces.clientsOf(names[space]!)

/** Only for spaces other than 0. */
export const droppable = (peer: Peer, space: number): SpaceClients => peer.spaces.clientsOf(names[space]!)

/** Groups of one cluster count as clusters of their own. */
export const clusterOf = (cluster: string, group: number): string => (group === 0 ? cluster : `${cluster}/${group}`)

export function observeSpaces(peer: Peer, invariants: Invariants): void {
  for (const { group, raft, fingerprint } of peer.spaces.list()) {
    if (raft === undefined) continue
    const { role, term, commit, applied, lastIndex } = raft
    const cluster = clusterOf(peer.cluster, group)
    invariants.observe({ id: peer.id, cluster, role, term, commit, applied, lastIndex, fingerprint })
  }
}

/** A majority has to stay undamaged in each group, and some follow the database's group later. */
export function seatInSpaces(peer: Peer): Seat {
  const { id, halves: own } = seatOf(peer.progress())
  const halves = [...own]
  for (const { raft } of peer.spaces.list())
    if (raft !== undefined) halves.push(raft.configuration.voters, raft.configuration.outgoing)
  return { id, halves }
}

/**
 * Equal for peers that have the same spaces in the same state. Undefined while one of them changes.
 */
export function stateOfSpaces(peer: Peer): string | undefined {
  const states = peer.spaces.list().map(({ group, raft, fingerprint, health }) => {
    const isSettled =
      health === 'ok' && fingerprint !== undefined && raft !== undefined && raft.commit === raft.lastIndex
    return isSettled ? `${group} ${raft.applied} ${fingerprint}` : undefined
  })
  return states.includes(undefined) ? undefined : states.join('; ')
}
