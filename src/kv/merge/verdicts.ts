/**
 * When a device merges unrelated data into a room, both may have a row with the same key, and the
 * room keeps its own. A draft (a pending write) that the device made for its row must not then
 * overwrite the room's. So the merge leaves a mark in the room for each such row: a verdict.
 *
 * D41  A merge of unrelated data marks each row that the room has kept against it, before that
 *       becomes a conflict. A draft that was made on those data, and writes such a row, is refused.
 *
 * A verdict is the value `true` under 60 000a | digest. It is in the room, so it outlasts
 * `dismiss`, and each tab reads it in the draft's transaction. The digest includes the peer's id
 * and cluster, so the verdict affects no draft of another device. The device remembers that pair,
 * and whose data it merged under it, so a verdict also outlasts a move or a recovery.
 */
import { sha256 } from '@noble/hashes/sha2.js'
import type { ClusterStatus } from '../../api/types.ts'
import { ByteWriter } from '../../base/byte-codec.ts'
import { concatBytes } from '../../base/bytes.ts'
import { systemRows } from '../../engine/raft-group/system-rows.ts'
import type { PlacedBatch } from './batch.ts'

const digestBytes = 16

export type VerdictOwner = Pick<ClusterStatus, 'self' | 'clusterId'>

/** A merge that the device remembers, to find its verdicts (`kv/peer/room/merges.ts`). */
export interface PastMerge extends VerdictOwner {
  /** The cluster whose data were merged, and then those that the data belonged to before. */
  readonly origins: readonly string[]
}

/**
 * Whether the data share no commit with the room. A fork alone does not show a relation, because
 * any other database on the same witness looks like one.
 */
export const isUnrelated = ({ forks = [] }: PlacedBatch): boolean =>
  forks.every(({ shared }) => shared.every(at => at === 0))

/**
 * @param space As `SpaceRef.name`. The verdicts of all spaces are in the database itself.
 * @param key The key of the row that the room has kept.
 */
export function verdictRow({ self, clusterId }: VerdictOwner, space: string, key: Uint8Array): Uint8Array {
  const digest = sha256(new ByteWriter().text(self).text(clusterId).text(space).raw(key).finish())
  return concatBytes(systemRows.mergeWatermarks.from, digest.subarray(0, digestBytes))
}
