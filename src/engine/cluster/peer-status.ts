/**
 * What a peer counts for its status: frames, and over all of its groups pending requests, locks and
 * prepared transactions.
 */

import type { PeerId } from '../../base/ids.ts'
import type { Configuration, RaftStatus } from '../raft/types.ts'
import type { Group } from './group.ts'
import type { PeerLinks } from './no-room.ts'
import type { PeerStatus, PeerSummary } from './peer-types.ts'
import type { Directory } from './spaces/space-list.ts'
import type { Spaces } from './spaces/spaces.ts'
import { type About, essentialVoters, serversOf } from './voters/voting.ts'

function votesOf(links: PeerLinks, configuration: Configuration): Pick<PeerStatus, 'servers' | 'essential'> {
  const about: About = id => links.about(id)
  const isReachable = (id: PeerId): boolean => links.adverts.has(id) || id === links.self
  return {
    servers: serversOf(configuration, about),
    essential: essentialVoters(configuration, about, isReachable),
  }
}

type Counts = Pick<
  PeerStatus,
  'pendingWrites' | 'pendingReads' | 'queuedBytes' | 'queuedBytesMax' | 'locks' | 'prepared'
>

const countsOf = ({ replica, clients: { writes, reads, locks } }: Group): Counts => ({
  pendingWrites: writes.all.reduce((total, { count }) => total + count, 0),
  pendingReads: reads.count,
  queuedBytes: writes.all.reduce((total, { bytes }) => total + bytes, 0),
  queuedBytesMax: writes.own.bytesMax,
  locks: locks.status,
  prepared: replica?.prepared.status ?? { transactions: 0, keys: 0, bytes: 0 },
})

/** Adds the numbers of two objects of the same shape. */
function sum<T extends object>(a: T, b: T): T {
  const both = Object.entries(a).map(([name, value]) => {
    const other = (b as Record<string, unknown>)[name]
    return [name, typeof value === 'number' ? value + (other as number) : sum(value, other as object)]
  })
  return Object.fromEntries(both) as T
}

export const counts = (
  home: Group,
  spaces: Spaces,
  directory: Directory,
  links: PeerLinks,
  { configuration }: RaftStatus,
): Omit<PeerStatus, keyof PeerSummary> => ({
  // A partition keeps its links for later. Only a peer outside it would end them.
  links: links.isCut() ? [] : links.list(),
  ...votesOf(links, configuration),
  frames: links.counters(),
  ...[...spaces.groups].map(countsOf).reduce(sum, countsOf(home)),
  spaces: spaces.list(),
  directory: directory.spaces.size,
})
