/**
 * Writes and reads the binary format of an export: a sequence of *pieces*, each with a checksum.
 *
 *   file     "HarmoBak" | u8 format | pieces
 *   piece    u32 length of the content | u32 CRC-32C | content
 *   content  u8 1 | id128 cluster | varint milliseconds since 1970 | varint count, that many
 *                   { bytes name | varint version }        the head: first
 *            u8 2 | varint place | varint count | entries (`kv/ports/entries.ts`)
 *            u8 3 | varint entries of the whole file       the end: last
 *
 * The format is 2 if the file has idempotency keys, whose rows 0.11 would take for damage.
 * Otherwise it is 1, which every release reads.
 *
 * The head lists the spaces in the file; the empty name is the database itself. `place` counts from
 * 0 in this list. All entries of a space follow each other, in the order of their keys.
 *
 * Each CRC covers everything before it, then the length, then the content. So pieces that are
 * missing, repeated or in another order are found like damaged ones. The head is framed like this
 * in every format, so that a damaged byte is not taken for a newer format.
 */
import { ByteReader, ByteWriter } from '../../base/byte-codec.ts'
import { equalBytes, viewOf } from '../../base/bytes.ts'
import { crc32c } from '../../base/checksum.ts'
import { HarmonyError } from '../../base/errors.ts'
import { type ClusterId, clusterId, type Timestamp, timestamp } from '../../base/ids.ts'
import { isPacked, type PackedEntries } from '../../kv/ports/entries.ts'
import type { Input } from './streams.ts'

const formats = { plain: 1, withKeys: 2 } as const
export const magic = Uint8Array.from('HarmoBak', letter => letter.charCodeAt(0))
const frameBytes = 8
/** More than a page of a scan: a value of 16 MiB after 1 MiB of others. */
const contentBytesMax = 24 * 1024 * 1024

export interface SavedSpace {
  /** Encoded. Empty: the database itself. */
  readonly name: Uint8Array
  /** The version of its newest commit. */
  readonly version: Timestamp
}

export interface Head {
  readonly cluster: ClusterId
  readonly savedAtMs: number
  readonly spaces: readonly SavedSpace[]
}

export type Piece =
  | ({ readonly kind: 'head' } & Head)
  | { readonly kind: 'entries'; readonly place: number; readonly entries: PackedEntries }
  | { readonly kind: 'end'; readonly entries: number }

const kinds: readonly Piece['kind'][] = ['head', 'entries', 'end']

export class PieceWriter {
  private readonly format: number
  private crc = 0

  constructor(hasKeys = false) {
    this.format = hasKeys ? formats.withKeys : formats.plain
  }

  /** Returns the bytes of a piece. Those of the head begin the file. */
  write(piece: Piece): Uint8Array {
    const start = piece.kind === 'head' ? magic.length + 1 : 0
    const writer = new ByteWriter(piece.kind === 'entries' ? piece.entries.bytes.length + 64 : 1024)
    if (start > 0) {
      writer.raw(magic).u8(this.format)
      this.crc = crc32c(writer.peek())
    }
    writer.u32(0).u32(0)
    writeContent(writer, piece)
    const bytes = writer.finish()
    const view = viewOf(bytes)
    view.setUint32(start, bytes.length - start - frameBytes, true)
    this.crc = crc32c(bytes, crc32c(bytes, this.crc, start, start + 4), start + frameBytes)
    view.setUint32(start + 4, this.crc, true)
    return bytes
  }
}

function writeContent(writer: ByteWriter, piece: Piece): void {
  writer.u8(kinds.indexOf(piece.kind) + 1)
  switch (piece.kind) {
    case 'head':
      writer.id128(piece.cluster).varint(piece.savedAtMs).varint(piece.spaces.length)
      for (const { name, version } of piece.spaces) writer.bytes(name).varint(version)
      break
    case 'entries':
      writer.varint(piece.place).varint(piece.entries.count).raw(piece.entries.bytes)
      break
    case 'end':
      writer.varint(piece.entries)
  }
}

export class PieceReader {
  private readonly input: Input
  private crc = 0

  constructor(input: Input) {
    this.input = input
  }

  /** @throws CORRUPT, VERSION_MISMATCH */
  async head(): Promise<Head> {
    const start = await this.input.take(magic.length + 1)
    if (start.length <= magic.length || !equalBytes(start.subarray(0, magic.length), magic)) throw cut()
    this.crc = crc32c(start)
    const content = await this.content()
    if (!Object.values<number>(formats).includes(start[magic.length]!))
      throw new HarmonyError('VERSION_MISMATCH', 'a newer version of HarmonyDB wrote this file; upgrade to read it')
    const piece = decoded(content)
    if (piece.kind !== 'head') throw damaged('it has no head')
    return piece
  }

  /** @throws CORRUPT */
  async next(): Promise<Exclude<Piece, { kind: 'head' }>> {
    const piece = decoded(await this.content())
    if (piece.kind === 'head') throw damaged('it has two heads')
    if (piece.kind === 'end' && (await this.input.peek(1)).length > 0) throw damaged('it continues after its end')
    return piece
  }

  private async content(): Promise<Uint8Array> {
    const frame = await this.input.take(frameBytes)
    if (frame.length < frameBytes) throw cut()
    const view = viewOf(frame)
    const length = view.getUint32(0, true)
    const crc = view.getUint32(4, true)
    const lengthCrc = crc32c(frame, this.crc, 0, 4)
    if (length > contentBytesMax) throw damaged(`at byte ${this.input.taken - frameBytes}`)
    const content = await this.input.take(length)
    if (content.length < length) throw cut()
    this.crc = crc32c(content, lengthCrc)
    if (this.crc !== crc)
      throw damaged(`between bytes ${this.input.taken - length - frameBytes} and ${this.input.taken}`)
    return content
  }
}

function decoded(content: Uint8Array): Piece {
  const reader = new ByteReader(content)
  const piece = readContent(reader)
  if (piece === undefined || !reader.done()) throw damaged('a part of it has no valid content')
  return piece
}

function readContent(reader: ByteReader): Piece | undefined {
  const kind = kinds[reader.u8() - 1]
  switch (kind) {
    case 'head': {
      const cluster = clusterId(reader.id128())
      const savedAtMs = reader.varint()
      const spaces: SavedSpace[] = []
      for (let left = reader.count(2); left > 0; left--)
        spaces.push({ name: reader.bytes(), version: timestamp(reader.varint()) })
      return { kind, cluster, savedAtMs, spaces }
    }
    case 'entries': {
      const place = reader.varint()
      const entries = { count: reader.varint(), bytes: reader.rest() }
      return isPacked(entries, false) ? { kind, place, entries } : undefined
    }
    case 'end':
      return { kind, entries: reader.varint() }
    default:
      return undefined
  }
}

export const damaged = (where: string): HarmonyError =>
  new HarmonyError('CORRUPT', `the file is damaged: ${where}; use another copy of it`)

const cut = (): HarmonyError =>
  new HarmonyError('CORRUPT', 'the file is incomplete: it was cut off before its end; use another copy of it')
