/**
 * D41  A merge of unrelated data notes each row that the room has kept against it, before that
 *      becomes a conflict. A draft that was made on those data, and writes such a row, is refused.
 *
 * The note is `true` in the room, under 60 000a | digest. So it outlasts `dismiss`, and each tab
 * reads it in the draft's transaction. It holds for one peer in one cluster, and so for no draft of
 * another device, and for none after a recovery or a move.
 */
import { sha256 } from '@noble/hashes/sha2.js'
import type { ClusterStatus } from '../api/types.ts'
import { ByteWriter } from '../base/byte-codec.ts'
import { concatBytes } from '../base/bytes.ts'
import { systemRows } from '../raft-group/system-rows.ts'

const digestBytes = 16

/**
 * @param space As `SpaceRef.name`. The verdicts of all spaces are in the database itself.
 * @param key Of the row that the room has kept.
 */
export function verdictRow(
  { self, clusterId }: Pick<ClusterStatus, 'self' | 'clusterId'>,
  space: string,
  key: Uint8Array,
): Uint8Array {
  const digest = sha256(new ByteWriter().text(self).text(clusterId).text(space).raw(key).finish())
  return concatBytes(systemRows.mergeWatermarks.from, digest.subarray(0, digestBytes))
}
