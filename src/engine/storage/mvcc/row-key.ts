/**
 * The key under which the history stores a superseded version, in a run or in memory:
 *
 *   engine key | 00 | u64 big-endian ~end
 *
 * `end` is the timestamp of the commit that replaced or deleted the version. Its bits are inverted,
 * so the rows of one key follow each other with the newest first.
 *
 * Requirement: no engine key is another one followed by 00 (`kv/encoding/key.ts`: every part begins
 * with a tag of 10 or more). So rows sort as their keys do.
 */
import { copyBytes, keySuccessor } from '../../../base/bytes.ts'

/**
 * The number of the Raft group that owns this key (`storage/parts.ts` has the layout). Timestamps
 * compare only within a group.
 */
export function groupOfKey(key: Uint8Array): number {
  return key[0] === 2 ? ((key[1]! << 24) | (key[2]! << 16) | (key[3]! << 8) | key[4]!) >>> 0 : 0
}

export const suffixBytes = 9
const two32 = 0x1_0000_0000

export function writeSuffix(bytes: Uint8Array, at: number, end: number): void {
  let low = ~(end % two32)
  let high = ~Math.floor(end / two32)
  bytes[at] = 0
  for (let i = at + 4; i > at; i--) {
    bytes[i] = high
    high >>= 8
    bytes[i + 4] = low
    low >>= 8
  }
}

/** Sorts after the rows of `key` that ended after `end`, and before or at all others of the key. */
export function rowKey(key: Uint8Array, end: number): Uint8Array {
  const row = new Uint8Array(key.length + suffixBytes)
  row.set(key)
  writeSuffix(row, key.length, end)
  return row
}

/** All rows of a key lie between `beforeRows(key)` and `behindRows(key)`. */
export const beforeRows = keySuccessor
export function behindRows(key: Uint8Array): Uint8Array {
  const bound = keySuccessor(key)
  bound[key.length] = 1
  return bound
}

/** The time at which the version in row[0, rowBytes) ended. */
export function endOf(row: Uint8Array, rowBytes: number): number {
  const at = rowBytes - 8
  const high = ~((row[at]! << 24) | (row[at + 1]! << 16) | (row[at + 2]! << 8) | row[at + 3]!) >>> 0
  const low = ~((row[at + 4]! << 24) | (row[at + 5]! << 16) | (row[at + 6]! << 8) | row[at + 7]!) >>> 0
  return high * two32 + low
}

/** A copy of the engine key in row[0, rowBytes). */
export const keyOf = (row: Uint8Array, rowBytes: number): Uint8Array => copyBytes(row, 0, rowBytes - suffixBytes)
