/**
 * The names under which a device's merges have stored their verdicts (D41). A move or a recovery
 * changes both the peer's id and its cluster, while drafts may still wait.
 */
import type { PastMerge, VerdictOwner } from '../../merge/verdicts.ts'

const mergesMax = 8

/**
 * The notes once `owner` merges the data of `origin`, the latest first. The same list if it has
 * that merge.
 */
export function withMerge(merges: readonly PastMerge[], owner: VerdictOwner, origin: string): readonly PastMerge[] {
  const { self, clusterId } = owner
  if (merges.some(one => one.self === self && one.clusterId === clusterId && one.origins[0] === origin)) return merges
  // Data that come back from an interrupted merge get a new cluster (ROOM14), but not their drafts.
  const earlier = merges.find(one => one.clusterId === origin)?.origins ?? []
  const origins = [origin, ...earlier.filter(one => one !== clusterId)].slice(0, mergesMax)
  return [{ self, clusterId, origins }, ...merges].slice(0, mergesMax)
}
