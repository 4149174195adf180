/**
 * Decides whether a direct write and a draft (a pending write) of its document may change places
 * (K33). The stored document is not known here. So they may only if both are updates without a
 * function, of the same schema version, and name different top-level fields.
 * For a mutator, its preview tells.
 */

import { type ByteRange, compareBytes, equalBytes, isInRange } from '../../../base/bytes.ts'
import type { DecodedDraft } from '../../../kv/database/draft-format/types.ts'
import type { StoredCollection } from '../format/catalog.ts'
import { keyIn, rowsOf } from '../format/layout.ts'
import type { Definition } from '../schema/definitions.ts'
import type { Edit } from '../write/edits.ts'

export const commutes = ({ version, key }: Definition, { change }: Edit, draft: DecodedDraft): boolean =>
  change !== undefined &&
  draft.kind === 'update' &&
  draft.version === version &&
  Object.keys(change).every(name => name === key || !Object.hasOwn(draft.change, name))

/** Whether a mutator writes or reads this document, or reads an index or a total over it. */
export function isMet(
  { number, indexes, totals = [] }: StoredCollection,
  id: Uint8Array,
  read: readonly ByteRange[],
  written: readonly Uint8Array[],
): boolean {
  const row = keyIn(number, id)
  const derived = [...indexes, ...totals].map(one => rowsOf(one.number))
  const meets = (range: ByteRange): boolean =>
    isInRange(row, range) || derived.some(one => isBelow(range.from, one.to) && isBelow(one.from, range.to))
  return read.some(meets) || written.some(key => equalBytes(key, row))
}

const isBelow = (from: Uint8Array | undefined, to: Uint8Array | undefined): boolean =>
  from === undefined || to === undefined || compareBytes(from, to) < 0
