/**
 * Lets a transaction read the sums of its own additions (`tx.add`). An addition reads nothing, and
 * so never conflicts. Reading the sum does read the stored number, and records it like any other
 * key, so only a transaction that looks at a sum can conflict over it.
 */
import { KeyMap } from '../../../base/key-map.ts'
import type { Addition, Integer, KeyAdditions } from '../../../engine/raft-group/additions/addition.ts'
import { type EntryPacker, EntryReader, type PackedEntries } from '../../ports/entries.ts'
import type { CoreOp } from '../../ports/ports.ts'
import { numberAt, opAfter } from '../writes/additions.ts'
import { mergedEntries } from './merged-page.ts'

/** Bounds fail the commit, not a read. */
export const unbounded = (addition: Addition): Addition => ({ ...addition, min: undefined, max: undefined })

/** The sum as a put. @throws INVALID_VALUE */
const shownOp = (number: Integer | undefined, additions: KeyAdditions): CoreOp =>
  opAfter(number, additions.map(unbounded) as unknown as KeyAdditions)

/** `stored` has an entry for each key, and `added[i]` has the additions to `keys[i]`, if any. */
export function withSums(
  packer: EntryPacker,
  keys: readonly Uint8Array[],
  added: readonly (KeyAdditions | undefined)[],
  stored: PackedEntries,
): PackedEntries {
  const reader = new EntryReader(stored)
  const sums = added.map(additions => {
    reader.next()
    return additions && shownOp(numberAt(reader), additions)
  })
  return mergedEntries(packer, keys, sums, stored, true)
}

/** The sums of additions to keys in the range of a page. */
export function sumsIn(page: PackedEntries, added: readonly KeyAdditions[], keysOnly: boolean): CoreOp[] {
  if (keysOnly) return added.map(([{ key }]) => ({ type: 'put', key, value: new Uint8Array(0) }))
  const stored = new KeyMap<{ readonly number: Integer | undefined }>()
  for (const [{ key }] of added) stored.set(key, { number: 0 })
  for (const reader = new EntryReader(page); reader.next();) {
    const key = reader.key()
    if (stored.get(key) !== undefined) stored.set(key, { number: numberAt(reader) })
  }
  return added.map(additions => shownOp(stored.get(additions[0].key)!.number, additions))
}
