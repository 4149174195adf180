/**
 * Drafts that run for the screen look whether they have taken effect. For peers, that is a row of
 * the database (`drafts/send/executed-watermark.ts`). A guest asks its host instead, and makes up
 * the row.
 */
import { encodeValue } from '../../core/encoding/value-encode.ts'
import { EntryPacker, type PackedEntries } from '../../core/entries.ts'

/** @param serial Of the last draft that took effect; 0 if none did. */
export function watermarkEntry(key: Uint8Array, serial: number): PackedEntries {
  const packer = new EntryPacker()
  const value = encodeValue(serial)
  if (serial === 0) packer.absent()
  else packer.add(key, key.length, 1, value, 0, value.length)
  return packer.finish()
}
