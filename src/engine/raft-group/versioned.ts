/**
 * The format of a stored value: the user's bytes, behind the timestamp of the commit that wrote
 * them. That timestamp is the value's version, which transactions check.
 *
 * Format 1: u8 format = 1 | u64 timestamp | value bytes. The timestamp comes first, so that a
 * version check reads eight bytes whatever the size of the value. The tree has only the newest
 * version of each key; superseded ones are in `storage/mvcc/`.
 */

import { HarmonyError } from '../../base/errors.ts'
import { hexOfByte } from '../../base/hex.ts'
import { type Timestamp, timestamp } from '../../base/ids.ts'

export const format = 1
/** Size of the head before the value. */
export const headBytes = 9
export const two32 = 0x1_0000_0000

/**
 * The timestamp in stored[from, to).
 * @throws HarmonyError as `checkStored`.
 */
export function timestampOf(stored: Uint8Array, from = 0, to = stored.length): Timestamp {
  checkStored(stored, from, to)
  const high =
    (stored[from + 5]! | (stored[from + 6]! << 8) | (stored[from + 7]! << 16) | (stored[from + 8]! << 24)) >>> 0
  const low =
    (stored[from + 1]! | (stored[from + 2]! << 8) | (stored[from + 3]! << 16) | (stored[from + 4]! << 24)) >>> 0
  return timestamp(high * two32 + low)
}

/** @throws HarmonyError CORRUPT if the engine returns something that this code never wrote. */
export function checkStored(stored: Uint8Array, from: number, to: number): void {
  if (isStored(stored, from, to)) return
  throw new HarmonyError(
    'CORRUPT',
    `a stored value has format ${stored[from]} and ${to - from} bytes; expected format ${format}`,
  )
}

/** Whether `timestampOf` can read it. Never throws. */
export function isStored(stored: Uint8Array, from = 0, to = stored.length): boolean {
  // The timestamp has 53 bits.
  return to - from >= headBytes && stored[from] === format && stored[from + 8] === 0 && stored[from + 7]! <= 0x1f
}

/** Returns a view, not a copy. */
export const payloadOf = (stored: Uint8Array): Uint8Array => stored.subarray(headBytes)

/** A version as users see it. The width is fixed, so that versions compare as strings. */
export function versionOf(at: Timestamp): string {
  const low = at % 0x1_0000
  return versionText((at - low) / 0x1_0000, low)
}

/** As `versionOf`, of a timestamp in two parts: the low one has 16 bits. */
export function versionText(high: number, low: number): string {
  if (high !== lastHigh) {
    lastHigh = high
    lastDigits = high.toString(16).padStart(10, '0')
  }
  return lastDigits + hexOfByte[low >>> 8]! + hexOfByte[low & 0xff]!
}

/**
 * Versions that are formatted one after the other were usually issued at about the same time, so
 * their upper digits are cached.
 */
let lastHigh = 0
let lastDigits = '0000000000'

interface Conditions {
  readonly checks: readonly { readonly at: Timestamp }[]
  readonly ranges: readonly { readonly count: number }[]
}

/**
 * Whether the conditions of a write require some key to exist. Conditions that only require absence
 * may hold in any database.
 */
export const hasFound = ({ checks, ranges }: Conditions): boolean =>
  checks.some(({ at }) => at !== 0) || ranges.some(({ count }) => count > 0)

/** Parses a user's version string. Undefined for anything that `versionOf` did not make. */
export function parseVersion(version: string): Timestamp | undefined {
  if (version.length !== 14) return undefined
  let value = 0
  for (let i = 0; i < 14; i++) {
    const code = version.charCodeAt(i)
    if (code >= 0x30 && code <= 0x39) value = value * 16 + code - 0x30
    else if (code >= 0x61 && code <= 0x66) value = value * 16 + code - 0x57
    else return undefined
  }
  // Fourteen digits can exceed the largest timestamp.
  return value > Number.MAX_SAFE_INTEGER ? undefined : timestamp(value)
}
