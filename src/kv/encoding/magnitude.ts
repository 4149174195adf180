/**
 * Bigints ≥ 0 as big-endian bytes without leading zeros; 0 has no bytes. Converts through
 * hexadecimal digits, which takes linear time.
 */
import { hexDecode, hexEncode } from '../../base/hex.ts'

export function magnitudeBytes(value: bigint): Uint8Array {
  if (value === 0n) return new Uint8Array(0)
  const digits = value.toString(16)
  return hexDecode(digits.length % 2 === 0 ? digits : `0${digits}`) as Uint8Array
}

/** Undefined for a leading zero. */
export function magnitudeOf(bytes: Uint8Array): bigint | undefined {
  if (bytes.length === 0) return 0n
  if (bytes[0] === 0) return undefined
  return BigInt(`0x${hexEncode(bytes)}`)
}
