/**
 * Page compression, with Snappy.
 *
 * Pages are redundant: their rows repeat field names, and their free space is zeros. Compressing
 * them saves disk space and I/O. A page is compressed on its way to the file and decompressed on
 * its way into the buffer pool, so the tree never sees compressed bytes. The result varies in size,
 * so the file stores a page as an extent of as many sectors as it needs (`extent-format.ts`). With
 * its header, a page of 8 KiB takes 17 sectors of 512 bytes, and 6 if it shrinks to 3,000 bytes. A
 * page that would save no sector is stored as it is.
 *
 * Snappy is of the LZ77 family: it replaces bytes that occurred before by a reference to them. Its
 * output is the original length, then elements that each begin with a tag byte. The tag's low two
 * bits say whether a literal follows (0), or a copy with an offset of one byte (1) or two (2). The
 * 12 bytes "abcabcabcabc" can be written in 7:
 *
 *   0c            the length, 12
 *   08 61 62 63   a literal of 3 bytes: "abc"
 *   15 03         a copy of 9 bytes from 3 bytes back, which overlaps its own output
 *
 * This file has Snappy in JavaScript. Where the platform allows it, `page-codec.ts` uses a faster
 * implementation in WebAssembly. In measurements with 8 KiB pages of JSON-like rows, Snappy in
 * JavaScript was as fast as LZ4, and its output was smaller.
 *
 * Elements with lengths or offsets of three and four bytes are refused: compressors work in blocks
 * of 64 KiB and never make them.
 */
import { SnappyCompressor } from 'snappyjs/snappy_compressor.js'

/** The most bytes that `compress` may write for an input of this length. */
export const compressedBytesMax = (bytes: number): number => 32 + bytes + Math.floor(bytes / 6)

/**
 * Compresses into `into`, which must have at least `compressedBytesMax` bytes; returns the
 * compressed length.
 */
export function compress(bytes: Uint8Array, into: Uint8Array): number {
  return new SnappyCompressor(bytes).compressToBuffer(into)
}

/**
 * Never throws: false unless the input decompresses to exactly `into.length` bytes; the content of
 * `into` is then undefined. Moves four bytes at a time, because a call of `copyWithin` or `set`
 * costs more than most elements have.
 */
export function decompress(bytes: Uint8Array, into: Uint8Array): boolean {
  const { length } = into
  const end = bytes.length
  const input = new DataView(bytes.buffer, bytes.byteOffset, end)
  const output = new DataView(into.buffer, into.byteOffset, length)
  let at = lengthBytes(bytes, length)
  let made = 0
  while (at < end) {
    const tag = bytes[at++]!
    const kind = tag & 3
    let count = (tag >>> 2) + 1
    if (kind === 0) {
      if (count > 60) {
        const extra = count - 60
        if (extra > 2 || at + extra > end) return false
        count = bytes[at]! + (extra === 2 ? bytes[at + 1]! << 8 : 0) + 1
        at += extra
      }
      const next = made + count
      if (at + count > end || next > length) return false
      for (; made + 4 <= next; made += 4, at += 4) output.setUint32(made, input.getUint32(at))
      while (made < next) into[made++] = bytes[at++]!
      continue
    }
    const offsetBytes = kind
    if (offsetBytes === 3 || at + offsetBytes > end) return false
    let offset = bytes[at]!
    if (kind === 1) {
      count = ((tag >>> 2) & 7) + 4
      offset += (tag >>> 5) << 8
    } else offset += bytes[at + 1]! << 8
    at += offsetBytes
    const next = made + count
    if (offset === 0 || offset > made || next > length) return false
    if (offset >= 4) for (; made + 4 <= next; made += 4) output.setUint32(made, output.getUint32(made - offset))
    for (; made < next; made++) into[made] = into[made - offset]!
  }
  return at === end && made === length
}

/**
 * The size of the length field at `from`, in its shortest form. If the field says another
 * length, the result is larger than the input.
 */
export function lengthBytes(bytes: Uint8Array, length: number, from = 0): number {
  let at = from
  for (let rest = length; ; rest >>>= 7) {
    if (bytes[at] !== (rest < 128 ? rest : (rest & 127) | 128)) return bytes.length + 1
    at++
    if (rest < 128) return at - from
  }
}
