/**
 * The order-preserving encoding of keys.
 *
 * An app's key is a tuple, such as `['user', 10]`, but the B+tree compares only bytes. A range scan
 * works only if the bytes sort as the tuples do. JSON does not: it puts 10 before 2. So each part
 * is a type tag, followed by a form that sorts by value and shows where it ends:
 *
 *                  tag u  s  e  r  end   tag number
 *   ['user']       20  75 73 65 72 00
 *   ['user', -1]   20  75 73 65 72 00    30  40 0F FF FF FF FF FF FF
 *   ['user', 2]    20  75 73 65 72 00    30  C0 00 00 00 00 00 00 00
 *   ['user', 10]   20  75 73 65 72 00    30  C0 24 00 00 00 00 00 00
 *   ['users']      20  75 73 65 72 73 00
 *
 * A string ends with 00, the lowest byte, so all keys under `'user'` come before `'users'`. A
 * length in front would sort by length instead.
 *
 * The encodings of two tuples compare, as unsigned bytes, exactly as the tuples do.
 *
 * Order: part by part, and a tuple comes before its extensions. By type: bytes < string < number <
 * bigint < boolean. Within a type: bytes as unsigned bytes, strings by code point (not by UTF-16
 * unit), numbers and bigints by value, false < true. A number and a bigint are different parts even
 * if they are equal in value: 1 < 2 < 1n.
 *
 * Format: the parts in order. Each begins with a tag and marks its own end:
 *   10 bytes    escaped, 00
 *   20 string   WTF-8 (`base/text.ts`: lone surrogates survive), escaped, 00
 *   30 number   8 bytes, big-endian IEEE 754; sign bit flipped if positive, else all bits
 *   40 bigint   sign and length, then the magnitude in big-endian bytes:
 *               80 zero; 80+n n bytes (n ≤ 126); FF, u16 BE n beyond;
 *               all of that complemented for negative ones
 *   50 false, 51 true
 * Escaped: 00 as 01 01, 01 as 01 02, so that nothing inside a part looks like its end.
 *
 * Invariants
 * 1. No part's encoding is a prefix of another's. So one key is a byte prefix of another if and
 *    only if its tuple is a prefix of the other's, and "all keys that begin with these parts" is
 *    one byte range.
 * 2. Each tuple has one encoding: the decoder refuses every other form.
 *
 * Tags leave gaps for future types. No tag is 00 or FF, so FF sorts after every part.
 */

import type { Key, KeyPart } from '../../api/types.ts'
import { copyBytes, copyInto } from '../../base/bytes.ts'
import { HarmonyError, unwrap } from '../../base/errors.ts'
import { pooledBytes } from '../../base/pooled-bytes.ts'
import { decodeText, encodeText } from '../../base/text.ts'
import type { Result } from '../../platform.ts'
import { keyBytesMax } from '../options/limits.ts'
import { isArray, type Name, nameText, unreadable } from '../options/options.ts'
import { typedArrayName } from './intrinsics.ts'
import { magnitudeBytes, magnitudeOf } from './magnitude.ts'

const tagBytes = 0x10
const tagString = 0x20
const tagNumber = 0x30
const tagBigint = 0x40
const tagFalse = 0x50
const tagTrue = 0x51

const bigintShortBytesMax = 126

/**
 * @param name What error messages call the key: `key`, `keys[3]`, `ops[2].key`.
 * @throws HarmonyError INVALID_KEY (naming the part), TOO_LARGE.
 */
export function encodeKey(key: Key, name: Name = 'key'): Uint8Array {
  return copyBytes(scratch, 0, encodeToScratch(key, name))
}

/** As `encodeKey`, for the many keys of one write. The result is one of `pooledBytes`. */
export function encodePooledKey(key: Key, name: Name): Uint8Array {
  const length = encodeToScratch(key, name)
  const encoded = pooledBytes(length)
  copyInto(encoded, 0, scratch, 0, length)
  return encoded
}

/**
 * As `encodeKey`, for lookups that keep nothing of the key: the result is valid until the next key
 * is encoded.
 */
export function encodeKeyBriefly(key: Key, name: Name = 'key'): Uint8Array {
  const length = encodeToScratch(key, name)
  const known = views[length]
  if (known !== undefined) return known
  const view = scratch.subarray(0, length)
  views[length] = view
  return view
}

/** For comparisons in memory: a part as in a key, but text and bytes may have any length. */
export function encodeLongPart(part: KeyPart): Uint8Array {
  if (typeof part === 'bigint') return encodeKey(part > bigintMax ? bigintMax : part < -bigintMax ? -bigintMax : part)
  if (typeof part === 'number' || typeof part === 'boolean' || 3 * part.length + 2 <= keyBytesMax)
    return encodeKey(part)
  const bytes = typeof part === 'string' ? encodeText(part) : part
  const target = new Uint8Array(2 * bytes.length + 2)
  target[0] = typeof part === 'string' ? tagString : tagBytes
  return target.subarray(0, escapeBytes(1, bytes, target))
}

