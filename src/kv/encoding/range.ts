/**
 * Ranges of keys as ranges of bytes: from ≤ k < to. Ranges that the caller leaves open end at
 * the first and the last key of users.
 *
 * A prefix P selects P and all its extensions: from P to P followed by FF, because no tag is FF
 * (`kv/encoding/key.ts`, invariant 1). `start` and `end` are full keys, not relative to the
 * prefix, and narrow its range. A range whose start is not below its end is valid and empty.
 */

import type { Key, Range } from '../../api/types.ts'
import { type ByteRange, compareBytes, concatBytes } from '../../base/bytes.ts'
import { HarmonyError } from '../../base/errors.ts'
import { systemTag } from '../../engine/raft-group/system-rows.ts'
import { isArray, unreadable } from '../options/options.ts'
import { builtInName } from './intrinsics.ts'
import { encodeKey } from './key.ts'

/**
 * Where an open range starts: at the first tag of a key. Rows before that are the database's own.
 */
const firstKey = Uint8Array.of(0x10)
/**
 * The tag before everything that belongs to collections (`src/app/collections/format/layout.ts`).
 * No key of a user has it, and it sorts after all of those. So this is where an open range ends.
 */
export const collectionsTag = systemTag
const behindKeys = Uint8Array.of(collectionsTag)

const behindEveryTag = Uint8Array.of(0xff)

/**
 * @param range Undefined or `{}` selects everything.
 * @param other A further field, which the caller reads.
 * @throws HarmonyError INVALID_KEY, TOO_LARGE, naming `range.prefix`, `range.start` or `range.end`.
 */
export function encodeRange(range: Range | undefined, other?: string): ByteRange {
  if (range === undefined) return { from: firstKey, to: behindKeys }
  if (typeof range !== 'object' || range === null || isArray(range) || ArrayBuffer.isView(range)) {
    throw new HarmonyError('INVALID_KEY', 'a range must be an object with prefix, start or end, not a key')
  }
  for (const field of fieldsOf(range)) {
    if (field !== 'prefix' && field !== 'start' && field !== 'end' && field !== other) {
      throw new HarmonyError('INVALID_KEY', `range.${field} is unknown; a range has prefix, start and end`)
    }
  }
  // A Set or an IDBKeyRange has no unknown field either, and would select everything.
  const kind = builtInName(range)
  if (kind !== undefined && !('prefix' in range || 'start' in range || 'end' in range)) {
    const forms = 'a range has prefix, start or end, and a list of keys is an array'
    throw new HarmonyError('INVALID_KEY', `this ${kind} is no range: ${forms}`)
  }
  const { start, end } = range as { start?: Key; end?: Key }
  let from = start === undefined ? undefined : encodeKey(start, 'range.start')
  let to = end === undefined ? undefined : encodeKey(end, 'range.end')
  // An undefined prefix is a mistake in the calling code. It must not select everything.
  if ('prefix' in range) {
    const prefix = encodeKey(range.prefix, 'range.prefix')
    const behind = concatBytes(prefix, behindEveryTag)
    if (from === undefined || compareBytes(from, prefix) < 0) from = prefix
    if (to === undefined || compareBytes(to, behind) > 0) to = behind
  }
  return { from: from ?? firstKey, to: to ?? behindKeys }
}

function fieldsOf(range: Range): string[] {
  try {
    return Object.keys(range)
  } catch (error) {
    throw unreadable('INVALID_KEY', 'range', error)
  }
}

/** Whether no key can be in the range. */
export function isEmptyRange({ from, to }: ByteRange): boolean {
  return from !== undefined && to !== undefined && compareBytes(from, to) >= 0
}
