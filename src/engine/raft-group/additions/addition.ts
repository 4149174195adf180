/**
 * Atomic counters. An *addition* adds a delta to the number under a key, within optional bounds.
 * The client does not read the number, so concurrent additions do not conflict. This file has their
 * arithmetic and their encoding. An addition only travels to the leader, which turns it into a put
 * (`plain.ts`), so the log never has one.
 *
 * ADD1  An absent key is 0. A sum is a bigint if the number or the delta is one. Otherwise it must
 *       be a safe integer.
 * ADD2  A decrease must not end below `min`, and an increase must not end above `max`. So a change
 *       towards the allowed range passes, also if it ends outside of it.
 * ADD3  The additions of a write happen in their order, and before its operations.
 *
 *   additions = varint count { bytes key | u8 flags (1 min, 2 max, 4 total) | integer delta
 *                              | [integer min] | [integer max] | [text total] }
 *   integer   = an item of a value (`kv/encoding/value-format.ts`), with a tag from 05 to 09
 */
import { ByteReader, ByteWriter } from '../../../base/byte-codec.ts'
import { hexDecode, hexEncode } from '../../../base/hex.ts'
import { KeyMap } from '../../../base/key-map.ts'

export type Integer = number | bigint

export interface Addition {
  readonly key: Uint8Array
  readonly delta: Integer
  readonly min?: Integer | undefined
  readonly max?: Integer | undefined
  /**
   * For a total of a collection: the words that name it in errors. The bounds of a total apply to
   * the net change of a write, and its key is deleted when the sum is 0.
   */
  readonly total?: string | undefined
}

/**
 * A reason's position in this list is its number in a marker (`plain.ts`), so the order is fixed.
 */
export const refusalReasons = ['min', 'max', 'noInteger', 'unsafe'] as const

export interface RefusedAddition {
  readonly addition: Addition
  readonly reason: (typeof refusalReasons)[number]
}

/** The additions of a write to one key, in order. */
export type KeyAdditions = readonly [Addition, ...Addition[]]

export const noAdditions: readonly Addition[] = []

/** Limit for a delta or a bound that is a bigint. */
export const bigintBitsMax = 8192

export const isRefused = (sum: Integer | RefusedAddition): sum is RefusedAddition => typeof sum === 'object'

const plus = (a: Integer, b: Integer): Integer =>
  typeof a === 'number' && typeof b === 'number' ? a + b : BigInt(a) + BigInt(b)

const isExact = (sum: Integer): boolean => typeof sum === 'bigint' || Number.isSafeInteger(sum)

/**
 * The number after these additions, or the first one that is refused.
 * @param number Undefined: the key holds something other than an integer.
 */
export function sumOf(number: Integer | undefined, additions: KeyAdditions): Integer | RefusedAddition {
  if (number === undefined) return { addition: additions[0], reason: 'noInteger' }
  let sum = number
  for (const addition of additions) {
    const { delta, min, max } = addition
    sum = plus(sum, delta)
    if (min !== undefined && delta < 0 && sum < min) return { addition, reason: 'min' }
    if (max !== undefined && delta > 0 && sum > max) return { addition, reason: 'max' }
    if (!isExact(sum)) return { addition, reason: 'unsafe' }
  }
  return sum
}

/** Appends an addition to those of its key, or nets it with the last one if both are of a total. */
export function append(byKey: KeyMap<[Addition, ...Addition[]]>, addition: Addition): void {
  const earlier = byKey.get(addition.key)
  if (earlier === undefined) return byKey.set(addition.key, [addition])
  const last = earlier.at(-1)!
  const delta = plus(last.delta, addition.delta)
  if (last.total === undefined || addition.total === undefined || !isExact(delta)) earlier.push(addition)
  else earlier[earlier.length - 1] = { ...addition, delta }
}

/** Groups additions by key. The keys are in the order of their first additions. */
export function byKey(additions: readonly Addition[]): readonly KeyAdditions[] {
  if (additions.length === 1) return [additions as KeyAdditions]
  const keys = new KeyMap<[Addition, ...Addition[]]>()
  for (const addition of additions) append(keys, addition)
  return keys.values
}

type Op =
  | { readonly type: 'put'; readonly key: Uint8Array; readonly value: Uint8Array }
  | { readonly type: 'delete'; readonly key: Uint8Array }

/** The operation that stores the sum of additions. */
export const opOfSum = ({ key, total }: Addition, sum: Integer): Op =>
  total !== undefined && Number(sum) === 0 ? { type: 'delete', key } : { type: 'put', key, value: encodeInteger(sum) }

