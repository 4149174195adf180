/**
 * The unit in which a merge brings a device's data into a room. A batch has up to a hundred items:
 * key-value entries, or documents of one collection. It is stored in the merge's file, and one
 * transaction adds it to the room.
 *
 *   batch   bytes space | bytes collection | varint source | varint count | item …
 *   item    varint index | bytes key | bytes value | bool refused | if so: text name, code, message
 */

import type { ByteReader, ByteWriter } from '../../base/byte-codec.ts'
import type { ErrorCode } from '../../base/errors.ts'
import type { Divergence, Provenance } from './branch.ts'

/** Why the room has not taken an item. */
export interface Refusal {
  readonly code: ErrorCode
  readonly message: string
}

/** Begins the name of a conflict about a deletion. Its item has the room's value. */
export const deletionMark = 'deleted.'

export interface Item {
  /** Its position in the batch from which it was copied, or else in its own. */
  readonly index: number
  /** Of a document: its encoded id. */
  readonly key: Uint8Array
  readonly value: Uint8Array
  /** The commit that wrote it. Undefined if that is unknown, or is to be ignored. */
  readonly written?: Provenance | undefined
  /** The commit of its last edit, if a migration or a merge has rewritten it since. */
  readonly edited?: Provenance | undefined
  /** Set for a conflict, with a unique `name`. Undefined: the item is still to be added. */
  readonly refusal?: (Refusal & { readonly name: string }) | undefined
}

export interface MergeBatch {
  /** The encoded name; empty for the database itself. */
  readonly space: Uint8Array
  /** What the former catalog said about the collection, as an encoded value. Empty for entries. */
  readonly collection: Uint8Array
  /** The offset of the batch whose items were refused or deferred into this one; 0 if none. */
  readonly source: number
  readonly items: readonly Item[]
}

/** A batch in its file. */
export interface PlacedBatch extends MergeBatch {
  readonly at: number
  /** Where the search for the following batch begins. */
  readonly next: number
  /**
   * Where its space has diverged from the room's. The last batch has no items, and lists all
   * spaces.
   */
  readonly forks?: readonly Divergence[]
}

/** What became of the item at this position. Without a refusal, it is to be tried again later. */
export interface RejectedItem {
  readonly index: number
  readonly refusal?: Refusal | undefined
}

export function writeMergeBatch(writer: ByteWriter, { space, collection, source, items }: MergeBatch): ByteWriter {
  writer.bytes(space).bytes(collection).varint(source).varint(items.length)
  for (const { index, key, value, refusal } of items) {
    writer
      .varint(index)
      .bytes(key)
      .bytes(value)
      .bool(refusal !== undefined)
    if (refusal !== undefined) writer.text(refusal.name).text(refusal.code).text(refusal.message)
  }
  return writer
}

/** Never throws. */
export function readMergeBatch(reader: ByteReader): MergeBatch | undefined {
  const [space, collection, source] = [reader.bytes(), reader.bytes(), reader.varint()]
  const items = Array.from({ length: reader.count(4) }, (): Item => {
    const item = { index: reader.varint(), key: reader.bytes(), value: reader.bytes() }
    if (!reader.bool()) return item
    return { ...item, refusal: { name: reader.text(), code: reader.text() as ErrorCode, message: reader.text() } }
  })
  return reader.done() ? { space, collection, source, items } : undefined
}
