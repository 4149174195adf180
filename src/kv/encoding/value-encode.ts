/**
 * Encodes values; `value-format.ts` describes the format. Writes to one buffer in one pass, with
 * limits for depth and size. Errors name the path to what cannot be stored.
 */

import { AssertionError, assert } from '../../base/assert.ts'
import { ByteWriter } from '../../base/byte-codec.ts'
import { HarmonyError } from '../../base/errors.ts'
import { lendCopy } from '../../base/spare-memory.ts'
import { valueBytesMax } from '../options/limits.ts'
import { isArray, type Name, nameText, unreadable } from '../options/options.ts'
import { type BlobLike, contentOfBlob, type Gap, headOfBlob, isBlob, leaveGaps } from './blobs.ts'
import { isDirectInstance, isPlainObject, typedArrayLength, typedArrayName } from './intrinsics.ts'
import { magnitudeBytes } from './magnitude.ts'
import { isOperator, misplaced } from './operator.ts'
import {
  blobFormatVersion,
  isIndex,
  namedFormatVersion,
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
} from './value-format.ts'

/** Elements are stored in memory order. Every platform with WebRTC or V8's JIT is little-endian. */
const littleEndian = new Uint8Array(Uint16Array.of(1).buffer)[0] === 1

/**
 * The containers around the current item, and the position in each. `kinds` and `steps` form the
 * path in error messages.
 */
interface ValuePath {
  root: Name
  readonly within: object[]
  readonly kinds: ('name' | 'index' | 'keys' | 'values')[]
  readonly steps: (string | number)[]
  /** The first format has no such arrays, so the value gets a newer format version. */
  hasNamedArray: boolean
  /** How many Blobs the value has. With any, it gets `blobFormatVersion`. */
  blobs: number
  /** Undefined until there is one. */
  gaps: Gap[] | undefined
  mayHaveGaps: boolean
}

/** Longer values can be encoded into memory that is used again. */
export const lentBytesMin = 2048

/**
 * @param name What error messages call the value.
 * @param lends The caller gives back long results, with `giveBackCopy`.
 * @returns Possibly a view of a larger array: copy it before posting it to another realm.
 * @throws HarmonyError INVALID_VALUE (naming the path, such as `value.items[3].fn`), TOO_LARGE.
 */
export const encodeValue = (value: unknown, name: Name = 'value', lends = false): Uint8Array =>
  encode(value, name, lends, false)

/**
 * Like `encodeValue`, but also takes Blobs that have not been read. The result then has gaps: see
 * `blobs.ts`.
 */
export const encodeWithGaps = (value: unknown, name: Name = 'value', lends = false): Uint8Array =>
  encode(value, name, lends, true)

function encode(value: unknown, name: Name, lends: boolean, mayHaveGaps: boolean): Uint8Array {
  // A getter in the value may store another value before this one is finished.
  const encoding = idle ?? new Encoding()
  const { writer, path } = encoding
  idle = undefined
  path.root = name
  path.mayHaveGaps = mayHaveGaps
  try {
    if (value === undefined) throw invalid(path, 'is undefined', '; use delete, or store null')
    encodeItem(writer.u8(plainFormatVersion), value, path)
    if (path.blobs > 0) return finishWithBlobs(writer, path)
    const bytes = lends && writer.length > lentBytesMin ? lendCopy(writer.peek()) : writer.finishPiece()
    if (path.hasNamedArray) bytes[0] = namedFormatVersion
    return bytes
  } catch (error) {
    if (error instanceof HarmonyError || error instanceof AssertionError) throw error
    throw unreadable('INVALID_VALUE', pathOf(path), error)
  } finally {
    path.hasNamedArray = false
    path.blobs = 0
    path.gaps = undefined
    writer.reset()
    if (path.within.length > 0) path.within.length = path.kinds.length = path.steps.length = 0
    idle = encoding
  }
}

/** Never uses pooled memory: a Blob's content may be filled in after the write has failed. */
function finishWithBlobs(writer: ByteWriter, { gaps }: ValuePath): Uint8Array {
  const bytes = writer.finish()
  bytes[0] = blobFormatVersion
  if (gaps !== undefined) leaveGaps(bytes, gaps)
  return bytes
}

class Encoding {
  /** Results are views of its buffer, and stay in use until they are packed or logged. */
  readonly writer = new ByteWriter(256)
  readonly path: ValuePath = {
    root: '',
    within: [],
    kinds: [],
    steps: [],
    hasNamedArray: false,
    blobs: 0,
    gaps: undefined,
    mayHaveGaps: false,
  }
}

/** Reused, because creating one costs more than encoding a small value. */
let idle: Encoding | undefined

