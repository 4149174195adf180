/**
 * Compresses a piece of a Raft snapshot: consecutive rows that travel in one message. It goes to a
 * peer that is far behind, or to a witness (a server that stores the log and a snapshot encrypted).
 * The caller passes the row encoder, because that remembers values from one piece to the next.
 *
 *   compressed( the piece, with its rows in the form of `base/compression/rows.ts` )
 */
import { ByteReader, ByteWriter } from '../../../base/byte-codec.ts'
import { compress, expand } from '../../../base/compression/deflate.ts'
import type { RowDecoder, RowEncoder } from '../../../base/compression/rows.ts'
import type { Zlib } from '../../../base/compression/zlib.ts'
import { decodePiece, encodePiece, type SnapshotPiece, unpackRows } from '../../raft-group/snapshot/wire.ts'
import { unpackedBytesMax } from './packed.ts'

/** Limits what a malformed piece can make us decode. A real piece has fewer rows. */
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
