/**
 * Defines two encodings for large transfers between a host and a member. A *payload* is bytes that
 * may be compressed. A *manifest* lists the parts of a long message by their digests, so that only
 * the parts which the receiver lacks have to be sent.
 *
 *   payload  = 0 | the bytes   or   1 | the bytes, as `base/compression/deflate.ts`
 *   manifest = { varint length | 16 digest }…
 */
import { ByteReader, ByteWriter } from '../../../base/byte-codec.ts'
import { concatBytes } from '../../../base/bytes.ts'
import { compress, compressedBytesMin, expand } from '../../../base/compression/deflate.ts'
import { digestBytes, digestOf } from '../../../base/compression/delta.ts'
import { type Part, partBytesMax } from '../../../base/compression/parts.ts'
import { keyText } from '../../../base/key-map.ts'

/**
 * A host keeps a write of up to `bytesMax` for twice `ms`, as the base for a delta of the next one.
 */
export const writeBase = { bytesMax: 4 * 1024 * 1024, ms: 60_000 } as const
/** For less, a delta saves too little. */
export const deltaBytesMin = 2048
/** The minimum size of a manifest's parts, except the last. That bounds their number. */
const listedBytesMin = 1024

export function toPayload(bytes: Uint8Array, compresses: boolean): Uint8Array {
  const smaller = compresses && bytes.length >= compressedBytesMin ? compress(bytes) : bytes
  return smaller.length < bytes.length ? concatBytes(Uint8Array.of(1), smaller) : concatBytes(Uint8Array.of(0), bytes)
}

/** Never throws. Undefined if it is malformed, or stands for more than `bytesMax`. */
export function fromPayload(payload: Uint8Array, bytesMax: number): Uint8Array | undefined {
  const rest = payload.subarray(1)
  if (payload[0] === 1) return expand(rest, bytesMax)
  return payload[0] === 0 && rest.length <= bytesMax ? rest : undefined
}

export interface ListedPart {
  readonly length: number
  /** Its digest, as `keyText`. */
  readonly name: string
}

export const isPart = (bytes: Uint8Array, { length, name }: ListedPart): boolean =>
  bytes.length === length && keyText(digestOf(bytes)) === name

export function encodeManifest(parts: readonly Part[]): Uint8Array {
  const writer = new ByteWriter()
  for (const { bytes, digest } of parts) writer.varint(bytes.length).raw(digest)
  return writer.finish()
}

/** Never throws. Undefined if it is malformed, or lists more than `bytesMax`. */
export function decodeManifest(manifest: Uint8Array, bytesMax: number): ListedPart[] | undefined {
  const reader = new ByteReader(manifest)
  const parts: ListedPart[] = []
  for (let left = bytesMax; reader.remaining > 0;) {
    const length = reader.varint()
    const name = keyText(reader.raw(digestBytes))
    left -= length
    if (left < 0 || length > partBytesMax || length < (reader.remaining > 0 ? listedBytesMin : 1)) return undefined
    parts.push({ length, name })
  }
  return reader.done() && parts.length > 0 ? parts : undefined
}
