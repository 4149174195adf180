/**
 * Documents of collections are encoded like any value. Those of schema version 2 and later have
 * their version in front: a byte that begins no value, then a varint.
 */
import { ByteReader, ByteWriter } from '../../base/byte-codec.ts'

export const versioned = 0xf0

/** The head for a schema version from 2 on. Documents of version 1 have none. */
export const encodeHead = (version: number): Uint8Array => new ByteWriter(8).u8(versioned).varint(version).finish()

/** The schema version of a stored document, and where its value begins. */
export function headOf(
  bytes: Uint8Array,
  from: number,
  to: number,
): { readonly version: number; readonly from: number } {
  if (bytes[from] !== versioned) return { version: 1, from }
  const reader = new ByteReader(bytes, from + 1, to)
  const version = reader.varint()
  return { version, from: reader.offset }
}
