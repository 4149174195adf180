/**
 * The two messages of a snapshot transfer (`source.ts`): a follower's request, and the piece with
 * which the leader answers. The follower asks after each piece that it has written, so it sets the
 * pace, and a broken link costs only the pieces in transit.
 *
 *   ask     varint snapshot (0: any) | bool, bytes after: the last key received
 *           [ | u8 pieces: how many after it may be in transit | bool continues ]
 *   piece   varint snapshot
 *           | varint index | varint term | bytes configuration   last included entry, and what was
 *                                                                in force there
 *           | bool, bytes after: as requested
 *           | bool last
 *           | bool, bytes metadata: a part of it (`state-machine/apply-metadata.ts`)
 *           | u32 CRC-32C of the rows | rows
 *   rows    { bytes key | bytes stored value } to the end
 *
 * The metadata comes first, in as many parts as necessary. To request the rest of it, `after` is
 * not a key but 0x00 and the number of bytes received, in four bytes. The first rows come with the
 * last part of the metadata.
 *
 * A receiver that is installing a complete snapshot sends `after` 0x00 alone at intervals, without
 * the last two fields. It needs no answer; the leader then keeps the snapshot and the log after it.
 *
 * Decoding never throws.
 */
import { ByteReader, ByteWriter } from '../../../base/byte-codec.ts'
import { compareBytes, keySuccessor } from '../../../base/bytes.ts'
import { crc32c } from '../../../base/checksum.ts'
import { index, term } from '../../../base/ids.ts'
import { decodeConfiguration, encodeConfiguration } from '../../raft/configuration.ts'
import type { LogBase } from '../../raft/types.ts'
import type { Change, View } from '../../storage/engine.ts'
import { isStored } from '../versioned.ts'

export interface SnapshotAsk {
  /** 0: any snapshot. */
  readonly snapshot: number
  readonly after: Uint8Array | undefined
  /** Absent in `stillNeeded`. */
  readonly window?: SnapshotWindow
}

export interface SnapshotWindow {
  /** How many pieces after `after` may be in transit: 1 to `piecesMax`. */
  readonly pieces: number
  /**
   * The receiver still expects the pieces in transit. False: they are lost, and must be sent again.
   */
  readonly continues: boolean
}

export const piecesMax = 8

const needed = Uint8Array.of(0)

/** Asks the leader not to release the snapshot. 0: the one whose first piece is on its way. */
export const stillNeeded = (snapshot: number): SnapshotAsk => ({ snapshot, after: needed })
export const isStillNeeded = ({ after }: SnapshotAsk): boolean => after?.length === 1 && after[0] === 0

export interface SnapshotPiece {
  /** A random number from the sender, never 0, which identifies the snapshot. */
  readonly snapshot: number
  readonly base: LogBase
  readonly after: Uint8Array | undefined
  readonly last: boolean
  readonly metadata: Uint8Array | undefined
  readonly rows: Uint8Array
  readonly crc: number
}

export function encodeAsk(writer: ByteWriter, { snapshot, after, window }: SnapshotAsk): void {
  writer.varint(snapshot)
  optional(writer, after)
  if (window !== undefined) writer.u8(window.pieces).bool(window.continues)
}

/** Reads to the end of the message. */
export function decodeAsk(reader: ByteReader): SnapshotAsk {
  const ask = { snapshot: reader.varint(), after: readOptional(reader) }
  if (reader.remaining === 0) return ask
  const pieces = Math.max(1, Math.min(piecesMax, reader.u8()))
  return { ...ask, window: { pieces, continues: reader.bool() } }
}

export function encodePiece(
  writer: ByteWriter,
  { snapshot, base, after, last, metadata, rows, crc }: SnapshotPiece,
): void {
  writer.varint(snapshot).varint(base.index).varint(base.term).bytes(encodeConfiguration(base.configuration))
  optional(writer, after)
  writer.bool(last)
  optional(writer, metadata)
  writer.u32(crc).raw(rows)
}

