/**
 * A large write is uploaded in parts (`cluster/traffic/uploads.ts`). Each part is stored in a
 * temporary row until the write that needs it commits. This is the format of those rows.
 *
 *   key     0e | digest | varint length | varint wall time, s | varint done | varint total
 *   value   a part of the write's encoded operations
 *
 * The key has all that is known of a part, so a listing reads no value.
 */

import { ByteReader, ByteWriter } from '../../base/byte-codec.ts'
import { copyBytes } from '../../base/bytes.ts'
import { digestBytes } from '../../base/compression/delta.ts'
import { keyText } from '../../base/key-map.ts'
import type { Row, View } from '../storage/engine.ts'
import { partTag } from './part-tag.ts'

/** In bytes. */
export interface Progress {
  readonly done: number
  readonly total: number
}

/** `done` and `total` are the progress of the whole upload once this part has arrived. */
export interface PartRow extends Progress {
  readonly key: Uint8Array
  /** As `keyText`. */
  readonly digest: string
  readonly length: number
  readonly wallMs: number
}

export function partKey(digest: Uint8Array, length: number, wallMs: number, { done, total }: Progress): Uint8Array {
  const seconds = Math.max(0, Math.floor(wallMs / 1000))
  return new ByteWriter(48).u8(partTag).raw(digest).varint(length).varint(seconds).varint(done).varint(total).finish()
}

/** Never throws. A malformed key gives zeros, so its row expires. */
export function partRowOf(key: Uint8Array): PartRow {
  const reader = new ByteReader(key, 1)
  const digest = keyText(reader.raw(digestBytes))
  const length = reader.varint()
  return { key, digest, length, wallMs: 1000 * reader.varint(), done: reader.varint(), total: reader.varint() }
}

export function listParts(view: View): PartRow[] {
  const rows: PartRow[] = []
  const visit = ({ key, keyBytes }: Row): boolean => rows.push(partRowOf(copyBytes(key, 0, keyBytes))) > 0
  view.scan(Uint8Array.of(partTag), Uint8Array.of(partTag + 1), false, visit, true)
  return rows
}
