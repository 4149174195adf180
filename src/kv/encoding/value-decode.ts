/**
 * Decodes values; `value-format.ts` describes the format. Returns a value or an error for any
 * bytes. Counts are checked against the remaining bytes before allocation, depth is limited, and no
 * property name can change a prototype.
 *
 * Only `getMany` and the pages of `toArray` ask for `shared` arrays. Iterations and `get` do not,
 * because a caller who transfers a value's buffer would take its neighbours with it.
 */

import { ByteReader } from '../../base/byte-codec.ts'
import { copyBytes } from '../../base/bytes.ts'
import { HarmonyError } from '../../base/errors.ts'
import { encodeText } from '../../base/text.ts'
import type { Result } from '../../platform.ts'
import { valueBytesMax } from '../options/limits.ts'
import { blobOf, type Gap, gapsIn } from './blobs.ts'
import { magnitudeOf } from './magnitude.ts'
import {
  blobFormatVersion,
  isIndex,
  plainFormatVersion,
  tagArray,
  tagBigNegative,
  tagBigUint,
  tagBlob,
  tagBuffer,
  tagBytes,
  tagDataView,
  tagDate,
  tagFalse,
  tagFile,
  tagFloat,
  tagHole,
  tagMap,
  tagNamedArray,
  tagNegative,
  tagNull,
  tagObject,
  tagSet,
  tagString,
  tagTrue,
  tagTyped,
  tagUint,
  tagUndefined,
  typedArrayKinds,
  valueBlobsMax,
  valueDepthMax,
  valueFormatVersion,
} from './value-format.ts'

interface TypedArrayConstructor {
  readonly BYTES_PER_ELEMENT: number
  new (buffer: ArrayBuffer): ArrayBufferView
}

/** Undefined if the platform lacks the type (Float16Array). */
const typedArrayOf = (kind: number): TypedArrayConstructor | undefined =>
  (globalThis as unknown as Record<string, TypedArrayConstructor | undefined>)[typedArrayKinds[kind] ?? '']

/** Larger arrays are copied even if sharing is allowed. */
export const sharedBytesMax = 4096
/** The longest encoding of a value's length: enough for `valueBytesMax`. */
const lengthBytesMax = 4

/**
 * Decodes `bytes[from, to)`. Never throws: malformed bytes are CORRUPT, and values of a newer
 * version or an unsupported type are VERSION_MISMATCH.
 * @param shared Uint8Arrays of up to 4 KiB become views of `bytes`. A buffer for each would cost
 *   more than decoding the rest of a small value.
 */
export function decodeValue(bytes: Uint8Array, from = 0, to = bytes.length, shared = false): Result<unknown> {
  const start = startOfBytes(bytes, from, to)
  if (start > 0) {
    const isView = shared && to - start <= sharedBytesMax
    return { ok: true, value: isView ? bytes.subarray(start, to) : copyBytes(bytes, start, to) }
  }
  const reader = new ByteReader(bytes, from, to)
  const version = reader.u8()
  if (version > valueFormatVersion) {
    const message = `this value was stored in format ${version}; this version of HarmonyDB reads up to ${valueFormatVersion}: upgrade it`
    return { ok: false, error: new HarmonyError('VERSION_MISMATCH', message) }
  }
  if (version >= plainFormatVersion && to - from <= valueBytesMax) {
    const blobs = version === blobFormatVersion ? { count: 0, taken: new Map(), gaps: gapsIn(bytes) } : undefined
    const state: Decoding = { reader, shared, named: version > plainFormatVersion, blobs, missingKind: undefined }
    const value = decodeItem(state, reader.u8(), 0)
    if (state.missingKind !== undefined) {
      const error = new HarmonyError(
        'VERSION_MISMATCH',
        `the value contains a ${state.missingKind}, which this runtime does not support; read it in a newer browser or Node.js`,
      )
      return { ok: false, error }
    }
    if (reader.done()) return { ok: true, value }
  }
  return { ok: false, error: new HarmonyError('CORRUPT', 'these bytes are not a value in this format') }
}

export interface FieldNames {
  readonly names: readonly string[]
  readonly encoded: readonly Uint8Array[]
}

export const fieldNames = (names: readonly string[]): FieldNames => ({ names, encoded: names.map(encodeText) })

/**
 * Decodes only these properties of an object, so it may miss damage in the others. Never throws.
 * Short byte arrays are views of `bytes`.
 * @returns Undefined unless the value is an object in the plain format.
 */
export function decodeFields(bytes: Uint8Array, from: number, to: number, { names, encoded }: FieldNames) {
  const reader = new ByteReader(bytes, from, to)
  if (reader.u8() !== plainFormatVersion || reader.u8() !== tagObject) return undefined
  const state: Decoding = { reader, shared: true, named: false, blobs: undefined, missingKind: undefined }
  const object: Record<string, unknown> = {}
  for (let left = reader.count(2), missing = names.length; left > 0 && missing > 0 && !reader.failed; left--) {
    const at = reader.textAmong(encoded)
    const tag = reader.u8()
    if (at >= 0) {
      setOwn(object, names[at]!, decodeItem(state, tag, 1))
      missing--
    } else if (tag === tagString || tag === tagBytes) reader.skip(reader.varint())
    else if (tag === tagUint) reader.varint()
    else decodeItem(state, tag, 1)
  }
  return reader.failed ? undefined : object
}

/**
 * The fast path for a value that is a single Uint8Array: returns the offset of its content. Returns
 * 0 for other values, and for malformed ones.
 */