/** Reads to the end of the message. */
export function decodePiece(reader: ByteReader): SnapshotPiece | undefined {
  const snapshot = reader.varint()
  const at = { index: index(reader.varint()), term: term(reader.varint()) }
  const configuration = decodeConfiguration(reader.bytes())
  const after = readOptional(reader)
  const last = reader.bool()
  const metadata = readOptional(reader)
  const crc = reader.u32()
  const rows = reader.rest()
  if (reader.failed || !configuration.ok || snapshot === 0 || at.index === 0 || at.term === 0) return undefined
  return { snapshot, base: { ...at, configuration: configuration.value }, after, last, metadata, rows, crc }
}

/**
 * Packs as many rows after `after` as fit, and at least one. The operation over a view may be run
 * again.
 */
export function packRows(
  after: Uint8Array | undefined,
  bytesMax: number,
): (view: View) => Pick<SnapshotPiece, 'rows' | 'crc' | 'last'> & { readonly lastKey: Uint8Array | undefined } {
  return view => {
    const writer = new ByteWriter(64 * 1024)
    let last = true
    let lastRowAt = 0
    view.scan(after && keySuccessor(after), undefined, false, ({ key, keyBytes, value, valueFrom, valueTo }) => {
      if (writer.length > 0 && writer.length + keyBytes + valueTo - valueFrom > bytesMax) {
        last = false
        return false
      }
      lastRowAt = writer.length
      writer.bytes(key.subarray(0, keyBytes)).bytes(value.subarray(valueFrom, valueTo))
      return true
    })
    const rows = writer.finish()
    const lastKey = rows.length === 0 ? undefined : new ByteReader(rows.subarray(lastRowAt)).bytes().slice()
    return { rows, crc: crc32c(rows), last, lastKey }
  }
}

/** Returns the rows as views; undefined if they are malformed. */
export function unpackRows(rows: Uint8Array): Change[] | undefined {
  const reader = new ByteReader(rows)
  const changes: Change[] = []
  while (!reader.failed && !reader.done()) {
    const key = reader.bytes()
    changes.push({ key, value: reader.bytes() })
  }
  return reader.failed || changes.some(({ key }) => key.length === 0 || key[0] === 0) ? undefined : changes
}

export const isSamePlace = (a: Uint8Array | undefined, b: Uint8Array | undefined): boolean =>
  a === undefined || b === undefined ? a === b : compareBytes(a, b) === 0

const keyBytesMax = 0xffff

/**
 * Whether these rows can follow `after`, the last key before them: in order, and with keys and
 * values that an engine accepts.
 */
export function areInOrder(rows: readonly Change[], after: Uint8Array | undefined): boolean {
  let before = after
  for (const { key, value } of rows) {
    if (key.length > keyBytesMax || (before !== undefined && compareBytes(before, key) >= 0)) return false
    if (value === undefined || !isStored(value)) return false
    before = key
  }
  return true
}

/** Value of `after` for a receiver that has this many bytes of the metadata. */
export const afterMetadata = (bytes: number): Uint8Array => new ByteWriter(8).u8(0).u32(bytes).finish()

/** How many bytes of the metadata the receiver has; undefined if it has all of it. */
export function metadataBytesBefore(after: Uint8Array | undefined): number | undefined {
  if (after === undefined) return 0
  const reader = new ByteReader(after)
  if (after.length > 0 && reader.u8() !== 0) return undefined
  const bytes = reader.u32()
  return reader.failed ? 0 : bytes
}

function optional(writer: ByteWriter, bytes: Uint8Array | undefined): void {
  writer.bool(bytes !== undefined)
  if (bytes !== undefined) writer.bytes(bytes)
}

function readOptional(reader: ByteReader): Uint8Array | undefined {
  return reader.bool() ? reader.bytes() : undefined
}
