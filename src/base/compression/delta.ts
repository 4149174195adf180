/**
 * Bytes as literals, and as copies from a base that the receiver has.
 *
 *   delta = varint length | bytes digest | bytes literal | { copy | bytes literal }
 *   copy  = varint from | varint length
 *
 * `from` counts through the base, and then through the result. The digest is of the result, and is
 * empty without a base. It is cryptographic, because a user can craft two values with one CRC.
 */
import { sha256 } from '@noble/hashes/sha2.js'
import { ByteReader, ByteWriter } from '../byte-codec.ts'
import { equalBytes } from '../bytes.ts'
import { matchesOf } from './matches.ts'

export const digestBytes = 16
export const digestOf = (bytes: Uint8Array): Uint8Array => sha256(bytes).subarray(0, digestBytes)

const digestOver = (base: Uint8Array, target: Uint8Array): Uint8Array => (base.length === 0 ? base : digestOf(target))

export function encodeDelta(base: Uint8Array, target: Uint8Array, copies = matchesOf(base, target, true)): Uint8Array {
  const writer = new ByteWriter().varint(target.length).bytes(digestOver(base, target))
  let done = 0
  for (const { at, from, length } of copies) {
    writer.bytes(target.subarray(done, at)).varint(from).varint(length)
    done = at + length
  }
  return writer.bytes(target.subarray(done)).finish()
}

/**
 * Never throws. Undefined if the delta is malformed, is for another base, or exceeds `bytesMax`.
 */
export function applyDelta(base: Uint8Array, delta: Uint8Array, bytesMax: number): Uint8Array | undefined {
  const reader = new ByteReader(delta)
  const length = reader.varint()
  const digest = reader.bytes(digestBytes)
  if (reader.failed || length > bytesMax) return undefined
  const target = new Uint8Array(length)
  let at = 0
  const append = (bytes: Uint8Array): void => {
    target.set(bytes, at)
    at += bytes.length
  }
  for (append(reader.bytes(length)); reader.remaining > 0; append(reader.bytes(length - at))) {
    const from = reader.varint()
    const end = at + reader.varint()
    if (end > length || end === at || from >= base.length + at) return undefined
    // A copy may overlap its own result, which then repeats.
    const start = at
    append(base.subarray(from, from + end - at))
    const rest = Math.max(0, from - base.length)
    append(target.subarray(rest, Math.min(start, rest + end - at)))
    while (at < end) append(target.subarray(start, Math.min(at, start + end - at)))
  }
  return reader.done() && at === length && equalBytes(digest, digestOver(base, target)) ? target : undefined
}
