/**
 * Converts keys and values to text and back without loss: JSON, and for everything that JSON lacks
 * an object whose only name begins with `$`.
 *
 *   {"$bigint":"123"}   {"$number":"NaN" | "Infinity" | "-Infinity" | "-0"}   {"$undefined":true}
 *   {"$hole":true}      (in arrays)
 *   {"$date":"2026-11-23T00:00:00.000Z"}   {"$date":null} is invalid; milliseconds are read too
 *   {"$bytes":"base64"} Uint8Array   {"$buffer":"base64"} ArrayBuffer   {"$dataview":"base64"}
 *   {"$typed":["Float32Array","base64"]}   {"$map":[[key,value],…]}   {"$set":[…]}
 *   {"$array":[[item,…],[[name,value],…]]} an array with named properties
 *   {"$blob":{"type":"image/png","bytes":"base64"}}   "$file" also has "name" and "lastModified"
 *   {"$object":[["$set",[1]]]}             an object that looks like one of these
 *
 * A key on the command line is a JSON array of strings, numbers, booleans, `$bigint` and `$bytes`.
 * Text that does not begin with `[` is a string. A value is JSON, or a plain string if it cannot be
 * mistaken for JSON.
 *
 * Decoding never throws: any text gives a value, INVALID_KEY or INVALID_VALUE. Depth is limited,
 * nothing is evaluated, and `__proto__` is an ordinary name.
 */

import type { Key, KeyPart } from '../../../api/types.ts'
import { base64Decode, base64Encode } from '../../../base/base64.ts'
import type { Result } from '../../../platform.ts'
import { type BlobHead, contentOfBlob, headOfBlob, isBlob, newBlob } from '../../encoding/blobs.ts'
import { isIndex } from '../../encoding/value-format.ts'
import { parseJson } from './exact-json.ts'
import { type Invalid, invalidKey, invalidValue } from './invalid.ts'

const depthMax = 500
const shownCharsMax = 60

/** The zone of a time under `$date` that has no offset. Undefined: such a time is refused. */
type Zone = 'utc' | 'local' | undefined

/** Parses a key as typed: `["user",1]`, or a plain string. */
export function parseKey(text: string): Result<Key> {
  if (!text.startsWith('[')) return { ok: true, value: [text] }
  const parsed = parseJson(text)
  if (!parsed.ok) return invalidKey(`${shown(text)} looks like a JSON array but is invalid: ${parsed.error.message}`)
  return keyFromJson(parsed.value)
}

/** Decodes a key within JSON (a line of an import): a string, or an array of parts. */
export function keyFromJson(json: unknown): Result<Key> {
  if (typeof json === 'string') return { ok: true, value: [json] }
  if (!Array.isArray(json)) return invalidKey('a key must be a string or an array of parts')
  if (json.length === 0) return invalidKey('a key needs at least one part')
  const parts: KeyPart[] = []
  for (const [i, item] of json.entries()) {
    const decoded = decode(item, 0, undefined)
    if (!decoded.ok) return invalidKey(`part ${i}: ${decoded.error.message}`)
    const part = decoded.value
    if (Number.isNaN(part)) return invalidKey(`part ${i} is NaN, which cannot be ordered`)
    if (part instanceof Uint8Array || ['string', 'number', 'bigint', 'boolean'].includes(typeof part))
      parts.push(part as KeyPart)
    else return invalidKey(`part ${i} is not a string, number, boolean, {"$bigint":…} or {"$bytes":…}`)
  }
  return { ok: true, value: parts }
}

/**
 * Parses a value as typed: JSON, or else a plain string. Text that begins like JSON (`{`, `[`, `"`)
 * must be JSON.
 */
