/**
 * Reads of the B+ tree. A get tries the hash index, and otherwise descends from the root to the
 * key's leaf, unless that leaf's Bloom filter excludes the key. A scan or count descends once, and
 * follows the links between leaves. With a snapshot, each page number is first resolved to the copy
 * that the snapshot sees (`snapshots.ts`).
 *
 * All functions throw the pool's `PageMiss` if they have to wait for a page.
 */

import { compareBytes, viewOf } from '../../../base/bytes.ts'
import type { PageId } from '../buffer-pool/page-source.ts'
import type { Counted, Counting, Row, Visit } from '../engine.ts'
import { corrupt } from './overflow.ts'
import { kindLeaf } from './page.ts'
import { TreeRow } from './row.ts'
import type { TreeSnapshot } from './snapshots.ts'
import { levelsMax, type TreeCore } from './tree-core.ts'

const absent = -1
/** How many leaves after the first a scan prefetches once it has had to wait. */
const leavesAhead = 4

/** As `leafFor`, for a key; -1 if a filter excludes the key, so that the leaf need not be read. */
function leafOf(core: TreeCore, root: PageId, snapshot: TreeSnapshot | undefined, key: Uint8Array): number {
  const { pages } = core
  let page = root
  for (let level = 0; level < levelsMax; level++) {
    const base = core.node(snapshot === undefined ? page : snapshot.resolve(page)) * pages.pageBytes
    if (pages.kind(base) === kindLeaf) {
      core.leaf = page
      return base
    }
    page = pages.child(base, pages.childPosition(base, key, core))
    if (pages.level(base) === 1 && core.excludes(snapshot === undefined ? page : snapshot.resolve(page), key)) {
      return absent
    }
  }
  throw corrupt(root)
}

/**
 * Offset in the arena of the leaf where the key belongs; without a key, of the first or last leaf.
 * Its page is then in `core.leaf`.
 */
function leafFor(
  core: TreeCore,
  root: PageId,
  snapshot: TreeSnapshot | undefined,
  key: Uint8Array | undefined,
  last: boolean,
): number {
  const { pages } = core
  let page = root
  for (let level = 0; level < levelsMax; level++) {
    const base = core.node(snapshot === undefined ? page : snapshot.resolve(page)) * pages.pageBytes
    if (pages.kind(base) === kindLeaf) {
      core.leaf = page
      return base
    }
    const position = key !== undefined ? pages.childPosition(base, key, core) : last ? pages.count(base) - 1 : -1
    page = pages.child(base, position)
    if (pages.level(base) === 1) readAhead(core, snapshot, base, position, last)
  }
  throw corrupt(root)
}

/**
 * An operation that has had to wait will probably need the next leaves too: load them at the same
 * time.
 */
function readAhead(
  core: TreeCore,
  snapshot: TreeSnapshot | undefined,
  base: number,
  position: number,
  reverse: boolean,
): void {
  const { pages, pool, chains } = core
  if (!pool.waits || chains.memo === undefined) return
  const count = pages.count(base)
  for (let i = 1; i <= leavesAhead; i++) {
    const next = reverse ? position - i : position + i
    if (next < -1 || next >= count) return
    const page = pages.child(base, next)
    pool.prefetch(snapshot === undefined ? page : snapshot.resolve(page))
  }
}

export function readKey(
  core: TreeCore,
  root: PageId,
  snapshot: TreeSnapshot | undefined,
  key: Uint8Array,
): Uint8Array | undefined {
  const base = leafWith(core, root, snapshot, key)
  return base === absent ? undefined : core.valueAt(base, core.slot)
}

/** As `View.find` (`engine.ts`). */
export function findRow(
  core: TreeCore,
  root: PageId,
  snapshot: TreeSnapshot | undefined,
  key: Uint8Array,
): Row | undefined {
  const base = leafWith(core, root, snapshot, key)
  return base === absent ? undefined : core.found.found(base, core.slot, key).handOver()
}

/** Offset of the leaf that has the key, whose slot is in `core.slot`; -1 if the key is absent. */
function leafWith(core: TreeCore, root: PageId, snapshot: TreeSnapshot | undefined, key: Uint8Array): number {
  const { hashIndex, pages, pool } = core
  const shape = snapshot === undefined ? hashIndex.shape : snapshot.shape
  const near = hashIndex.find(key, shape)
  const page = near === 0 || snapshot === undefined ? near : snapshot.resolve(near)
  // Follow the hint only to a leaf in memory: the key may have moved or be gone, which the leaf's
  // filter can tell without a read.
  if (page !== 0 && pool.find(page) >= 0) {
    const base = core.node(page) * pages.pageBytes
    core.slot = hashIndex.slot
    if (pages.hasKeyAt(base, core.slot, key, core)) return base
  }
  const base = leafOf(core, root, snapshot, key)
  if (base === absent) return absent
  core.slot = pages.search(base, key, core)
  if (core.slot >= 0) {
    hashIndex.found(core.leaf, core.slot, shape)
    return base
  }
  core.notFound(base)
  return absent
}

