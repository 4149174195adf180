/**
 * Chooses the code for checksums and for the compression of pages (`compression.ts` explains it):
 * WebAssembly (`page-codec.wat`) where the platform allows it, and otherwise JavaScript, which is
 * several times slower. Both write the same formats and accept the same input; their compressed
 * bytes may differ.
 */
import { base64Decode } from '../../../base/base64.ts'
import { accelerateChecksums, crc32cInScript, crcTables } from '../../../base/checksum.ts'
import type { Cipher } from '../../../base/encryption.ts'
import type { WebAssemblyHost } from '../../../platform.ts'
import { compress, decompress, lengthBytes } from './compression.ts'
import { program } from './page-codec-program.ts'

export interface PageCodec {
  /** Set by the page store if its pages are encrypted. */
  cipher: Cipher | undefined
  /**
   * A scratch buffer for one extent, which all stores of this thread share: its content is valid
   * only until the caller returns. It lies in the codec's own memory, so using it saves a copy.
   */
  readonly extent: Uint8Array<ArrayBuffer>
  /** As `crc32c` (`base/checksum.ts`). */
  checksum(bytes: Uint8Array, previous: number, from: number, to: number): number
  /**
   * As `compress` (`compression.ts`), but writes to `into` from `at` on. There must be
   * `compressedBytesMax` bytes.
   */
  compress(content: Uint8Array, into: Uint8Array, at: number): number
  /** Never throws. As `decompress` (`compression.ts`), of bytes[from, to). */
  decompress(bytes: Uint8Array, from: number, to: number, into: Uint8Array): boolean
}

const contentBytesMax = 65_536
/** The largest page, compressed as badly as possible, with its header, in sectors of 4096 bytes. */
const extentBytes = 81_920

type Routines = Omit<PageCodec, 'cipher'>

/** One for each thread, because a WebAssembly instance reserves 10 GiB of address space. */
const routinesOf = new Map<WebAssemblyHost | undefined, Routines>()

export function createPageCodec(host: WebAssemblyHost | undefined): PageCodec {
  const routines = routinesOf.get(host) ?? makeRoutines(host)
  routinesOf.set(host, routines)
  return { ...routines, cipher: undefined }
}

function makeRoutines(host: WebAssemblyHost | undefined): Routines {
  if (host !== undefined) {
    try {
      const codec = new WasmCodec(host)
      const checksum = codec.checksum.bind(codec)
      // Records of the log and messages to other peers have checksums, too.
      accelerateChecksums(checksum)
      const { extent } = codec
      return { extent, checksum, compress: codec.compress.bind(codec), decompress: codec.decompress.bind(codec) }
    } catch {
      // A Content-Security-Policy forbids WebAssembly, or SIMD is missing: JavaScript takes over.
    }
  }
  return inScript()
}

const inScript = (): Routines => ({
  extent: new Uint8Array(extentBytes),
  checksum: crc32cInScript,
  compress: (content, into, at) => compress(content, into.subarray(at)),
  decompress: (bytes, from, to, into) => decompress(bytes.subarray(from, to), into),
})

// The layout of the program's memory: see page-codec.wat.
const tablesAt = 16_384
const extentAt = 32_768
const spareBytes = 32
const contentAt = extentAt + extentBytes + spareBytes

interface Exports {
  readonly memory: { readonly buffer: ArrayBuffer }
  crc32c(from: number, to: number, previous: number): number
  compress(from: number, to: number, into: number): number
  decompress(from: number, to: number, into: number, intoEnd: number): number
}

class WasmCodec implements Routines {
  readonly extent: Uint8Array<ArrayBuffer>
  private readonly exports: Exports
  private readonly content: Uint8Array
  /** The last part of `content` that was used: nearly always a page. */
  private part: Uint8Array

  /** @throws what the runtime throws if it cannot run the WebAssembly module. */
  constructor(host: WebAssemblyHost) {
    const { exports } = new host.Instance(new host.Module(base64Decode(program)!))
    this.exports = exports as Exports
    const { buffer } = this.exports.memory
    new Int32Array(buffer, tablesAt, crcTables.length).set(crcTables)
    this.extent = new Uint8Array(buffer, extentAt, extentBytes)
    this.content = new Uint8Array(buffer, contentAt, contentBytesMax)
    this.part = this.content
  }

  checksum(bytes: Uint8Array, previous: number, from: number, to: number): number {
    const { exports, extent, content } = this
    if (bytes.buffer === extent.buffer) {
      const { byteOffset } = bytes
      return exports.crc32c(byteOffset + from, byteOffset + to, previous) >>> 0
    }
    let crc = previous
    for (let at = from; at < to;) {
      const end = Math.min(to, at + contentBytesMax)
      content.set(bytes.subarray(at, end))
      crc = exports.crc32c(contentAt, contentAt + end - at, crc)
      at = end
    }
    return crc >>> 0
  }

  compress(content: Uint8Array, into: Uint8Array, at: number): number {
    const { length } = content
    if (length > contentBytesMax) return compress(content, into.subarray(at))
    this.content.set(content)
    let begin = at
    for (let rest = length; ; rest >>>= 7) {
      into[begin++] = rest < 128 ? rest : (rest & 127) | 128
      if (rest < 128) break
    }
    const isHere = into.buffer === this.extent.buffer
    const to = isHere ? into.byteOffset + begin : extentAt
    const used = this.exports.compress(contentAt, contentAt + length, to) - to
    if (!isHere) into.set(this.extent.subarray(0, used), begin)
    return begin - at + used
  }

  decompress(bytes: Uint8Array, from: number, to: number, into: Uint8Array): boolean {
    const { length } = into
    if (length > contentBytesMax || to > extentBytes) return decompress(bytes.subarray(from, to), into)
    const begin = from + lengthBytes(bytes, length, from)
    if (begin > to) return false
    const at = this.place(bytes, to)
    if (this.exports.decompress(at + begin, at + to, contentAt, contentAt + length) === 0) return false
    if (this.part.length !== length) this.part = this.content.subarray(0, length)
    into.set(this.part)
    return true
  }

  /** The address of the first `count` bytes, which are copied unless they are there already. */
  private place(bytes: Uint8Array, count: number): number {
    if (bytes.buffer === this.extent.buffer) return bytes.byteOffset
    this.extent.set(count === bytes.length ? bytes : bytes.subarray(0, count))
    return extentAt
  }
}
