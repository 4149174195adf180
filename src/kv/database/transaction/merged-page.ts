/**
 * Read-your-writes: merges a transaction's buffered writes into the entries that it has read from
 * its snapshot. A buffered put replaces or adds an entry, and a buffered delete hides one.
 */

import { assert } from '../../../base/assert.ts'
import { type ByteRange, compareParts, keySuccessor } from '../../../base/bytes.ts'
import { type EntryPacker, EntryReader, lastKey, type PackedEntries } from '../../ports/entries.ts'
import type { CoreOp, CorePage, CoreScan } from '../../ports/ports.ts'

/**
 * `own[i]` is the transaction's write to `keys[i]`, if any. `entries` has the other keys, in order.
 * @param hasAll `entries` has the written keys, too.
 */
export function mergedEntries(
  packer: EntryPacker,
  keys: readonly Uint8Array[],
  own: readonly (CoreOp | undefined)[],
  entries: PackedEntries | undefined,
  hasAll = false,
): PackedEntries {
  assert(own.length === keys.length, 'each key is looked up in the own writes')
  const reader = entries === undefined ? undefined : new EntryReader(entries)
  packer.reset()
  for (const [i, key] of keys.entries()) {
    const op = own[i]
    if (op !== undefined && hasAll) reader?.next()
    if (op !== undefined) addOwn(packer, op, false)
    else if (reader?.next() === true && reader.present) addFound(packer, key, reader)
    else packer.absent()
  }
  return packer.finish()
}

/**
 * Adds the transaction's writes within the page's range, in the page's order. Returns at most
 * `limit` entries.
 */
export function mergedPage(
  packer: EntryPacker,
  { reverse, keysOnly, limit }: CoreScan,
  page: CorePage,
  own: readonly CoreOp[],
): CorePage {
  const reader = new EntryReader(page.entries)
  packer.reset()
  let more = reader.next()
  let next = 0
  while (more || next < own.length) {
    if (packer.count === limit) return { ...page, entries: packer.finish(), done: false }
    const op = own[next]
    const order = op === undefined ? -1 : more ? compareWith(reader, op.key) * (reverse ? -1 : 1) : 1
    if (order < 0) addFound(packer, reader.key(), reader)
    else if (op?.type === 'put') addOwn(packer, op, keysOnly)
    if (order >= 0) next++
    if (order <= 0) more = reader.next()
  }
  return { ...page, entries: packer.finish() }
}

function addFound(packer: EntryPacker, key: Uint8Array, reader: EntryReader): void {
  const { bytes, valueFrom, valueTo } = reader
  packer.add(key, key.length, reader.timestamp(), bytes, valueFrom, valueTo)
}

/** The version is 0 until the transaction commits. */
function addOwn(packer: EntryPacker, op: CoreOp, keysOnly: boolean): void {
  if (op.type === 'put') packer.add(op.key, op.key.length, 0, op.value, 0, keysOnly ? 0 : op.value.length)
  else packer.absent()
}

/** The part of the scan's range that this page answers. */
export function coveredBy({ from, to, reverse, continuation }: CoreScan, { entries, done }: CorePage): ByteRange {
  const after = continuation?.after
  const begins = after !== undefined && !reverse ? keySuccessor(after) : from
  const ends = after !== undefined && reverse ? after : to
  if (done) return { from: begins, to: ends }
  const last = lastKey(entries)
  return reverse ? { from: last, to: ends } : { from: begins, to: keySuccessor(last) }
}

const compareWith = ({ bytes, keyFrom, keyTo }: EntryReader, key: Uint8Array): number =>
  compareParts(bytes, keyFrom, keyTo, key, 0, key.length)
