/**
 * A batch: up to a hundred entries, or documents of one collection, that were staged. One
 * transaction adds them to the room.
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
  /** The commit that wrote it. Only after a fork. */
  readonly written?: Provenance | undefined
  /** That of its last edit, if a migration or a merge wrote it. */
  readonly edited?: Provenance | undefined
  /** Undefined: it is still to be added. `name` tells it from all other conflicts. */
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
  /** That of its space. The last batch has no items, and those of all spaces. */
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
