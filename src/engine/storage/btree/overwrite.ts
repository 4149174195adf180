/**
 * The fastest change of the B+ tree: a value replaces one of the same length, so nothing in the
 * leaf moves, and no page can split.
 */

import type { PageId } from '../buffer-pool/page-source.ts'
import type { ChangedTree, PageAccess } from './changed-tree.ts'

export const notThere = -1

/**
 * Overwrites without a descent if the hash index knows the key's leaf and slot. Returns the length
 * of the value; `notThere`, with nothing changed, if a full change is needed.
 * @throws PageMiss
 */
export function overwriteKnown(core: ChangedTree, held: PageAccess, key: Uint8Array, value: Uint8Array): number {
  const { pages, hashIndex } = core
  const page = hashIndex?.find(key, hashIndex.shape) ?? 0
  if (hashIndex === undefined || page === 0) return notThere
  const { slot } = hashIndex
  const frame = held.hold(page)
  const isThere = pages.hasKeyAt(frame * pages.pageBytes, slot, key, core)
  const length = isThere ? overwrite(core, held, page, frame, slot, value) : notThere
  if (length === notThere) held.finish()
  return length
}

/** Overwrites in a held leaf. Returns as `overwriteKnown`. */
export function overwrite(
  core: ChangedTree,
  held: PageAccess,
  page: PageId,
  frame: number,
  slot: number,
  value: Uint8Array,
): number {
  const { pages } = core
  const cell = pages.cell(frame * pages.pageBytes, slot)
  const length = pages.valueBytes(cell)
  if (pages.isLong(cell) || length !== value.length) return notThere
  held.reserve(0)
  held.edit(page, frame)
  const at = pages.inlineValue(cell)
  if (core.superseded !== undefined) core.superseded.value(pages.bytes, at, at + length)
  pages.bytes.set(value, at)
  return length
}
