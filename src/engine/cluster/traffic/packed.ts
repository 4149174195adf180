/**
 * The format of a *packed* entry or message: a compressed delta over *bases*, older values that the
 * receiver has. It unpacks to exactly the original bytes, so Raft and the log are not affected.
 *
 *   packed = compressed( varint count | count × base | delta over these bases in a row )
 *   base   = bytes key | varint length | u32 CRC-32C
 *
 * The CRC only selects a version. The digest in the delta proves that it was the right one.
 */
import { ByteReader, ByteWriter } from '../../../base/byte-codec.ts'
import { concatAll } from '../../../base/bytes.ts'
import { crc32c } from '../../../base/checksum.ts'
import { compress, expand } from '../../../base/compression/deflate.ts'
import { applyDelta, encodeDelta } from '../../../base/compression/delta.ts'
import type { Zlib } from '../../../base/compression/zlib.ts'

/** Above the largest entry, and the largest message of a link. */
export const unpackedBytesMax = 33 * 1024 * 1024
export const basesMax = 16_384

export interface Base {
  readonly key: Uint8Array
  readonly value: Uint8Array
}

export interface BaseName {
  readonly key: Uint8Array
  readonly length: number
  readonly crc: number
}

export interface Opened {
  readonly names: readonly BaseName[]
  readonly delta: Uint8Array
}

export const nameOf = ({ key, value }: Base): BaseName => ({ key, length: value.length, crc: crc32c(value) })

/** The bytes that a delta refers to. A single value is not copied. */
export const dictionaryOf = (values: readonly Uint8Array[]): Uint8Array =>
  values.length === 1 ? values[0]! : concatAll(values)

export function pack(bytes: Uint8Array, offered: readonly Base[], zlib?: Zlib): Uint8Array {
  let left = unpackedBytesMax
  const bases = offered.slice(0, basesMax).filter(({ value }) => {
    left -= value.length
    return left >= 0
  })
  const writer = new ByteWriter().varint(bases.length)
  for (const { key, length, crc } of bases.map(nameOf)) writer.bytes(key).varint(length).u32(crc)
  writer.raw(encodeDelta(dictionaryOf(bases.map(({ value }) => value)), bytes))
  // Bases that save nothing would only cost the receiver its reads.
  return bases.length > 0 && writer.length > bytes.length ? pack(bytes, [], zlib) : compress(writer.peek(), zlib)
}

/** Never throws, nor does `unpack`. */
export function openPacked(packed: Uint8Array, zlib?: Zlib): Opened | undefined {
  const reader = new ByteReader(expand(packed, unpackedBytesMax, zlib) ?? new Uint8Array(0))
  const count = reader.count(6)
  if (count > basesMax) return undefined
  const read = (): BaseName => ({ key: reader.bytes(0xf000), length: reader.varint(), crc: reader.u32() })
  const names = Array.from({ length: count }, read)
  const isBounded = names.reduce((sum, { length }) => sum + length, 0) <= unpackedBytesMax
  return isBounded && !reader.failed ? { names, delta: reader.rest() } : undefined
}

/** @param values One for each name. Undefined if one of them is missing, or is another version. */
export function unpack({ names, delta }: Opened, values: readonly (Uint8Array | undefined)[]): Uint8Array | undefined {
  if (names.some(({ length }, at) => values[at]?.length !== length)) return undefined
  return applyDelta(dictionaryOf(values as Uint8Array[]), delta, unpackedBytesMax)
}
