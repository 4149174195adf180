/**
 * D41  A merge of unrelated data notes each row that the room has kept against it, before that
 *      becomes a conflict. A draft that was made on those data, and writes such a row, is refused.
 *
 * The note is `true` in the room, under 60 000a | digest. So it outlasts `dismiss`, and each tab
 * reads it in the draft's transaction. It names one peer in one cluster, and so holds for no draft
 * of another device. The device remembers that name, and whose data have lost under it, so the note
 * also outlasts a move or a recovery.
 */
import { sha256 } from '@noble/hashes/sha2.js'
import type { ClusterStatus } from '../../api/types.ts'
import { ByteWriter } from '../../base/byte-codec.ts'
import { concatBytes } from '../../base/bytes.ts'
import { systemRows } from '../../engine/raft-group/system-rows.ts'
import type { PlacedBatch } from './batch.ts'

const digestBytes = 16

export type VerdictOwner = Pick<ClusterStatus, 'self' | 'clusterId'>

/** See `kv/peer/room/merges.ts`. */
export interface PastMerge extends VerdictOwner {
  /** The cluster whose data were merged, and then those that the data belonged to before. */
  readonly origins: readonly string[]
}

/** Any other database on a witness passes for a fork, so only common commits tell of a relation. */
export const isUnrelated = ({ forks = [] }: PlacedBatch): boolean =>
  forks.every(({ shared }) => shared.every(at => at === 0))

/**
 * @param space As `SpaceRef.name`. The verdicts of all spaces are in the database itself.
 * @param key Of the row that the room has kept.
 */
export function verdictRow({ self, clusterId }: VerdictOwner, space: string, key: Uint8Array): Uint8Array {
  const digest = sha256(new ByteWriter().text(self).text(clusterId).text(space).raw(key).finish())
  return concatBytes(systemRows.mergeWatermarks.from, digest.subarray(0, digestBytes))
}
