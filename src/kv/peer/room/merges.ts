/**
 * Remembers a device's recent merges of unrelated data. Such a merge marks each row in which the
 * room's value has won, so that the device's drafts cannot overwrite it (D41). The keys of those
 * marks contain the peer's id and its cluster. A move or a recovery changes both while drafts may
 * still wait, so the device keeps the old pairs.
 */
import type { PastMerge, VerdictOwner } from '../../merge/verdicts.ts'

const mergesMax = 8

/**
 * The list once `owner` merges the data of the cluster `origin`, the latest first. Returns the same
 * list if it already has that merge.
 */
export function withMerge(merges: readonly PastMerge[], owner: VerdictOwner, origin: string): readonly PastMerge[] {
  const { self, clusterId } = owner
  if (merges.some(one => one.self === self && one.clusterId === clusterId && one.origins[0] === origin)) return merges
  // Data that come back from an interrupted merge get a new cluster (ROOM14), but their drafts
  // still name the earlier ones.
  const earlier = merges.find(one => one.clusterId === origin)?.origins ?? []
  const origins = [origin, ...earlier.filter(one => one !== clusterId)].slice(0, mergesMax)
  return [{ self, clusterId, origins }, ...merges].slice(0, mergesMax)
}
