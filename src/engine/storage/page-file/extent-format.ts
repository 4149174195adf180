/**
 * An extent is a run of whole sectors of the page file that stores one page, or one piece of the
 * page table. This file encodes and decodes extents: header, compression, encryption, checksum. The
 * header prevents a misplaced, outdated or damaged extent from passing for the right one: the page
 * table knows each extent's checksum and epoch, and the extent names its own id.
 *
 * Format (integers little-endian), then the stored bytes, then zeros to the end of the sector:
 *    0   4  CRC-32C of bytes 4 to 24 and the stored bytes
 *    4   4  id: page id; number of the piece of a table; 0 for the root
 *    8   4  epoch: the checkpoint that it was written for
 *   12   1  kind: 1 page, 2 piece of the page table, 3 piece of the table of those pieces, 4 root
 *   13   1  codec: 0 uncompressed, 1 Snappy; 2 more if the bytes are encrypted
 *   14   2  zeros
 *   16   4  length after decompression
 *   20   4  length as stored
 *
 * Content is compressed only if that saves at least one sector.
 *
 * Encrypted content has a nonce before it and a tag after it, which count as stored bytes. Bytes 4
 * to 24 are its associated data. The checksum covers what is stored, so damage is found without the
 * key. A store has either only encrypted extents or none.
 */
import { getU32, viewOf } from '../../../base/bytes.ts'
import { nonceBytes, sealBytes } from '../../../base/encryption.ts'
import type { PageFile } from '../../../platform.ts'
import { compressedBytesMax } from './compression.ts'
import type { PageCodec } from './page-codec.ts'

export const headerBytes = 24

export const kinds = { page: 1, piece: 2, directory: 3, root: 4 } as const
export type ExtentKind = (typeof kinds)[keyof typeof kinds]

const raw = 0
const snappy = 1
const encrypted = 2

/** An extent's location, and the header to expect there. */
export interface Extent {
  /** Offset in sectors; never 0. */
  readonly sector: number
  readonly sectors: number
  readonly crc: number
  readonly epoch: number
}

export function sameExtent(a: Extent | undefined, b: Extent): boolean {
  return a !== undefined && a.sector === b.sector && a.crc === b.crc && a.epoch === b.epoch
}

export interface EncodedExtent {
  /** Whole sectors. Valid until the next call if the page file copies what it writes. */
  readonly bytes: Uint8Array
  readonly crc: number
}

export class ExtentEncoder {
  private readonly sectorBytes: number
  private readonly compressing: boolean
  private readonly codec: PageCodec
  /** If the page file copies what it writes, every extent is assembled in the same memory. */
  private readonly copies: boolean

  constructor(pages: Pick<PageFile, 'sectorBytes' | 'copies'>, codec: PageCodec, compressing: boolean) {
    this.sectorBytes = pages.sectorBytes
    this.codec = codec
    this.compressing = compressing
    this.copies = pages.copies === true
  }

  /** @param asIs Does not try to compress the content. */
  encode(kind: ExtentKind, id: number, epoch: number, content: Uint8Array, asIs = false): EncodedExtent {
    const { codec, sectorBytes } = this
    const { cipher } = codec
    const from = cipher === undefined ? headerBytes : headerBytes + nonceBytes
    const room = cipher === undefined ? 0 : sealBytes
    const needed = headerBytes + room + compressedBytesMax(content.length) + sectorBytes
    const all = needed <= codec.extent.length ? codec.extent : new Uint8Array(needed)
    const plain = this.sectors(content.length + room)
    const compressing = this.compressing && !asIs && plain > 1
    let storedBytes = room + (compressing ? codec.compress(content, all, from) : content.length)
    const isCompressed = compressing && this.sectors(storedBytes) < plain
    if (!isCompressed) {
      storedBytes = room + content.length
      all.set(content, from)
    }
    const end = headerBytes + storedBytes
    const length = this.sectors(storedBytes) * sectorBytes
    all.fill(0, end, length)
    const view = viewOf(all)
    view.setUint32(4, id, true)
    view.setUint32(8, epoch, true)
    const method = (isCompressed ? snappy : raw) + (cipher === undefined ? 0 : encrypted)
    view.setUint32(12, kind + (method << 8), true)
    view.setUint32(16, content.length, true)
    view.setUint32(20, storedBytes, true)
    cipher?.encrypt(all, headerBytes, end, all.subarray(4, headerBytes))
    const crc = codec.checksum(all, 0, 4, end)
    view.setUint32(0, crc, true)
    return { bytes: this.copies ? all.subarray(0, length) : all.slice(0, length), crc }
  }