export function startOfBytes(bytes: Uint8Array, from: number, to: number): number {
  if (to - from < 3 || bytes[from] !== plainFormatVersion || bytes[from + 1] !== tagBytes) return 0
  const low = bytes[from + 2]!
  if (low < 0x80) return low === to - from - 3 ? from + 3 : 0
  if (to - from > valueBytesMax) return 0
  let length = low & 0x7f
  for (let i = 1; i < lengthBytesMax && from + 2 + i < to; i++) {
    const byte = bytes[from + 2 + i]!
    length |= (byte & 0x7f) << (7 * i)
    if (byte < 0x80) return byte > 0 && length === to - from - 3 - i ? from + 3 + i : 0
  }
  return 0
}

interface Decoding {
  readonly reader: ByteReader
  readonly shared: boolean
  /** Whether the format has arrays with named properties. */
  readonly named: boolean
  /** Undefined if the format has none. */
  readonly blobs:
    | { count: number; readonly taken: Map<string, number>; readonly gaps: readonly Gap[] | undefined }
    | undefined
  missingKind: string | undefined
}

/** The result is meaningless if the reader has failed. */
function decodeItem(state: Decoding, tag: number, depth: number): unknown {
  const { reader } = state
  switch (tag) {
    case tagNull:
      return null
    case tagUndefined:
      return undefined
    case tagFalse:
      return false
    case tagTrue:
      return true
    case tagUint:
      return reader.varint()
    case tagNegative:
      return -1 - reader.varint()
    case tagFloat:
      return reader.f64()
    case tagBigUint:
    case tagBigNegative: {
      const magnitude = magnitudeOf(reader.bytes())
      if (magnitude === undefined) break
      return tag === tagBigUint ? magnitude : -1n - magnitude
    }
    case tagString:
      return reader.text()
    case tagDate:
      return new Date(reader.f64())
    case tagBytes:
      return state.shared ? decodeShared(reader) : reader.bytesCopied()
    case tagBuffer:
      return reader.bytesCopied().buffer
    case tagDataView:
      return new DataView(reader.bytesCopied().buffer)
    case tagTyped:
      return decodeTyped(state)
    case tagBlob:
    case tagFile:
      return decodeBlob(state, tag)
    case tagObject:
      if (depth < valueDepthMax) return decodeObject(state, depth + 1)
      break
    default:
      if (depth < valueDepthMax) return decodeContainer(state, tag, depth + 1)
  }
  reader.fail()
  return undefined
}

function decodeShared(reader: ByteReader): Uint8Array {
  const bytes = reader.bytes()
  return bytes.length <= sharedBytesMax ? bytes : bytes.slice()
}

function decodeObject(state: Decoding, depth: number): unknown {
  const { reader } = state
  const object: Record<string, unknown> = {}
  const count = reader.count(2)
  for (let i = 0; i < count && !reader.failed; i++) setOwn(object, reader.name(), decodeItem(state, reader.u8(), depth))
  if (Object.keys(object).length !== count) reader.fail() // a duplicate name
  return object
}

function decodeContainer(state: Decoding, tag: number, depth: number): unknown {
  const { reader } = state
  const item = () => decodeItem(state, reader.u8(), depth)
  switch (tag) {
    case tagArray: {
      const array: unknown[] = []
      const count = reader.count(1)
      for (let i = 0; i < count && !reader.failed; i++) {
        const next = reader.u8()
        if (next === tagHole) array.length++
        else array.push(decodeItem(state, next, depth))
      }
      return array
    }
    case tagNamedArray: {
      if (!state.named) break
      const named: [string, unknown][] = []
      const count = reader.count(2)
      for (let i = 0; i < count && !reader.failed; i++) named.push([reader.name(), item()])
      if (reader.u8() !== tagArray) break
      const array = decodeContainer(state, tagArray, depth) as unknown[]
      if (reader.failed || named.length === 0) break
      for (const [name, value] of named) {
        if (Object.hasOwn(array, name) || isIndex(name)) reader.fail()
        else setOwn(array as never, name, value)
      }
      return array
    }
    case tagMap: {
      const map = new Map<unknown, unknown>()
      const count = reader.count(2)
      for (let i = 0; i < count && !reader.failed; i++) map.set(item(), item())
      if (map.size !== count) reader.fail()
      return map
    }
    case tagSet: {
      const set = new Set<unknown>()
      const count = reader.count(1)
      for (let i = 0; i < count && !reader.failed; i++) set.add(item())
      if (set.size !== count) reader.fail()
      return set
    }
  }
  reader.fail()
  return undefined
}

/** `__proto__` must be defined: an assignment would call a setter and change the prototype. */
function setOwn(object: Record<string, unknown>, name: string, value: unknown): void {
  if (name !== '__proto__') object[name] = value
  else Object.defineProperty(object, name, { value, writable: true, enumerable: true, configurable: true })
}

function decodeBlob(state: Decoding, tag: number): unknown {
  const { reader, blobs } = state
  const file = tag === tagFile ? { name: reader.text(), lastModified: reader.f64() } : undefined
  const type = reader.text()
  const bytes = reader.bytes()
  if (blobs === undefined || reader.failed || ++blobs.count > valueBlobsMax) return reader.fail()
  const unread = blobs.gaps?.find(({ at, size }) => at + size === reader.offset)?.blob
  const blob = unread ?? blobOf({ type, file }, bytes, blobs.taken)
  if (blob === undefined) state.missingKind = file === undefined ? 'Blob' : 'File'
  return blob
}

function decodeTyped(state: Decoding): unknown {
  const { reader } = state
  const kind = reader.u8()
  const bytes = reader.bytes()
  const TypedArray = typedArrayOf(kind)
  if (TypedArray !== undefined && bytes.length % TypedArray.BYTES_PER_ELEMENT === 0) {
    return new TypedArray(bytes.slice().buffer)
  }
  if (TypedArray === undefined && !reader.failed) state.missingKind = typedArrayKinds[kind]
  reader.fail()
  return undefined
}
