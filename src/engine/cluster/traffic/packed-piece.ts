/**
 * Compresses a piece of a snapshot for its way to another peer or to a witness.
 *
 *   compressed( the piece, with its rows in the form of `base/compression/rows.ts` )
 */
import { ByteReader, ByteWriter } from '../../../base/byte-codec.ts'
import { compress, expand } from '../../../base/compression/deflate.ts'
import type { RowDecoder, RowEncoder } from '../../../base/compression/rows.ts'
import type { Zlib } from '../../../base/compression/zlib.ts'
import { decodePiece, encodePiece, type SnapshotPiece, unpackRows } from '../../raft-group/snapshot/wire.ts'
import { unpackedBytesMax } from './packed.ts'

/** More than a piece of the shortest rows has. */
const rowsMax = 2 ** 17

export function packPiece(piece: SnapshotPiece, encoder: RowEncoder, zlib?: Zlib): Uint8Array {
  const writer = new ByteWriter()
  encodePiece(writer, { ...piece, rows: encoder.encode(unpackRows(piece.rows)!) })
  return compress(writer.peek(), zlib)
}

/** Never throws. */
export function unpackPiece(packed: Uint8Array, decoder: RowDecoder, zlib?: Zlib): SnapshotPiece | undefined {
  const bytes = expand(packed, unpackedBytesMax, zlib)
  const piece = bytes && decodePiece(new ByteReader(bytes))
  const rows = piece && decoder.decode(piece.rows, unpackedBytesMax, rowsMax)
  if (piece === undefined || rows === undefined) return undefined
  const writer = new ByteWriter()
  for (const { key, value } of rows) {
    if (value === undefined) return undefined
    writer.bytes(key).bytes(value)
  }
  return { ...piece, rows: writer.finish() }
}