  private sectors(storedBytes: number): number {
    return Math.ceil((headerBytes + storedBytes) / this.sectorBytes)
  }
}

export interface Expected {
  readonly kind: ExtentKind
  readonly id: number
  readonly extent: Extent
}

/**
 * Never throws. Returns the content, at most `lengthMax` bytes, as a copy; otherwise the problem,
 * as the end of a sentence.
 */
export function decodeExtent(
  bytes: Uint8Array,
  expected: Expected,
  lengthMax: number,
  codec: PageCodec,
): Uint8Array | string {
  const header = decodeHeader(bytes, expected, codec)
  if (typeof header === 'string') return header
  if (header.length > lengthMax) return `it holds ${header.length} bytes, more than the ${lengthMax} possible`
  const content = new Uint8Array(header.length)
  return unpack(bytes, header, content, codec) ?? content
}

/**
 * Never throws. Fills `into` with content of exactly that length; otherwise returns the problem.
 */
export function decodeExtentInto(
  bytes: Uint8Array,
  expected: Expected,
  into: Uint8Array,
  codec: PageCodec,
): string | undefined {
  const header = decodeHeader(bytes, expected, codec)
  if (typeof header === 'string') return header
  if (header.length !== into.length) return `it holds ${header.length} bytes instead of ${into.length}`
  return unpack(bytes, header, into, codec)
}

/** Fills `into` with the content; otherwise returns the problem. */
function unpack(bytes: Uint8Array, { method, end }: Header, into: Uint8Array, codec: PageCodec): string | undefined {
  const { cipher } = codec
  let from = headerBytes
  let stored = bytes
  let to = end
  if (cipher !== undefined) {
    const content = cipher.decrypt(bytes, headerBytes, end, bytes.subarray(4, headerBytes))
    if (content === undefined) return 'it was not encrypted with the key of this store, or for another place'
    from = 0
    stored = content
    to = content.length
  }
  if (method === snappy)
    return codec.decompress(stored, from, to, into) ? undefined : 'its bytes cannot be decompressed'
  into.set(stored.subarray(from, to))
  return undefined
}

/** Never throws. What header and checksum show to be wrong with an extent; undefined: nothing. */
export function extentProblem(bytes: Uint8Array, expected: Expected, codec: PageCodec): string | undefined {
  const header = decodeHeader(bytes, expected, codec)
  return typeof header === 'string' ? header : undefined
}

interface Header {
  /** The method of compression. */
  readonly method: number
  readonly length: number
  /** Where the stored bytes end, which begin after the header. */
  readonly end: number
}

function decodeHeader(bytes: Uint8Array, { kind, id, extent }: Expected, checker: PageCodec): Header | string {
  if (bytes.length < headerBytes) return 'it is shorter than its header'
  const storedBytes = getU32(bytes, 20)
  const crc = getU32(bytes, 0)
  const end = headerBytes + storedBytes
  if (end > bytes.length || checker.checksum(bytes, 0, 4, end) !== crc) return 'its checksum is wrong'
  // A valid extent may still not be the last one written there, after a misdirected or a lost
  // write.
  const epoch = getU32(bytes, 8)
  if (bytes[12] !== kind || getU32(bytes, 4) !== id) return 'another page or table is stored there'
  if (epoch !== extent.epoch) return `it belongs to checkpoint ${epoch} instead of ${extent.epoch}`
  if (crc !== extent.crc) return 'its content is not what was last written'
  const codec = bytes[13] as number
  const length = getU32(bytes, 16)
  const isEncrypted = checker.cipher !== undefined
  const method = isEncrypted ? codec - encrypted : codec
  const isKnown = method === raw || method === snappy
  if (!isKnown || bytes[14] !== 0 || bytes[15] !== 0) return `its codec ${codec} is unknown`
  if (method === raw && length !== storedBytes - (isEncrypted ? sealBytes : 0))
    return 'its lengths contradict each other'
  return { method, length, end }
}
