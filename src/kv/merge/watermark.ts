/**
 * The watermark of a merge records how far it has come: the offset in its file up to which all
 * batches are added. It is the row 60 000a | id of the file, in space 0 of the room.
 *
 * It changes in the transaction that adds a batch, so each batch is added exactly once. The row
 * stays after the merge, because a slow tab may still try to add the first batch.
 *
 * Two other marks share this key range, each as `true` under a digest: that of a timer that was
 * merged after a fork, and that of a row that the room has kept (`verdicts.ts`).
 */

import { hexDecode } from '../../base/hex.ts'
import { systemRows } from '../../engine/raft-group/system-rows.ts'
import { encodeValue } from '../encoding/value-encode.ts'
import { EntryReader, type PackedEntries } from '../ports/entries.ts'
import { nextRow } from '../rows/own-row.ts'

export interface Watermark {
  /** All batches before this offset are done. */
  readonly next: number
  /** The offset of the last batch of which something was added. */
  readonly addedAt: number
  /**
   * The offset of the last batch before which the device's deletions were repeated early, so that
   * deleted rows do not block the items that are tried again.
   */
  readonly sweptFor: number
}

export const watermarkRow = (id: string): Uint8Array =>
  Uint8Array.of(...systemRows.mergeWatermarks.from, ...hexDecode(id)!)

export const encodeWatermark = ({ next, addedAt, sweptFor }: Watermark): Uint8Array =>
  encodeValue([next, addedAt, sweptFor])

/** @param entries The answer to a read of `watermarkRow`. */
export function watermarkIn(entries: PackedEntries): Watermark {
  const [next, addedAt, sweptFor = 0] = (nextRow(new EntryReader(entries)).value ?? [0, 0]) as [number, number, number?]
  return { next, addedAt, sweptFor }
}
