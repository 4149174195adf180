/**
 * The file in which a snapshot waits on its way to or from a witness. So a transfer goes on after a
 * restart, and in another term.
 *
 *   file    records: the encrypted manifest, then the encrypted chunks
 *   chunks  one stream, cut up: u32 length | piece (`engine/raft-group/snapshot/wire.ts`), …
 *
 * The manifest describes the snapshot, and a piece is a run of its rows. From level 4 on, the
 * highest bit of a length marks a compressed piece. All pieces share one row codec. Only the last
 * chunk is short, so a witness cannot truncate the stream unnoticed.
 */

import { ByteReader, ByteWriter } from '../../../base/byte-codec.ts'
import { concatBytes, getU32 } from '../../../base/bytes.ts'
import { RowDecoder, RowEncoder } from '../../../base/compression/rows.ts'
import { sealBytes } from '../../../base/encryption.ts'
import { HarmonyError } from '../../../base/errors.ts'
import { packPiece, unpackPiece } from '../../../engine/cluster/traffic/packed-piece.ts'
import type { WitnessKeys } from '../../../engine/cluster/witness/keys.ts'
import { decryptManifest, type Manifest } from '../../../engine/cluster/witness/manifest.ts'
import { decodePiece, encodePiece, type SnapshotPiece } from '../../../engine/raft-group/snapshot/wire.ts'
import { chunkBytes } from '../../../engine/witness/wire.ts'
import type { Directory } from '../../../platform.ts'
import { RecordFile, removeFile } from '../record-file.ts'

export const spoolFile = 'spool'
const packedBit = 2 ** 31
const contentBytes = chunkBytes - sealBytes

const unreadable = (): HarmonyError => new HarmonyError('CORRUPT', 'a snapshot cannot be read back from its file')

export class Spool {
  /** Undefined: the file is empty, or of another room. */
  manifest: Manifest | undefined
  encryptedManifest: Uint8Array | undefined
  /** The size of all chunks together. */
  bytes = 0
  private offsets: number[] = []
  private file: RecordFile | undefined
  private readonly directory: Directory
  private readonly keys: WitnessKeys

  constructor(directory: Directory, keys: WitnessKeys) {
    this.directory = directory
    this.keys = keys
  }

  get chunks(): number {
    return this.offsets.length
  }

  get isComplete(): boolean {
    return this.bytes % chunkBytes > 0
  }

  async open(): Promise<void> {
    this.file = await RecordFile.open(this.directory, spoolFile, ({ at, content }) => this.count(at, content))
  }

  async close(): Promise<void> {
    await this.file?.close()
    this.file = undefined
  }

  async remove(): Promise<void> {
    await this.close()
    await removeFile(this.directory, spoolFile)
    this.manifest = undefined
    this.encryptedManifest = undefined
    this.offsets = []
    this.bytes = 0
  }

  /** Drops what the file has. */
  async begin(encryptedManifest: Uint8Array): Promise<void> {
    if (this.encryptedManifest !== undefined) await this.remove().then(() => this.open())
    this.append(encryptedManifest)
  }

  /** Takes the next chunk from the witness. False if it is not authentic. */
  add(chunk: Uint8Array): boolean {
    if (this.keys.decrypt(chunk, this.placeOf(this.chunks)) === undefined) return false
    this.append(chunk)
    return true
  }

  sync(): Promise<void> {
    return this.file!.sync()
  }

  async chunk(number: number): Promise<Uint8Array> {
    const record = number < this.chunks ? await this.file!.read(this.offsets[number]!) : undefined
    if (record === undefined) throw unreadable()
    return record.content
  }

  async write(pieces: AsyncIterable<SnapshotPiece>, packs: boolean): Promise<void> {
    const encoder = new RowEncoder()
    let rest: Uint8Array = new Uint8Array(0)
    const cut = (): void => {
      this.append(this.keys.encrypt(rest.subarray(0, contentBytes), this.placeOf(this.chunks)))
      rest = rest.subarray(contentBytes)
    }
    for await (const piece of pieces) {
      const writer = new ByteWriter().u32(0)
      if (packs) writer.raw(packPiece(piece, encoder))
      else encodePiece(writer, piece)
      rest = concatBytes(rest, writer.setU32(0, writer.length - 4 + (packs ? packedBit : 0)).finish())
      while (rest.length >= contentBytes) cut()
      if (piece.last) cut()
      await this.sync()
    }
  }

  async *pieces(): AsyncGenerator<SnapshotPiece, undefined> {
    let rest: Uint8Array = new Uint8Array(0)
    let next = 0
    const take = async (length: number): Promise<Uint8Array> => {
      const parts = [rest]
      for (let bytes = rest.length; bytes < length; next++) {
        const content = this.keys.decrypt(await this.chunk(next), this.placeOf(next))
        if (content === undefined) throw unreadable()
        parts.push(content)
        bytes += content.length
      }
      const all = concatBytes(...parts)
      rest = all.subarray(length)
      return all.subarray(0, length)
    }
    for (const decoder = new RowDecoder(); ;) {
      const head = getU32(await take(4), 0)
      const bytes = await take(head % packedBit)
      const piece = head < packedBit ? decodePiece(new ByteReader(bytes)) : unpackPiece(bytes, decoder)
      if (piece === undefined) throw unreadable()
      yield piece
      if (piece.last) return
    }
  }

  /** Authenticated with each chunk, so that a witness cannot reorder or swap chunks. */
  private placeOf(number: number): string {
    const { cluster, snapshot, position } = this.manifest!
    return `chunk ${cluster} ${snapshot} ${position.index} ${position.term} ${number}`
  }

  private append(record: Uint8Array): void {
    this.count(this.file!.end, record)
    this.file!.append(record)
  }

  private count(at: number, record: Uint8Array): void {
    if (this.encryptedManifest === undefined) {
      const manifest = decryptManifest(this.keys, record)
      this.encryptedManifest = record
      this.manifest = manifest instanceof HarmonyError ? undefined : manifest
    } else {
      this.offsets.push(at)
      this.bytes += record.length
    }
  }
}
