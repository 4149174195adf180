/**
 * Operations on the plain values in documents: reading and replacing a field by its path, deep
 * copies, and comparison by content. Calls copy their arguments with these, so that later changes
 * by the caller do not reach the database.
 */

import { equalBytes } from '../../../base/bytes.ts'
import type { Path } from '../../../kv/database/transaction/defaults.ts'
import { gapsIn, isBlob } from '../../../kv/encoding/blobs.ts'
import { isDirectInstance, isPlainObject, isRecord, typedArrayName } from '../../../kv/encoding/intrinsics.ts'
import { isOperator, type Operator } from '../../../kv/encoding/operator.ts'
import { decodeValue } from '../../../kv/encoding/value-decode.ts'
import { encodeValue, encodeWithGaps } from '../../../kv/encoding/value-encode.ts'
import { isIndex, valueDepthMax } from '../../../kv/encoding/value-format.ts'
import { isArray } from '../../../kv/options/options.ts'
import type { Fields } from './layout.ts'

export { isRecord, type Path }

/** An own field, or an element. Undefined if there is none. */
export const fieldOf = (value: unknown, step: string | number): unknown =>
  typeof value === 'object' && value !== null && Object.hasOwn(value, step) ? (value as Fields)[step] : undefined

export const valueAt = (value: unknown, path: Path): unknown => path.reduce(fieldOf, value)

/** Copies the containers on the path, and shares the rest. Undefined removes a field. */
export function withValueAt<T>(whole: T, [step, ...rest]: Path, value: unknown): T {
  if (step === undefined) return value as T
  const inner = withValueAt(fieldOf(whole, step), rest, value)
  if (isArray(whole)) return whole.map((item, i) => (i === step ? inner : item)) as T
  if (!isRecord(whole)) return whole
  const changed: Record<string, unknown> = { ...whole, [step]: inner }
  if (inner === undefined) delete changed[step]
  return changed as T
}

export function withoutFieldAt(whole: Fields, path: Path): Fields {
  if (valueAt(whole, path) === undefined) return whole
  const outer = path.slice(0, -1)
  const { [path.at(-1)!]: _, ...rest } = valueAt(whole, outer) as Fields
  return withValueAt(whole, outer, rest)
}

/** Returns the same object if all its fields have values. */
export function withoutUndefined(fields: Fields): Fields {
  if (!Object.values(fields).includes(undefined)) return fields
  return Object.fromEntries(Object.entries(fields).filter(([, value]) => value !== undefined))
}

/**
 * A copy that later changes by the caller do not reach. What cannot be stored is passed on as it
 * is: a schema may strip or convert it, and otherwise the encoder names it.
 * @param onOperator Hears of each operator in the value.
 */
export const copyOf = <T>(value: T, onOperator?: OnOperator): T => copied(value, [], onOperator) as T

type OnOperator = (operator: Operator) => void

function copied(value: unknown, within: object[], onOperator: OnOperator | undefined): unknown {
  if (typeof value !== 'object' || value === null) return value
  if (within.length >= valueDepthMax || within.includes(value)) return value
  if (isArray(value) && isDirectInstance(value)) {
    within.push(value)
    const copy = value.map(element => copied(element, within, onOperator))
    // An array can have named properties. They come after its elements.
    const names = Object.keys(value)
    if (names.length > 0 && !isIndex(names.at(-1)!))
      for (const name of names)
        if (!isIndex(name)) Object.assign(copy, { [name]: copied(fieldOf(value, name), within, onOperator) })
    within.pop()
    return copy
  }
  if (!isPlainObject(value)) return copiedBuiltIn(value, onOperator)
  const copy: Record<string, unknown> = { ...value }
  for (const name in copy) {
    const field = copy[name]
    if (typeof field !== 'object' || !Object.hasOwn(copy, name)) continue
    // Pushed only here, because the first `push` allocates, and a flat document needs none.
    within.push(value)
    copy[name] = copied(field, within, onOperator)
    within.pop()
  }
  return copy
}

function copiedBuiltIn(value: object, onOperator: OnOperator | undefined): unknown {
  if (isOperator(value)) {
    onOperator?.(value)
    return value
  }
  // This keeps the class, because a schema may ask for a Buffer.
  if (typedArrayName(value) === 'Uint8Array')
    return (value as Uint8Array).length > 0 ? Uint8Array.prototype.slice.call(value) : value
  // A Blob is immutable, so it needs no copy.
  if (isBlob(value)) return value
  const bytes = encoded(value, encodeWithGaps)
  const decoded = bytes && decodeValue(bytes, 0, bytes.length)
  return decoded?.ok ? decoded.value : value
}

/** Undefined if the value cannot be stored, or has a Blob that was not read. */
export function encoded(value: unknown, encode = encodeValue): Uint8Array | undefined {
  try {
    return encode(value)
  } catch {
    return undefined
  }
}

/** Equality in depth. The order of fields does not matter, and `undefined` is like no field. */
export function isSame(a: unknown, b: unknown, depth = 0): boolean {
  if (Object.is(a, b)) return true
  if (typeof a !== 'object' || typeof b !== 'object' || a === null || b === null || depth > valueDepthMax) return false
  if (isArray(a)) return isArray(b) && a.length === b.length && a.every((item, i) => isSame(item, b[i], depth + 1))
  if (isRecord(a)) {
    if (!isRecord(b) || !Object.keys(a).every(name => isSame(a[name], fieldOf(b, name), depth + 1))) return false
    return Object.keys(b).every(name => b[name] === undefined || Object.hasOwn(a, name))
  }
  const [one, other] = [encoded(a, encodeWithGaps), encoded(b, encodeWithGaps)]
  if (one === undefined || other === undefined || !equalBytes(one, other)) return false
  // A Blob that was not read equals only itself.
  const [gaps = [], otherGaps = []] = [gapsIn(one), gapsIn(other)]
  return gaps.length === otherGaps.length && gaps.every(({ blob }, i) => blob === otherGaps[i]!.blob)
}

/** Seconds since 1970 have been above this since 2001. */
const timeMin = 1e9

/** Whether these are times, none later than the next: Dates, ISO texts or large numbers. */
export function areTimesInOrder(...values: readonly unknown[]): boolean {
  const times = values.map(timeIn)
  return times.every((time, i) => time !== undefined && (i === 0 || times[i - 1]! <= time))
}

function timeIn(value: unknown): number | string | undefined {
  if (typeof value === 'number') return value > timeMin ? value : undefined
  if (typeof value === 'string') return /^\d{4}-\d\d-\d\d/.test(value) ? value : undefined
  return Object.prototype.toString.call(value) === '[object Date]' ? Number(value) : undefined
}

/** An object with only these fields. */
export const picked = (fields: unknown, names: readonly string[]): Fields =>
  Object.fromEntries(names.map(name => [name, fieldOf(fields, name)]))
