/**
 * Reads packed entries from a `View` of the engine, for the peer's thread and reader threads. The
 * functions restart from the beginning if the engine repeats them.
 */
import { type ByteRange, copyInto, keySuccessor } from '../base/bytes.ts'
import { keyText } from '../base/key-map.ts'
import type { EntryPacker, PackedEntries } from '../core/entries.ts'
import type { CorePage, PeekedRange } from '../core/ports.ts'
import { checkStored, headBytes } from '../shard/versioned.ts'
import type { Row, View } from '../storage/engine.ts'

const pageBytesMax = 1024 * 1024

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
  const values = request.count === 'values' ? new Set<string>() : undefined
  const visit =
    values &&
    (({ value, valueFrom, valueTo }: Row) => values.add(keyText(value.subarray(valueFrom + headBytes, valueTo))))
  const { count, done, last } = walk(view, range, request.reverse, request.limit, visit)
  begin(packer, view, request)
  return { entries: packer.finish(), done, count: values?.size ?? count, last }
}

/** A page with the entries to which those of the range lead. */
function followedPage(
  packer: EntryPacker,
  view: View,
  request: PeekedRange,
  range: ByteRange,
  prefix: Uint8Array,
): Page {
  const keys: Uint8Array[] = []
  const { done, last } = walk(view, range, request.reverse, request.limit, ({ value, valueFrom, valueTo }) => {
    checkStored(value, valueFrom, valueTo)
    const key = new Uint8Array(prefix.length + valueTo - valueFrom - headBytes)
    copyInto(key, 0, prefix, 0, prefix.length)
    copyInto(key, prefix.length, value, valueFrom + headBytes, valueTo)
    keys.push(key)
  })
  begin(packer, view, request)
  for (let i = 0; i < keys.length; i++) {
    if (packer.bytes >= pageBytesMax) {
      // This is rare, so the first walk keeps no keys for it.
      const covered = walk(view, range, request.reverse, i)
      return { entries: packer.finish(), done: false, last: covered.last }
    }
    addAt(packer, view, keys[i]!, false)
  }
  return { entries: packer.finish(), done, last }
}

function begin(packer: EntryPacker, view: View, request: PeekedRange): void {
  packer.reset()
  for (const key of request.with ?? none) addAt(packer, view, key, true)
}

/**
 * Counts at most `limit` rows. `last` is the key at which it has reached the limit.
 * @param visit Without it, long values are not read.
 */
function walk(view: View, { from, to }: ByteRange, reverse: boolean, limit: number, visit?: (row: Row) => void) {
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
  return { count, done, last }
}
