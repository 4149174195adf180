/**
 * Adapts timeouts to slow connections. The *margin* of a link is the time in which a live peer
 * answers, estimated from its round trips. A wait for another peer lasts its fixed time or a
 * multiple of the margin, whichever is longer. So rooms on fast connections keep the fixed times.
 */
import type { PeerId } from '../../../base/ids.ts'
import type { LinkQuality } from '../../mesh/types.ts'

const marginMsMax = 10_000

export interface MeasuredLinks {
  qualityOf(peer: PeerId): LinkQuality | undefined
}

/**
 * The time in which a live peer answers, even if a packet is lost on the way. 0 without a link. The
 * variance counts only up to two round trips, because one pause of a process raises it for long.
 */
export function marginMs(links: MeasuredLinks, peer: PeerId): number {
  const quality = links.qualityOf(peer)
  if (quality === undefined) return 0
  const { roundTripMs, varianceMs } = quality
  return Math.min(marginMsMax, 2 * roundTripMs + Math.min(4 * varianceMs, 2 * roundTripMs))
}

/**
 * The time for something that takes a few round trips among these peers, such as an election.
 * @param fixedMs The time on fast connections.
 */
export function stretchedMs(links: MeasuredLinks, peers: Iterable<PeerId>, fixedMs: number): number {
  let ms = fixedMs
  for (const peer of peers) ms = Math.max(ms, 3 * marginMs(links, peer))
  return ms
}
