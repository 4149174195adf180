/** What a peer counts over all of its groups: pending requests, locks and prepared transactions. */

import type { Group } from './group.ts'
import type { LinksStatus, PeerStatus, PeerSummary } from './peer-types.ts'
import type { Directory } from './spaces/space-list.ts'
import type { Spaces } from './spaces/spaces.ts'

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
): Omit<PeerStatus, keyof PeerSummary | keyof LinksStatus> => ({
  ...[...spaces.groups].map(countsOf).reduce(sum, countsOf(home)),
  spaces: spaces.list(),
  directory: directory.spaces.size,
})
