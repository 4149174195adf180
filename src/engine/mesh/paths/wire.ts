/**
 * The messages on one path of a link. A message of the link travels as it is, without a header, so
 * a link that has moved copies nothing. Those of the paths themselves begin with 0xff, which no
 * channel message (`mesh/frame.ts`) does:
 *
 *   0xff | u8 kind | body | u32 CRC-32C of all before it
 *
 *   0 data         a message of the link that begins with 0xff
 *   1 negotiation  JSON in UTF-8, about an attempt at a direct path (`direct-attempts.ts`)
 *   2 from         varint: the number of the next message in this lane of this path
 *   3 ack          varint consensus | varint bulk: how many messages the sender has received
 *   4 ask          the same. The receiver answers on the same path.
 *   5 answer       the same
 *   6 left         the same. The sender has left the better paths, because they are silent.
 *   7 close        the same. The sender has closed the link.
 *
 * The link's messages and negotiations are numbered from 0 in each lane, by their order alone.
 * Decoding never throws. Unknown kinds from 128 on are skipped, and have no number.
 */
import { ByteReader, ByteWriter } from '../../../base/byte-codec.ts'
import { crc32c } from '../../../base/checksum.ts'
import type { Lane } from '../../../platform.ts'

export const marker = 0xff
const crcBytes = 4
const optionalKindMin = 128
/** Every endpoint takes this much. */
export const pathMessageBytesMax = 65_536
export const linkMessageBytesMax = pathMessageBytesMax - 2 - crcBytes

const kinds = ['data', 'negotiation', 'from', 'ack', 'ask', 'answer', 'left', 'close'] as const

export type StatusKind = 'ack' | 'ask' | 'answer' | 'left' | 'close'
export type Counts = Readonly<Record<Lane, number>>

export type PathMessage =
  | { readonly kind: 'data' | 'negotiation'; readonly bytes: Uint8Array }
  | { readonly kind: 'from'; readonly number: number }
  | { readonly kind: StatusKind; readonly received: Counts }

export function encodePathMessage(message: PathMessage): Uint8Array {
  const writer = new ByteWriter(32).u8(marker).u8(kinds.indexOf(message.kind))
  if ('bytes' in message) writer.raw(message.bytes)
  else if ('number' in message) writer.varint(message.number)
  else writer.varint(message.received.consensus).varint(message.received.bulk)
  return writer.u32(crc32c(writer.peek())).finish()
}

/** @param bytes They begin with `marker`. */
export function decodePathMessage(bytes: Uint8Array): PathMessage | 'skipped' | 'malformed' {
  const end = bytes.length - crcBytes
  if (end < 2 || new ByteReader(bytes, end).u32() !== crc32c(bytes, 0, 0, end)) return 'malformed'
  const kind = kinds[bytes[1]!]
  if (kind === undefined) return bytes[1]! >= optionalKindMin ? 'skipped' : 'malformed'
  if (kind === 'data' || kind === 'negotiation') return end > 2 ? { kind, bytes: bytes.subarray(2, end) } : 'malformed'
  const reader = new ByteReader(bytes, 2, end)
  const message: PathMessage =
    kind === 'from'
      ? { kind, number: reader.varint() }
      : { kind, received: { consensus: reader.varint(), bulk: reader.varint() } }
  return reader.done() ? message : 'malformed'
}