function encodeItem(writer: ByteWriter, value: unknown, path: ValuePath): void {
  switch (typeof value) {
    case 'undefined':
      writer.u8(tagUndefined)
      break
    case 'boolean':
      writer.u8(value ? tagTrue : tagFalse)
      break
    case 'number':
      if (!Number.isSafeInteger(value) || Object.is(value, -0)) writer.u8(tagFloat).f64(value)
      else if (value >= 0) writer.u8(tagUint).varint(value)
      else writer.u8(tagNegative).varint(-1 - value)
      break
    case 'bigint': {
      const magnitude = value < 0n ? -1n - value : value
      if (magnitude >> BigInt(valueBytesMax * 8) !== 0n) throw tooLarge(path)
      writer.u8(value < 0n ? tagBigNegative : tagBigUint).bytes(magnitudeBytes(magnitude))
      break
    }
    case 'string':
      need(writer, value.length, path)
      writer.u8(tagString).text(value)
      break
    case 'object':
      if (value === null) writer.u8(tagNull)
      else if (ArrayBuffer.isView(value)) encodeView(writer, value, path)
      else encodeContainer(writer, value, path)
      break
    default:
      throw invalid(path, `is a ${typeof value}`, '; leave it out')
  }
  need(writer, 0, path)
}

function encodeContainer(writer: ByteWriter, value: object, path: ValuePath): void {
  const depth = path.within.length
  if (path.within.includes(value)) throw invalid(path, 'contains itself', '; store an id in place of the reference')
  if (depth >= valueDepthMax) throw invalid(path, `is nested more than ${valueDepthMax} deep`, '; flatten it')
  path.within.push(value)
  if (isArray(value) && isDirectInstance(value)) encodeArray(writer, value, path)
  else if (isPlainObject(value)) encodePlain(writer, value as Record<string, unknown>, path)
  else encodeBuiltIn(writer, value, path)
  // `pop`, because setting `length` is slow in V8, and frees the arrays' memory.
  path.within.pop()
  if (path.steps.length === depth) return
  path.kinds.pop()
  path.steps.pop()
}

function encodeStep(
  writer: ByteWriter,
  value: unknown,
  path: ValuePath,
  kind: ValuePath['kinds'][number],
  step: string | number,
) {
  const last = path.within.length - 1
  path.kinds[last] = kind
  path.steps[last] = step
  encodeItem(writer, value, path)
}

function encodePlain(writer: ByteWriter, value: Readonly<Record<string, unknown>>, path: ValuePath): void {
  const names = Object.keys(value)
  need(writer, names.length * 2, path)
  writer.u8(tagObject).varint(names.length)
  for (const name of names) {
    need(writer, name.length, path)
    encodeStep(writer.text(name), value[name], path, 'name', name)
  }
}

function encodeArray(writer: ByteWriter, value: readonly unknown[], path: ValuePath): void {
  const { length } = value // read once: a getter in the array may change it
  need(writer, length, path)
  const names = namesOf(value, length)
  if (names.length > 0) {
    path.hasNamedArray = true
    writer.u8(tagNamedArray).varint(names.length)
    for (const name of names) {
      need(writer, name.length, path)
      encodeStep(writer.text(name), (value as unknown as Record<string, unknown>)[name], path, 'name', name)
    }
  }
  writer.u8(tagArray).varint(length)
  for (let i = 0; i < length; i++) {
    const item = value[i]
    if (item === undefined && !Object.hasOwn(value, i)) writer.u8(tagHole)
    else encodeStep(writer, item, path, 'index', i)
  }
}

const noNames: readonly string[] = []

/**
 * Named properties of an array, such as those of a match of a regular expression. They come last.
 */
function namesOf(value: readonly unknown[], length: number): readonly string[] {
  const names = Object.keys(value)
  if (names.length === 0 || (length > 0 && names[names.length - 1] === String(length - 1))) return noNames
  return names.filter(name => !isIndex(name))
}

function encodeBuiltIn(writer: ByteWriter, value: object, path: ValuePath): void {
  const content = isDirectInstance(value) ? contentOf(value) : undefined
  if (content === undefined && isBlob(value)) return encodeBlob(writer, value, path)
  if (isOperator(value)) throw new HarmonyError('VALIDATION', `${pathOf(path)}: ${misplaced(value)}`)
  if (content === undefined) {
    const base = [Map, Set, Date].find(builtIn => value instanceof builtIn)
    const advice = base
      ? `it is no plain ${base.name}, so copy it with new ${base.name}()`
      : 'convert it to a plain object or a string'
    throw invalid(path, `is ${kindOf(value)}`, `; ${advice}`)
  }
  switch (content.kind) {
    case 'Date':
      writer.u8(tagDate).f64(content.ms)
      return
    case 'ArrayBuffer':
      need(writer, content.bytes.length, path)
      writer.u8(tagBuffer).bytes(content.bytes)
      return
    case 'Map':
      need(writer, content.entries.length * 2, path)
      writer.u8(tagMap).varint(content.entries.length)
      content.entries.forEach(([key, item], i) => {
        encodeStep(writer, key, path, 'keys', i)
        encodeStep(writer, item, path, 'values', i)
      })
      return
    case 'Set':
      need(writer, content.items.length, path)
      writer.u8(tagSet).varint(content.items.length)
      for (const [i, item] of content.items.entries()) encodeStep(writer, item, path, 'values', i)
  }
}