export function parseValue(text: string, zone?: Zone): Result<unknown> {
  const parsed = parseJson(text)
  if (parsed.ok) return decode(parsed.value, 0, zone)
  if (/^\s*[{["]/.test(text)) {
    return invalidValue(
      `${shown(text)} looks like JSON but is invalid: ${parsed.error.message}; --string stores it as plain text`,
    )
  }
  return { ok: true, value: text }
}

/** Decodes a value within JSON. */
export const valueFromJson = (json: unknown, zone?: Zone): Result<unknown> => decode(json, 0, zone)

export const keyToText = (key: readonly KeyPart[]): string => JSON.stringify(key.map(jsonOf))

export const valueToText = (value: unknown): string => JSON.stringify(jsonOf(value))

/** Returns the tagged form, ready for `JSON.stringify`. */
export function jsonOf(value: unknown): unknown {
  switch (typeof value) {
    case 'string':
    case 'boolean':
      return value
    case 'number':
      if (Object.is(value, -0)) return { $number: '-0' }
      return isPlain(value) ? value : { $number: String(value) }
    case 'bigint':
      return { $bigint: String(value) }
    case 'undefined':
      return { $undefined: true }
    default:
      return value === null ? null : encodeObject(value as object)
  }
}

/** Integers beyond 2^53 are read as bigints, so a double is tagged unless it prints an exponent. */
const isPlain = (value: number): boolean =>
  Number.isFinite(value) && (!Number.isInteger(value) || Number.isSafeInteger(value) || Math.abs(value) >= 1e21)

function encodeObject(value: object): unknown {
  if (Array.isArray(value)) {
    const items = Array.from(value, (item, i) => (i in value ? jsonOf(item) : { $hole: true }))
    const named = Object.entries(value).filter(([name]) => !isIndex(name))
    return named.length === 0 ? items : { $array: [items, named.map(([name, item]) => [name, jsonOf(item)])] }
  }
  if (value instanceof Date) return { $date: Number.isNaN(value.getTime()) ? null : value.toISOString() }
  if (value instanceof Map) return { $map: [...value].map(([key, item]) => [jsonOf(key), jsonOf(item)]) }
  if (value instanceof Set) return { $set: [...value].map(jsonOf) }
  if (value instanceof ArrayBuffer) return { $buffer: base64Encode(new Uint8Array(value)) }
  if (isBlob(value)) {
    const { type, file } = headOfBlob(value)
    const content = contentOfBlob(value)
    // Only a Blob that is on its way into the database has not been read.
    const bytes = content === undefined ? null : base64Encode(content)
    return file === undefined ? { $blob: { type, bytes } } : { $file: { ...file, type, bytes } }
  }
  if (ArrayBuffer.isView(value)) {
    const bytes = base64Encode(new Uint8Array(value.buffer, value.byteOffset, value.byteLength))
    if (value instanceof Uint8Array) return { $bytes: bytes }
    return value instanceof DataView ? { $dataview: bytes } : { $typed: [value.constructor.name, bytes] }
  }
  const entries = Object.entries(value).map(([name, item]): [string, unknown] => [name, jsonOf(item)])
  return tagOf(entries) === undefined ? withProperties({}, entries) : { $object: entries }
}

/**
 * The tag of an object that is not to be taken literally: its only name is one of ours. Documents
 * may have fields such as `$schema`, and other databases use `$set`, `$map` and `$date` with
 * contents of their own; those are ordinary objects.
 */
function tagOf(entries: readonly (readonly [string, unknown])[]): string | undefined {
  const [[tag, content] = ['', undefined]] = entries
  if (entries.length !== 1 || !tags.has(tag)) return undefined
  if (tag === '$set') return Array.isArray(content) ? tag : undefined
  if (tag === '$map') return pairsOf(content) === undefined ? undefined : tag
  if (tag === '$array') return namedArrayOf(content) === undefined ? undefined : tag
  if (tag === '$blob' || tag === '$file') return taggedBlobOf(tag, content) === undefined ? undefined : tag
  if (tag === '$date') return typeof content === 'object' && content !== null ? undefined : tag
  return tag
}

const tags: ReadonlySet<string> = new Set([
  ...['$bigint', '$number', '$undefined', '$hole', '$date', '$bytes', '$buffer', '$dataview', '$typed'],
  ...['$map', '$set', '$array', '$object', '$blob', '$file'],
])

function decode(json: unknown, depth: number, zone: Zone): Result<unknown> {
  if (typeof json !== 'object' || json === null) return { ok: true, value: json }
  if (depth >= depthMax) return invalidValue(`nested deeper than ${depthMax}`)
  if (Array.isArray(json)) return decodeArray(json, depth, zone)
  const entries = Object.entries(json)
  const tag = tagOf(entries)
  return tag === undefined ? decodeEntries(entries, depth, zone) : decodeTagged(tag, entries[0]?.[1], depth, zone)
}

function decodeTagged(tag: string, content: unknown, depth: number, zone: Zone): Result<unknown> {
  switch (tag) {
    case '$bigint':
      return typeof content === 'string' && /^-?[0-9]{1,5000}$/.test(content) ? ok(BigInt(content)) : malformed(tag)
    case '$number': {
      const special = { NaN: Number.NaN, Infinity: Infinity, '-Infinity': -Infinity, '-0': -0 }
      if (typeof content !== 'string') return malformed(tag)
      if (/^-?[0-9]{16,21}$/.test(content)) return ok(Number(content))
      return Object.hasOwn(special, content) ? ok(special[content as keyof typeof special]) : malformed(tag)
    }
    case '$undefined':
      return content === true ? ok(undefined) : malformed(tag)
    case '$hole':
      return invalidValue('$hole is only valid in arrays')
    case '$date':
      return decodeDate(content, zone)
    case '$bytes':
    case '$buffer':
    case '$dataview': {
      const bytes = bytesOf(content)
      if (bytes === undefined) return malformed(tag)
      return ok(tag === '$bytes' ? bytes : tag === '$buffer' ? bytes.buffer : new DataView(bytes.buffer))
    }
    case '$blob':
    case '$file': {
      const found = taggedBlobOf(tag, content)
      const bytes = bytesOf(found?.bytes)
      const blob = found && bytes && newBlob(found, bytes)
      return blob === undefined ? malformed(tag) : ok(blob)
    }
    case '$typed':
      return decodeTyped(content)
    case '$map': {
      const pairs = pairsOf(content)
      if (pairs === undefined) return malformed(tag)
      const map = new Map<unknown, unknown>()
      for (const [key, item] of pairs) {
        const decodedKey = decode(key, depth + 1, zone)
        if (!decodedKey.ok) return decodedKey
        const decoded = decode(item, depth + 1, zone)
        if (!decoded.ok) return decoded
        map.set(decodedKey.value, decoded.value)
      }
      return ok(map)
    }
    case '$set': {
      if (!Array.isArray(content)) return malformed(tag)
      const items = decodeArray(content, depth, zone)
      return items.ok ? ok(new Set(items.value)) : items
    }
    case '$array': {
      const found = namedArrayOf(content)
      if (found === undefined) return malformed(tag)
      const items = decodeArray(found.items, depth, zone)
      return items.ok ? decodeEntries(found.named, depth, zone, items.value) : items
    }
    case '$object': {
      const pairs = pairsOf(content)
      if (pairs === undefined || !pairs.every(([name]) => typeof name === 'string')) return malformed(tag)
      return decodeEntries(pairs as [string, unknown][], depth, zone)
    }
    default:
      return malformed(tag)
  }
}

function decodeArray(items: readonly unknown[], depth: number, zone: Zone): Result<unknown[]> {
  const value: unknown[] = new Array(items.length)
  for (const [i, item] of items.entries()) {
    if (isHole(item)) continue
    const decoded = decode(item, depth + 1, zone)
    if (!decoded.ok) return decoded
    value[i] = decoded.value
  }
  return ok(value)
}

const isHole = (item: unknown): boolean =>
  typeof item === 'object' &&
  item !== null &&
  (item as { $hole?: unknown }).$hole === true &&
  Object.keys(item).length === 1

/** @param into The object that gets the properties. */
function decodeEntries(
  entries: readonly (readonly [string, unknown])[],
  depth: number,
  zone: Zone,
  into: object = {},
): Result<unknown> {
  const decodedEntries: [string, unknown][] = []
  for (const [name, item] of entries) {
    const decoded = decode(item, depth + 1, zone)
    if (!decoded.ok) return decoded
    decodedEntries.push([name, decoded.value])
  }
  return ok(withProperties(into, decodedEntries))
}

const isoDate = /^((?:\d{4}|[+-]\d{6})-\d\d-\d\d)(?:[T ](\d\d:\d\d(?::\d\d(?:[.,]\d+)?)?)(Z|[+-]\d\d(?::?\d\d)?)?)?$/i

/** Only ISO 8601 reaches `Date`, which finds a day in almost any text. */
function decodeDate(content: unknown, zone: Zone): Result<unknown> {
  if (content === null) return ok(new Date(Number.NaN))
  if (typeof content === 'number' && !Number.isNaN(new Date(content).getTime())) return ok(new Date(content))
  if (typeof content !== 'string') return malformed('$date')
  const [, day = '', time, offset] = isoDate.exec(content) ?? []
  const suffix = offset?.toUpperCase().replace(/(\d\d):?(\d\d)?/, (_, hours, minutes = '00') => `${hours}:${minutes}`)
  const date = new Date(time ? `${day}T${time.replace(',', '.')}${suffix ?? (zone === 'local' ? '' : 'Z')}` : day)
  // `Date` takes 30 February for a day in March.
  if (Number.isNaN(date.getTime()) || new Date(day).getUTCDate() !== Number(day.slice(-2)))
    return invalidValue(
      `${shown(content)} under $date is no valid date in ISO 8601; write YYYY-MM-DD, or YYYY-MM-DDThh:mm:ssZ`,
    )
  if (time === undefined || offset !== undefined || zone !== undefined) return ok(date)
  return invalidValue(
    `${shown(content)} under $date has no time zone; end it in Z or an offset such as +01:00, or import it with --zone utc or --zone local`,
  )
}

/** Missing in older platforms. */
const { Float16Array } = globalThis as { readonly Float16Array?: Float32ArrayConstructor }

const typedArrays = {
  ...(Float16Array && { Float16Array }),
  Int8Array,
  Uint8ClampedArray,
  Int16Array,
  Uint16Array,
  Int32Array,
  Uint32Array,
  Float32Array,
  Float64Array,
  BigInt64Array,
  BigUint64Array,
}

function decodeTyped(content: unknown): Result<unknown> {
  if (!Array.isArray(content) || content.length !== 2) return malformed('$typed')
  const [name, text] = content
  const bytes = bytesOf(text)
  if (typeof name !== 'string' || bytes === undefined || !Object.hasOwn(typedArrays, name)) return malformed('$typed')
  const make = typedArrays[name as keyof typeof typedArrays]
  return make !== undefined && bytes.length % make.BYTES_PER_ELEMENT === 0
    ? ok(new make(bytes.buffer))
    : malformed('$typed')
}

/**
 * Undefined unless the content has exactly the form that `encodeObject` gives a Blob. Older exports
 * may have ordinary objects with this field name.
 */
function taggedBlobOf(tag: string, content: unknown): (BlobHead & { readonly bytes: unknown }) | undefined {
  if (typeof content !== 'object' || content === null) return undefined
  const { type, bytes, name, lastModified } = content as Readonly<Record<string, unknown>>
  const isFile = typeof name === 'string' && typeof lastModified === 'number'
  if (typeof type !== 'string' || bytes === undefined || isFile !== (tag === '$file')) return undefined
  if (Object.keys(content).length !== (isFile ? 4 : 2)) return undefined
  return { type, bytes, file: isFile ? { name, lastModified } : undefined }
}

function pairsOf(content: unknown): [unknown, unknown][] | undefined {
  if (!Array.isArray(content)) return undefined
  return content.every(pair => Array.isArray(pair) && pair.length === 2) ? content : undefined
}

/** Undefined unless the content has exactly the form that `encodeObject` gives such an array. */
function namedArrayOf(
  content: unknown,
): { readonly items: unknown[]; readonly named: [string, unknown][] } | undefined {
  if (!Array.isArray(content) || content.length !== 2) return undefined
  const [items, pairs] = content
  const named = pairsOf(pairs) ?? []
  const isNamed = named.every(([name]) => typeof name === 'string' && name !== 'length' && !isIndex(name))
  return Array.isArray(items) && named.length > 0 && isNamed
    ? { items, named: named as [string, unknown][] }
    : undefined
}

/** Decodes into a new buffer. Undefined for invalid base64. */
function bytesOf(text: unknown): Uint8Array<ArrayBuffer> | undefined {
  return typeof text === 'string' ? base64Decode(text) : undefined
}

/** Defines each property, because assigning to `__proto__` would set the prototype. */
function withProperties(object: object, entries: readonly (readonly [string, unknown])[]): object {
  for (const [name, value] of entries) {
    Object.defineProperty(object, name, { value, writable: true, enumerable: true, configurable: true })
  }
  return object
}

const ok = <T>(value: T): Result<T> => ({ ok: true, value })

const malformed = (tag: string): Invalid => invalidValue(`invalid content under ${tag} (see harmonydb --help)`)

const shown = (text: string): string =>
  JSON.stringify(text.length > shownCharsMax ? `${text.slice(0, shownCharsMax)}…` : text)
