/**
 * Ranges of keys as ranges of bytes: from ≤ k < to. Ranges that the caller leaves open end at
 * the first and the last key of users.
 *
 * A prefix P selects P and all its extensions: from P to P followed by FF, because no tag is FF
 * (`kv/encoding/key.ts`, invariant 1). `start` and `end` are full keys, not relative to the
 * prefix, and narrow its range. Equal bounds select nothing. Crossed bounds, and a bound outside
 * the prefix, are mistakes that would select nothing or everything, so they are refused.
 */

import type { Key, Range } from '../../api/types.ts'
import { type ByteRange, compareBytes, concatBytes } from '../../base/bytes.ts'
import { HarmonyError } from '../../base/errors.ts'
import { systemTag } from '../../engine/raft-group/system-rows.ts'
import { invalid, isArray, unreadable } from '../options/options.ts'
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
 *   VALIDATION for crossed bounds, or one outside the prefix.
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
    const isOutside = (bound: Uint8Array | undefined): boolean =>
      bound !== undefined && (compareBytes(bound, prefix) < 0 || compareBytes(bound, behind) > 0)
    if (isOutside(from) || isOutside(to))
      throw invalid(
        `range.${isOutside(from) ? 'start' : 'end'} lies outside the prefix: write the whole key, as in { prefix: 'log', end: ['log', 3] }, or leave it out`,
      )
    from ??= prefix
    to ??= behind
  }
  if (from !== undefined && to !== undefined && compareBytes(from, to) > 0)
    throw invalid(
      'range.start lies above range.end: swap them. Also with reverse: true, start is the lower key, and end the upper one. If computed bounds may cross, skip the call',
    )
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
