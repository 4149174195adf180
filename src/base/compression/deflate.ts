/**
 * General compression for the network. Two calls share no context, so the length of one message
 * tells nothing of another.
 *
 *   compressed = varint length | a block for each `blockBytes` of it
 *   block      = bytes: raw DEFLATE, or the content itself if it has the content's length
 */
import { deflateSync, Inflate } from 'fflate/browser'
import { ByteReader, ByteWriter } from '../byte-codec.ts'
import type { Zlib } from './zlib.ts'

/** Setting up the compressor takes longer than sending fewer bytes does. */
export const compressedBytesMin = 1024
const blockBytes = 256 * 1024
/** DEFLATE expands up to 1,032 times, so a step overshoots a limit by at most 4 MiB. */
const stepBytes = 4096
const samples = 1024
const level = 4

export function compress(bytes: Uint8Array, zlib?: Zlib): Uint8Array {
  const writer = new ByteWriter().varint(bytes.length)
  for (let at = 0; at < bytes.length; at += blockBytes) {
    const block = bytes.subarray(at, at + blockBytes)
    const isSkipped = block.length < compressedBytesMin || looksRandom(block)
    const deflated = isSkipped ? block : (zlib?.deflate(block, level) ?? deflateSync(block, { level }))
    writer.bytes(deflated.length < block.length ? deflated : block)
  }
  return writer.finish()
}

/** Never throws. Undefined if the input is malformed, or stands for more than `bytesMax`. */
export function expand(compressed: Uint8Array, bytesMax: number, zlib?: Zlib): Uint8Array | undefined {
  const reader = new ByteReader(compressed)
  const length = reader.varint()
  if (length > bytesMax || length > 1032 * reader.remaining) return undefined
  const bytes = new Uint8Array(length)
  for (let at = 0; at < length; at += blockBytes) {
    const target = bytes.subarray(at, at + blockBytes)
    const block = reader.bytes(target.length)
    if (block.length === target.length) target.set(block)
    else if (!inflateInto(target, block, zlib)) return undefined
  }
  return reader.done() ? bytes : undefined
}

/** zlib is stricter than fflate. What it refuses goes to fflate, so that all platforms agree. */
function inflateInto(target: Uint8Array, deflated: Uint8Array, zlib: Zlib | undefined): boolean {
  const content = zlib?.inflate(deflated, target.length)
  if (content !== undefined) {
    target.set(content)
    return content.length === target.length
  }
  let filled = 0
  const inflate = new Inflate(part => {
    // This throws at the first step past the end.
    target.set(part, filled)
    filled += part.length
  })
  try {
    for (let at = 0; at < deflated.length; at += stepBytes)
      inflate.push(deflated.subarray(at, at + stepBytes), at + stepBytes >= deflated.length)
  } catch {
    return false
  }
  return filled === target.length
}

/** Photos are compressed already. Two of their bytes are equal about once in 256 times. */
function looksRandom(bytes: Uint8Array): boolean {
  const counts = new Uint16Array(256)
  let equalPairs = 0
  for (let i = 0; i < samples; i++) equalPairs += counts[bytes[Math.floor((i * bytes.length) / samples)]!]!++
  return equalPairs < (samples * samples) / 2 / 220
}
