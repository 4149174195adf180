/**
 * Relates the id of a cluster that was recovered from a lost majority (`lost-majority.ts`) to the
 * id of the old cluster: the new id ends with the first digits of the old one. Every peer announces
 * its cluster's id, so a member can tell a recovery from an unrelated database.
 */
import { type ClusterId, clusterId } from '../../base/ids.ts'

const digits = 8

export const successorId = (former: ClusterId, randomId: string): ClusterId =>
  clusterId(randomId.slice(0, -digits) + former.slice(0, digits))

/** False for a recovery by releases up to 0.3. */
export const isSuccessor = (cluster: ClusterId, former: ClusterId): boolean =>
  cluster !== former && cluster.endsWith(former.slice(0, digits))

/** They are the same, one has replaced the other, or both have replaced a third. */
export const areRelated = (one: ClusterId, other: ClusterId): boolean =>
  isSuccessor(one, other) || isSuccessor(other, one) || one.endsWith(other.slice(-digits))