function encodeBlob(writer: ByteWriter, blob: BlobLike, path: ValuePath): void {
  const content = contentOfBlob(blob)
  const size = content?.length ?? blob.size
  const { type, file } = headOfBlob(blob)
  need(writer, size + type.length + (file?.name.length ?? 0), path)
  if (++path.blobs > valueBlobsMax)
    throw new HarmonyError('TOO_LARGE', `${nameText(path.root)} has more than ${valueBlobsMax} Blobs; split it`)
  if (content === undefined && !path.mayHaveGaps) throw invalid(path, 'is a Blob that has not been read')
  if (file === undefined) writer.u8(tagBlob)
  else writer.u8(tagFile).text(file.name).f64(file.lastModified)
  writer.text(type).bytes(content ?? new Uint8Array(size))
  if (content !== undefined) return
  path.gaps ??= []
  path.gaps.push({ at: writer.length - size, size, blob })
}

type Content =
  | { readonly kind: 'Date'; readonly ms: number }
  | { readonly kind: 'ArrayBuffer'; readonly bytes: Uint8Array }
  | { readonly kind: 'Map'; readonly entries: readonly (readonly [unknown, unknown])[] }
  | { readonly kind: 'Set'; readonly items: readonly unknown[] }

/**
 * The methods of the built-in classes throw for an object that only claims to be of their kind.
 * Maps and sets are read with their own methods, which also work for those of Vue and MobX.
 */
function contentOf(value: object): Content | undefined {
  try {
    switch (Object.prototype.toString.call(value)) {
      case '[object Date]':
        return { kind: 'Date', ms: Date.prototype.getTime.call(value) }
      case '[object ArrayBuffer]':
        return { kind: 'ArrayBuffer', bytes: new Uint8Array(value as ArrayBuffer) }
      case '[object Map]':
        return { kind: 'Map', entries: [...(value as Map<unknown, unknown>).entries()] }
      case '[object Set]':
        return { kind: 'Set', items: [...(value as Set<unknown>).values()] }
      default:
        return undefined
    }
  } catch {
    return undefined
  }
}

function encodeView(writer: ByteWriter, value: ArrayBufferView, path: ValuePath): void {
  assert(littleEndian, 'typed arrays are stored on little-endian hosts only')
  const name = typedArrayName(value)
  const kind = typedArrayKinds.indexOf(name ?? '')
  if (name === 'Uint8Array') {
    writer.u8(tagBytes)
    const length = typedArrayLength(value)
    // The length is also 0 if the buffer was transferred, which is checked below.
    if (length > 0) return writeElements(writer, value as Uint8Array, length, path)
  } else if (name === undefined) writer.u8(tagDataView)
  else if (kind >= 0) writer.u8(tagTyped).u8(kind)
  else throw invalid(path, `is a ${name}, a typed array that this version does not support`)
  let bytes: Uint8Array
  try {
    bytes = new Uint8Array(value.buffer, value.byteOffset, value.byteLength)
  } catch {
    throw invalid(path, 'has lost its buffer to a transfer')
  }
  need(writer, bytes.length, path)
  writer.bytes(bytes)
}

function writeElements(writer: ByteWriter, value: Uint8Array, length: number, path: ValuePath): void {
  need(writer, length, path)
  writer.varint(length).elements(value, length)
}

function need(writer: ByteWriter, more: number, path: ValuePath): void {
  if (writer.length + more > valueBytesMax) throw tooLarge(path)
}

function invalid(path: ValuePath, what: string, advice = ''): HarmonyError {
  return new HarmonyError('INVALID_VALUE', `${pathOf(path)} ${what} and cannot be stored${advice}`)
}

function tooLarge(path: ValuePath): HarmonyError {
  const limit = `${valueBytesMax / 1024 / 1024} MiB, the limit for one value; split it over several keys`
  return new HarmonyError('TOO_LARGE', `${nameText(path.root)} takes more than ${limit}`)
}

const pathLengthMax = 300

function pathOf({ root, kinds, steps }: ValuePath): string {
  let path = nameText(root)
  for (const [i, step] of steps.entries()) {
    const kind = kinds[i]
    if (kind === 'index') path += `[${step}]`
    else if (kind !== 'name') path += `.${kind}()[${step}]`
    else path += /^[\p{ID_Start}$_][\p{ID_Continue}$]*$/u.test(String(step)) ? `.${step}` : `[${JSON.stringify(step)}]`
  }
  if (path.length <= pathLengthMax) return path
  return `${path.slice(0, pathLengthMax / 2)}…${path.slice(-pathLengthMax / 2)}`
}

function kindOf(value: object): string {
  const kind = Object.prototype.toString.call(value).slice(8, -1)
  if (kind !== 'Object' && kind !== 'Array') return `of the kind ${kind}`
  const maker: unknown = value.constructor
  return `an instance of ${typeof maker === 'function' && maker.name !== '' ? maker.name : 'a class'}`
}
