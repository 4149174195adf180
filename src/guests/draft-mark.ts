/**
 * Drafts that run for the screen look whether they have taken effect. For members, that is a row of
 * the database (`drafts/executed-mark.ts`). A guest asks its host instead, and makes up the row.
 */
import { encodeValue } from '../database/encoding/value-encode.ts'
import { EntryPacker, EntryReader, type PackedEntries } from '../database/entries.ts'

/**
 * Inserts the mark among the entries that were read with it.
 * @param serial Of the last draft that took effect; 0 if none did.
 */
export function withMark(
  others: PackedEntries | undefined,
  position: number,
  key: Uint8Array,
  serial: number,
): PackedEntries {
  const packer = new EntryPacker()
  const reader = others && new EntryReader(others)
  const value = encodeValue(serial)
  for (let i = 0; i <= (others?.count ?? 0); i++) {
    if (i === position && serial > 0) packer.add(key, key.length, 1, value, 0, value.length)
    else if (i !== position && reader?.next() && reader.present) {
      const found = reader.key()
      packer.add(found, found.length, reader.timestamp(), reader.bytes, reader.valueFrom, reader.valueTo)
    } else packer.absent()
  }
  return packer.finish()
}
