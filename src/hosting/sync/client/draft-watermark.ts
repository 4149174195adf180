/**
 * Drafts that run for the screen look whether they have taken effect. For peers, that is a row of
 * the database (`drafts/send/executed-watermark.ts`). A guest asks its host instead, and makes up
 * the row.
 */

import { hostedWatermark } from '../../../app/drafts/send/executed-watermark.ts'
import { EntryPacker, type PackedEntries } from '../../../kv/ports/entries.ts'
import type { Watermark } from '../../../kv/rows/serial-gaps.ts'

export function watermarkEntry(key: Uint8Array, watermark: Watermark): PackedEntries {
  const packer = new EntryPacker()
  const value = hostedWatermark(watermark)
  if (watermark.serial === 0) packer.absent()
  else packer.add(key, key.length, 1, value, 0, value.length)
  return packer.finish()
}
