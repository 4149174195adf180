/**
 * Raw DEFLATE (RFC 1951) in native code. Both calls return at once.
 *
 * `inflate` never throws. It returns undefined for a stream that is not valid, or that holds more
 * than `bytesMax`. Bytes after the last block are ignored.
 */
export interface Zlib {
  deflate(bytes: Uint8Array, level: number): Uint8Array
  inflate(deflated: Uint8Array, bytesMax: number): Uint8Array | undefined
}