/** The greatest bigint that fits into a key, after its tag and its length. */
const bigintMax = (1n << BigInt(8 * (keyBytesMax - 4))) - 1n

/** Returns the length of the encoded key. */
function encodeToScratch(key: Key, name: Name): number {
  try {
    return encodeParts(key, name)
  } catch (error) {
    if (error instanceof HarmonyError) throw error
    throw unreadable('INVALID_KEY', nameText(name), error)
  }
}

function encodeParts(key: Key, name: Name): number {
  if (!isArray(key)) return fitting(encodePart(0, key as KeyPart, name, -1), name)
  if (key.length === 0) throw invalid(nameText(name), 'is empty: a key has at least one part')
  let at = 0
  for (let i = 0; i < key.length; i++) at = fitting(encodePart(at, key[i] as KeyPart, name, i), name)
  return at
}

function fitting(length: number, name: Name): number {
  if (length > keyBytesMax) throw tooLarge(name)
  return length
}

/**
 * Keys are encoded here. There is room for a key of maximal length and one more part in which every
 * byte is escaped.
 */
const scratch = new Uint8Array(keyBytesMax + 2 * (3 * keyBytesMax) + 16)
const scratchView = new DataView(scratch.buffer)
const float = new DataView(new ArrayBuffer(8))
/** Views of `scratch` by their length, because making one takes longer than encoding a key. */
const views = Array.from({ length: keyBytesMax + 1 }, (): Uint8Array | undefined => undefined)

/**
 * @param index Index of the part, or -1 if it is the whole key.
 * @returns The offset after the part.
 */
function encodePart(from: number, part: KeyPart, name: Name, index: number): number {
  let at = from
  switch (typeof part) {
    case 'string':
      if (part.length > keyBytesMax) throw tooLarge(name, index)
      scratch[at] = tagString
      return escapeText(at + 1, part)
    case 'number':
      if (Number.isNaN(part)) throw invalid(partText(name, index), 'is NaN, which cannot be ordered')
      scratch[at] = tagNumber
      return orderedNumber(at + 1, part)
    case 'bigint':
      scratch[at] = tagBigint
      return encodeBigint(at + 1, part, name, index)
    case 'boolean':
      scratch[at++] = part ? tagTrue : tagFalse
      return at
    default:
      if (typedArrayName(part) !== 'Uint8Array') {
        throw invalid(
          partText(name, index),
          `is ${kindOf(part)}; a part is a Uint8Array, string, number, bigint or boolean`,
        )
      }
      if (part.length > keyBytesMax) throw tooLarge(name, index)
      scratch[at] = tagBytes
      return escapeBytes(at + 1, part)
  }
}

function escapeBytes(from: number, bytes: Uint8Array, target = scratch): number {
  let at = from
  for (let i = 0; i < bytes.length; i++) {
    const byte = bytes[i]!
    if (byte > 1) target[at++] = byte
    else {
      target[at++] = 1
      target[at++] = byte + 1
    }
  }
  target[at++] = 0
  return at
}

function escapeText(from: number, text: string): number {
  let at = from
  for (let i = 0; i < text.length; i++) {
    const code = text.charCodeAt(i)
    if (code < 2 || code > 0x7f) return escapeBytes(from, encodeText(text))
    scratch[at++] = code
  }
  scratch[at++] = 0
  return at
}

function orderedNumber(at: number, value: number): number {
  float.setFloat64(0, value === 0 ? 0 : value) // -0 is 0
  const high = float.getInt32(0)
  const flip = high >> 31
  scratchView.setInt32(at, high ^ (flip | 0x8000_0000))
  scratchView.setInt32(at + 4, float.getInt32(4) ^ flip)
  return at + 8
}

function encodeBigint(from: number, value: bigint, name: Name, index: number): number {
  const negative = value < 0n
  const magnitude = negative ? -value : value
  // A shift measures a huge number without converting it to digits.
  if (magnitude >> BigInt(keyBytesMax * 8) !== 0n) throw tooLarge(name, index)
  const flip = negative ? 0xff : 0
  const bytes = magnitudeBytes(magnitude)
  const { length } = bytes
  let at = from
  if (length <= bigintShortBytesMax) scratch[at++] = (0x80 + length) ^ flip
  else {
    scratch[at++] = 0xff ^ flip
    scratch[at++] = (length >> 8) ^ flip
    scratch[at++] = (length & 0xff) ^ flip
  }
  for (const byte of bytes) scratch[at++] = byte ^ flip
  return at
}

/**
 * The parts of a key of this database, such as the name of a space.
 * @throws HarmonyError CORRUPT
 */
export const partsOf = (key: Uint8Array): KeyPart[] => unwrap(decodeKey(key))

/**
 * Decodes `bytes[from, to)`. Never throws: bytes that `encodeKey` cannot produce are CORRUPT.
 * @param shared Byte arrays in the result may be views.
 */