/** The number that an operation leaves under its key. */
export const numberAfter = (op: Op): Integer | undefined => (op.type === 'put' ? decodeInteger(op.value) : 0)

interface Changes {
  readonly ops: readonly Op[]
  readonly additions?: readonly Addition[] | undefined
}

/**
 * For callers that need only the keys and sizes of a write: each addition as a put of its delta.
 */
export const roughOps = ({ ops, additions }: Changes): readonly Op[] =>
  additions === undefined
    ? ops
    : [...additions.map(({ key, delta }): Op => ({ type: 'put', key, value: encodeInteger(delta) })), ...ops]

export const hasChanges = ({ ops, additions }: Changes): boolean => ops.length + (additions?.length ?? 0) > 0

const valueFormat = 1
const tags = { natural: 5, negative: 6, float: 7, bigNatural: 8, bigNegative: 9 } as const
const values = /* @__PURE__ */ new ByteWriter(1024)

/** The same bytes as `encodeValue`, which is in a higher layer. */
export function encodeInteger(value: Integer): Uint8Array {
  values.reset()
  return writeInteger(values.u8(valueFormat), value).finishPiece()
}

/** Undefined for any value but a safe integer or a bigint. */
export function decodeInteger(bytes: Uint8Array, from = 0, to = bytes.length): Integer | undefined {
  const reader = new ByteReader(bytes, from, to)
  if (reader.u8() !== valueFormat) return undefined
  const value = readInteger(reader)
  return reader.done() ? value : undefined
}

function writeInteger(writer: ByteWriter, value: Integer): ByteWriter {
  if (typeof value === 'number')
    return value < 0 ? writer.u8(tags.negative).varint(-1 - value) : writer.u8(tags.natural).varint(value)
  const magnitude = value < 0n ? -1n - value : value
  const digits = magnitude === 0n ? '' : magnitude.toString(16)
  writer.u8(value < 0n ? tags.bigNegative : tags.bigNatural)
  return writer.bytes(hexDecode(digits.length % 2 === 0 ? digits : `0${digits}`)!)
}

function readInteger(reader: ByteReader, bytesMax?: number): Integer {
  const tag = reader.u8()
  if (tag === tags.bigNatural || tag === tags.bigNegative) {
    const magnitude = BigInt(`0x0${hexEncode(reader.bytes(bytesMax))}`)
    return tag === tags.bigNatural ? magnitude : -1n - magnitude
  }
  let value = Number.NaN
  if (tag === tags.natural) value = reader.varint()
  else if (tag === tags.negative) value = -1 - reader.varint()
  // -0 is stored as a float.
  else if (tag === tags.float) value = reader.f64() + 0
  if (!Number.isSafeInteger(value)) reader.fail()
  return reader.failed ? 0 : value
}

const hasMin = 1
const hasMax = 2
const hasTotal = 4

export function writeAdditions(writer: ByteWriter, additions: readonly Addition[]): void {
  writer.varint(additions.length)
  for (const { key, delta, min, max, total } of additions) {
    writer.bytes(key)
    writer.u8(
      (min === undefined ? 0 : hasMin) | (max === undefined ? 0 : hasMax) | (total === undefined ? 0 : hasTotal),
    )
    writeInteger(writer, delta)
    if (min !== undefined) writeInteger(writer, min)
    if (max !== undefined) writeInteger(writer, max)
    if (total !== undefined) writer.text(total)
  }
}

/**
 * Undefined if there are none. Keys are views.
 * @param bytesMax Limit for each bigint.
 */
export function readAdditions(
  reader: ByteReader,
  readKey = (from: ByteReader): Uint8Array => from.bytes(),
  bytesMax?: number,
): readonly Addition[] | undefined {
  let additions: Addition[] | undefined
  for (let left = reader.varint(); left > 0 && !reader.failed; left--) {
    const key = readKey(reader)
    const flags = reader.u8()
    if (flags > (hasMin | hasMax | hasTotal)) reader.fail()
    const addition = {
      key,
      delta: readInteger(reader, bytesMax),
      min: (flags & hasMin) === 0 ? undefined : readInteger(reader, bytesMax),
      max: (flags & hasMax) === 0 ? undefined : readInteger(reader, bytesMax),
      total: (flags & hasTotal) === 0 ? undefined : reader.text(),
    }
    if (additions === undefined) additions = [addition]
    else additions.push(addition)
  }
  return additions
}