/** As `View.scan` (`engine.ts`). */
export function readRange(
  core: TreeCore,
  root: PageId,
  snapshot: TreeSnapshot | undefined,
  from: Uint8Array | undefined,
  to: Uint8Array | undefined,
  reverse: boolean,
  visit: Visit,
  leavesLong = false,
): void {
  // A scan's visitor may start another scan: each has a row of its own.
  const row = core.rows.pop() ?? new TreeRow(core.pages, core)
  row.leavesLong = leavesLong
  try {
    visitRange(core, root, snapshot, from, to, reverse, row, visit)
  } finally {
    row.release()
    core.rows.push(row)
  }
}

function visitRange(
  core: TreeCore,
  root: PageId,
  snapshot: TreeSnapshot | undefined,
  from: Uint8Array | undefined,
  to: Uint8Array | undefined,
  reverse: boolean,
  row: TreeRow,
  visit: Visit,
): void {
  const { pages, pool } = core
  let base = leafFor(core, root, snapshot, reverse ? to : from, reverse)
  let begun = false
  while (true) {
    const frame = base / pages.pageBytes
    // The visitor may read other pages, which could evict this one.
    pool.pin(frame)
    let next: PageId
    try {
      const count = pages.count(base)
      // Only the leaf that a bound leads to can hold keys outside it.
      const nearBound = reverse ? to : from
      const farBound = reverse ? from : to
      const near = begun || nearBound === undefined ? (reverse ? count : 0) : lowerBound(core, base, nearBound)
      const far = farBound === undefined ? (reverse ? 0 : count) : lowerBound(core, base, farBound)
      begun = true
      row.enter(base)
      if (reverse) {
        for (let slot = near - 1; slot >= far; slot--) if (!visit(row.at(slot))) return
        if (far > 0) return
        next = pages.left(base)
      } else {
        for (let slot = near; slot < far; slot++) if (!visit(row.at(slot))) return
        if (far < count) return
        next = pages.right(base)
      }
    } finally {
      pool.unpin(frame)
    }
    if (next === 0) return
    base = core.node(snapshot === undefined ? next : snapshot.resolve(next)) * pages.pageBytes
    if (pages.kind(base) !== kindLeaf) throw corrupt(next)
  }
}

/** The first slot whose key is not less than this one. */
function lowerBound(core: TreeCore, base: number, key: Uint8Array): number {
  const slot = core.pages.search(base, key, core)
  return slot < 0 ? ~slot : slot
}

/** As `View.count` (`engine.ts`). Only the first and the last leaf are searched. */
export function countRange(
  core: TreeCore,
  root: PageId,
  snapshot: TreeSnapshot | undefined,
  from: Uint8Array,
  to: Uint8Array,
  { least, most, values }: Counting,
): Counted {
  const { pages, pool } = core
  let count = 0
  if (compareBytes(from, to) >= 0) return { count, last: undefined }
  const lastEnd = lowerBound(core, leafFor(core, root, snapshot, to, true), to)
  const lastLeaf = core.leaf
  let base = leafFor(core, root, snapshot, from, false)
  let { leaf } = core
  for (let start = lowerBound(core, base, from); ; start = 0) {
    const end = leaf === lastLeaf ? lastEnd : pages.count(base)
    count += end - start
    if (values !== undefined) addValues(core, base, start, end, values)
    if (leaf === lastLeaf) return { count, last: undefined }
    if (pages.right(base) === 0) throw corrupt(leaf)
    leaf = pages.right(base)
    const next = snapshot === undefined ? leaf : snapshot.resolve(leaf)
    const isEnough = count >= most || (count >= least && pool.find(next) < 0)
    if (isEnough && end > start) return { count, last: core.keyAt(base, end - 1) }
    base = core.node(next) * pages.pageBytes
    if (pages.kind(base) !== kindLeaf) throw corrupt(leaf)
  }
}

function addValues(
  core: TreeCore,
  base: number,
  start: number,
  end: number,
  values: NonNullable<Counting['values']>,
): void {
  const { pages } = core
  for (let slot = start; slot < end; slot++) {
    const cell = pages.cell(base, slot)
    if (pages.isLong(cell)) {
      const value = core.valueAt(base, slot)
      values.add(viewOf(value), 0, value.length)
    } else {
      const from = pages.inlineValue(cell)
      values.add(pages.view, from, from + pages.valueBytes(cell))
    }
  }
}
