/**
 * Reads packed entries from a `View` of the engine, for the peer's thread and reader threads. The
 * functions restart from the beginning if the engine repeats them.
 */
import { type ByteRange, copyInto, keySuccessor, viewOf } from '../../../base/bytes.ts'
import { DistinctValues } from '../../../base/distinct-values.ts'
import { headBytes } from '../../../engine/raft-group/versioned.ts'
import type { Counted, Row, View } from '../../../engine/storage/engine.ts'
import { type EntryPacker, EntryReader, type PackedEntries } from '../../ports/entries.ts'
import type { CorePage, PeekedRange } from '../../ports/ports.ts'

const pageBytesMax = 1024 * 1024
/** About this many cached entries can be counted in the time that reading one takes. */
const countedPerRead = 32

export type Page = Omit<CorePage, 'snapshot'>

/** Packs the entries of these keys, in the same order. */
export function entriesOf(packer: EntryPacker, keys: readonly Uint8Array[]): (view: View) => PackedEntries {
  return view => {
    packer.reset()
    for (const key of keys) addAt(packer, view, key, false)
    return packer.finish()
  }
}

function addAt(packer: EntryPacker, view: View, key: Uint8Array, keysOnly: boolean): void {
  const row = view.find(key)
  if (row === undefined) return packer.absent()
  packer.addRow(key, key.length, row, keysOnly)
}

/** Packs one page of a scan. */
export function pageOf(packer: EntryPacker, request: PeekedRange): (view: View) => Page {
  const { reverse, keysOnly, continuation, limit, follow, count } = request
  const leavesLong = keysOnly || request.apart === true
  const after = continuation?.after
  // In descending order `to` is exclusive, so no adjustment is needed.
  const from = after !== undefined && !reverse ? keySuccessor(after) : request.from
  const to = after !== undefined && reverse ? after : request.to
  if (follow !== undefined) return view => followedPage(packer, view, request, { from, to }, follow)
  if (count !== undefined) return view => countedPage(packer, view, request, { from, to })
  return view => {
    begin(packer, view, request)
    const countMax = limit + packer.count
    let more = false
    const visit = (row: Row): boolean => {
      if (packer.count >= countMax || packer.bytes >= pageBytesMax) {
        more = true
        return false
      }
      const { long } = row
      if (long === undefined) packer.addRow(row.key, row.keyBytes, row, keysOnly)
      else packer.addLong(row.key, row.keyBytes, long, keysOnly)
      return true
    }
    view.scan(from, to, reverse, visit, leavesLong)
    return { entries: packer.finish(), done: !more }
  }
}

const none: readonly Uint8Array[] = []

/** A page that counts the entries of the range, and has none of them itself. */
function countedPage(packer: EntryPacker, view: View, request: PeekedRange, range: ByteRange): Page {
  const { from, to } = range
  const { limit, reverse } = request
  const values = request.count === 'values' ? new DistinctValues(headBytes) : undefined
  const { count, last } =
    view.count !== undefined && from !== undefined && to !== undefined && !reverse
      ? view.count(from, to, { least: limit, most: countedPerRead * limit, values })
      : walk(view, range, reverse, limit, values && (row => values.add(viewOf(row.value), row.valueFrom, row.valueTo)))
  begin(packer, view, request)
  return { entries: packer.finish(), done: last === undefined, count: values?.finish() ?? count, last }
}

/**
 * Reads through an index: each value in the range, after `prefix`, is the key of an entry to
 * return.
 */
function followedPage(
  packer: EntryPacker,
  view: View,
  request: PeekedRange,
  range: ByteRange,
  prefix: Uint8Array,
): Page {
  packer.reset()
  const { last } = walk(view, range, request.reverse, request.limit, row => packer.addRow(row.key, 0, row, false))
  const ends = new EntryReader(packer.finish())
  // Most ids have the same length, so one array serves many lookups.
  let key = prefix
  begin(packer, view, request)
  for (let i = 0; ends.next(); i++) {
    if (packer.bytes >= pageBytesMax) {
      // This is rare, so the first walk keeps no keys for it.
      const covered = walk(view, range, request.reverse, i)
      return { entries: packer.finish(), done: false, last: covered.last }
    }
    const { bytes, valueFrom, valueTo } = ends
    if (key.length !== prefix.length + valueTo - valueFrom) {
      key = new Uint8Array(prefix.length + valueTo - valueFrom)
      copyInto(key, 0, prefix, 0, prefix.length)
    }
    copyInto(key, prefix.length, bytes, valueFrom, valueTo)
    addAt(packer, view, key, false)
  }
  return { entries: packer.finish(), done: last === undefined, last }
}

function begin(packer: EntryPacker, view: View, request: PeekedRange): void {
  packer.reset()
  for (const key of request.with ?? none) addAt(packer, view, key, true)
}

/**
 * Counts at most `limit` rows.
 * @param visit Without it, long values are not read.
 */
function walk(
  view: View,
  { from, to }: ByteRange,
  reverse: boolean,
  limit: number,
  visit?: (row: Row) => void,
): Counted {
  let last: Uint8Array | undefined
  let count = 0
  let done = true
  const step = (row: Row): boolean => {
    if (count >= limit) {
      done = false
      return false
    }
    visit?.(row)
    if (++count === limit) last = row.key.slice(0, row.keyBytes)
    return true
  }
  view.scan(from, to, reverse, step, visit === undefined)
  return { count, last: done ? undefined : last }
}
