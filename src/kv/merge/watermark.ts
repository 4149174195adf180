/**
 * The progress of a merge: the row 60 000a | id of its file, in the database itself. It changes in
 * the transaction that adds a batch, so each batch is added once. The row stays afterwards, because
 * a slow tab may still try the first batch. A timer that was merged after a fork leaves `true` in
 * such a row, under the digest of its key. So does a verdict (`verdicts.ts`).
 */

import { isInRange } from '../../base/bytes.ts'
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
  /** The offset of the last batch for which the deletions were repeated early. */
  readonly sweptFor: number
}

export const watermarkRow = (id: string): Uint8Array =>
  Uint8Array.of(...systemRows.mergeWatermarks.from, ...hexDecode(id)!)

export const isWatermarkRow = (key: Uint8Array): boolean => isInRange(key, systemRows.mergeWatermarks)

export const encodeWatermark = ({ next, addedAt, sweptFor }: Watermark): Uint8Array =>
  encodeValue([next, addedAt, sweptFor])

/** @param entries The answer to a read of `watermarkRow`. */
export function watermarkIn(entries: PackedEntries): Watermark {
  const [next, addedAt, sweptFor = 0] = (nextRow(new EntryReader(entries)).value ?? [0, 0]) as [number, number, number?]
  return { next, addedAt, sweptFor }
}