export function decodeKey(bytes: Uint8Array, from = 0, to = bytes.length, shared = false): Result<KeyPart[]> {
  let parts: KeyPart[] | undefined
  if (to - from > keyBytesMax) return corrupt()
  let at = from
  while (at < to) {
    const tag = bytes[at++]!
    let part: KeyPart
    if (tag === tagBytes || tag === tagString) {
      const end = endOf(bytes, at, to)
      if (end < 0) return corrupt()
      const found = tag === tagBytes ? decodeBytes(bytes, at, end, shared) : decodeString(bytes, at, end)
      if (found === undefined) return corrupt()
      part = found
      at = end + 1
    } else if (tag === tagNumber) {
      const value = decodeNumber(bytes, at, to)
      if (value === undefined) return corrupt()
      at += 8
      part = value
    } else if (tag === tagBigint) {
      const read = decodeBigint(bytes, at, to)
      if (read === undefined) return corrupt()
      at = read.next
      part = read.value
    } else if (tag === tagFalse || tag === tagTrue) part = tag === tagTrue
    else return corrupt()
    // Pushing to an empty array would allocate room for many parts.
    if (parts === undefined) parts = [part]
    else parts.push(part)
  }
  return parts === undefined ? corrupt() : { ok: true, value: parts }
}

/** Where the part that begins at `from` ends. The bytes must be those of a key. */
export function partEnd(bytes: Uint8Array, from: number): number {
  const tag = bytes[from]
  const at = from + 1
  if (tag === tagBytes || tag === tagString) return endOf(bytes, at, bytes.length) + 1
  if (tag === tagNumber) return at + 8
  if (tag === tagBigint) return decodeBigint(bytes, at, bytes.length)?.next ?? bytes.length
  return at
}

function endOf(bytes: Uint8Array, from: number, to: number): number {
  for (let at = from; at < to; at++) if (bytes[at] === 0) return at
  return -1
}

function decodeBytes(bytes: Uint8Array, from: number, end: number, shared: boolean): Uint8Array | undefined {
  for (let at = from; at < end; at++) if (bytes[at] === 1) return unescaped(bytes, from, end)
  return shared ? bytes.subarray(from, end) : copyBytes(bytes, from, end)
}

function decodeString(bytes: Uint8Array, from: number, end: number): string | undefined {
  for (let at = from; at < end; at++) {
    if (bytes[at] !== 1) continue
    const plain = unescaped(bytes, from, end)
    return plain && decodeText(plain)
  }
  return decodeText(bytes, from, end)
}

function unescaped(bytes: Uint8Array, from: number, end: number): Uint8Array | undefined {
  const plain = new Uint8Array(end - from)
  let length = 0
  for (let at = from; at < end; at++) {
    let byte = bytes[at]!
    if (byte === 1) {
      byte = bytes[++at]! - 1 // at `end` this is -1
      if (byte !== 0 && byte !== 1) return undefined
    }
    plain[length++] = byte
  }
  return plain.slice(0, length)
}

function decodeNumber(bytes: Uint8Array, at: number, to: number): number | undefined {
  if (to - at < 8) return undefined
  const negative = bytes[at]! < 0x80
  for (let i = 0; i < 8; i++) float.setUint8(i, bytes[at + i]! ^ (negative ? 0xff : i === 0 ? 0x80 : 0))
  const value = float.getFloat64(0)
  return Number.isNaN(value) || Object.is(value, -0) ? undefined : value
}

function decodeBigint(bytes: Uint8Array, from: number, to: number): { value: bigint; next: number } | undefined {
  if (from >= to) return undefined
  const head = bytes[from]!
  const flip = head < 0x80 ? 0xff : 0
  let at = from + 1
  let length = (head ^ flip) - 0x80
  if (length === 127) {
    if (to - at < 2) return undefined
    length = ((bytes[at]! ^ flip) << 8) | (bytes[at + 1]! ^ flip)
    at += 2
    if (length <= bigintShortBytesMax) return undefined
  }
  if (to - at < length) return undefined
  const magnitude = magnitudeOf(bytes.slice(at, at + length).map(byte => byte ^ flip))
  if (magnitude === undefined || (magnitude === 0n && flip !== 0)) return undefined
  return { value: flip === 0 ? magnitude : -magnitude, next: at + length }
}

function kindOf(part: unknown): string {
  if (part === null || part === undefined) return String(part)
  if (isArray(part)) return 'an array (tuples do not nest)'
  if (part instanceof Date) return 'a date (store its toISOString() or getTime())'
  return typeof part === 'object' ? 'an object' : `a ${typeof part}`
}

const partText = (name: Name, index: number): string => (index < 0 ? nameText(name) : `${nameText(name)}[${index}]`)

function invalid(name: string, what: string): HarmonyError {
  return new HarmonyError('INVALID_KEY', `${name} ${what}`)
}

function tooLarge(name: Name, index = -1): HarmonyError {
  return new HarmonyError(
    'TOO_LARGE',
    `${partText(name, index)} takes more than ${keyBytesMax} bytes, the limit for a key; store long data in the value`,
  )
}

function corrupt(): Result<never> {
  return { ok: false, error: new HarmonyError('CORRUPT', 'these bytes are not a key in this format') }
}
