/**
 * Structural sharing for live results. UI frameworks compare by identity, but a result that is read
 * again consists of new objects. So this compares it with the previous result, and reuses the old
 * objects where they are equal. Components whose data have not changed then do not render again.
 *
 * L7  An equal result calls no listener, and equal parts of a changed one stay the same objects. A
 *     document that a draft wrote differs from the committed one, because views mark it. An object
 *     that the app has changed in place is never kept: views show its former content.
 *
 * Plain objects, arrays, maps, sets, dates, binary data and stored Blobs are compared by content.
 * Everything else is equal only to itself.
 */

import { equalBytes } from '../../../base/bytes.ts'
import { areEqualBlobs, isBlob } from '../../encoding/blobs.ts'
import { isPlainObject } from '../../encoding/intrinsics.ts'

type Fields = Readonly<Record<string, unknown>>
type Binary = ArrayBuffer | ArrayBufferView

/** A value that is nested deeper may have a cycle, and is left alone. */
const depthMax = 64
/** How many former objects with the same plain fields are tried for one that has moved. */
const candidatesMax = 8

const drafted = new WeakSet<object>()

export const markDrafted = (document: object): void => void drafted.add(document)

const origins = new WeakMap<object, object>()

/** Records that `row` was made from `document`, by replacing ids with the documents they name. */
export function noteOrigin(row: object, document: object): void {
  origins.set(row, document)
  if (drafted.has(document)) drafted.add(row)
}

/** The document that a row was made of. Any other value is its own origin. */
export const originOf = <T>(value: T): T => (isObject(value) ? ((origins.get(value) as T) ?? value) : value)

/** What optimistic edits need to know of a document's collection. */
export interface EditedCollection {
  readonly name: string
  readonly key: string
  /** Returns a new document, or undefined if the schema refuses the change. */
  updated(document: Fields, change: Fields): Fields | undefined
  /** Returns the document that an insert would store, or undefined if that is not known at once. */
  inserted(input: Fields): Fields | undefined
}

/** Which document a `liveOne` asks for. While that is absent, the value `null` does not say. */
export interface WantedDocument {
  readonly collection: EditedCollection
  readonly id: unknown
}

/** Makes a subclass add its fields to the given object. */
class Given {
  constructor(object: object) {
    // biome-ignore lint/correctness/noConstructorReturn: this is the purpose of the class
    return object
  }
}

/** Newer engines add no private field to a frozen document, which a schema may return. */
const ofFrozen = new WeakMap<object, EditedCollection>()

/**
 * Tags a document with its collection, in a private field. That is as invisible to the app as an
 * entry of a WeakMap, and much cheaper.
 */
class Tagged extends Given {
  #collection: EditedCollection | undefined

  static get(document: object): EditedCollection | undefined {
    return #collection in document ? document.#collection : ofFrozen.get(document)
  }

  static set(document: object, collection: EditedCollection): void {
    if (#collection in document) document.#collection = collection
    else if (Object.isExtensible(document)) new Tagged(document).#collection = collection
    else ofFrozen.set(document, collection)
  }
}

export function noteCollection<T extends object>(document: T, collection: EditedCollection | undefined): T {
  if (collection !== undefined) Tagged.set(document, collection)
  return document
}

export const collectionOf = (document: object): EditedCollection | undefined => Tagged.get(document)

/** Replaces the documents and rows in a result. Parts without a change stay the same objects. */
export function mapDocuments(result: unknown, replace: (row: Fields) => Fields): unknown {
  const done = new Map<object, object>()
  const map = (value: unknown): unknown => {
    if (!isObject(value)) return value
    if (collectionOf(value) !== undefined) return replace(value as Fields)
    if (!done.has(value)) {
      done.set(value, value) // It may contain itself.
      done.set(value, withParts(origins.has(value) ? replace(value as Fields) : value, map))
    }
    return done.get(value)
  }
  try {
    return map(result)
  } catch {
    return result // One of its getters has thrown.
  }
}

/** One of the two must be without cycles. */
function isEqual(a: unknown, b: unknown): boolean {
  if (Object.is(a, b)) return true
  if (!isObject(a) || !isObject(b) || Object.getPrototypeOf(a) !== Object.getPrototypeOf(b)) return false
  if (Array.isArray(a)) return areEqual(a, b as readonly unknown[])
  if (isFields(a)) {
    const names = Object.keys(a)
    if (!isFields(b) || drafted.has(a) !== drafted.has(b) || !areEqual(names, Object.keys(b))) return false
    return names.every(name => isEqual(a[name], b[name]))
  }
  if (a instanceof Date) return Object.is(a.getTime(), (b as Date).getTime())
  if (a instanceof Map || a instanceof Set) return areEqual([...a], [...(b as typeof a)])
  if (isBlob(a)) return areEqualBlobs(a, b as typeof a)
  return isBinary(a) && equalBytes(bytesOf(a), bytesOf(b as Binary))
}

function areEqual(a: readonly unknown[], b: readonly unknown[]): boolean {
  if (a.length !== b.length) return false
  for (let i = 0; i < a.length; i++) if (a[i] !== b[i] ? !isEqual(a[i], b[i]) : !Object.is(a[i], b[i])) return false
  return true
}

/** The content that objects had before the app got them. */
export class Originals {
  private readonly contents = new WeakMap<object, readonly unknown[]>()

  /** Records the content of all objects in a value. An object keeps its first record. */
  record<T>(value: T): T {
    if (!isObject(value) || this.contents.has(value)) return value
    const content = contentOf(value)
    this.contents.set(value, content)
    if (!isBinary(value)) for (const part of content) this.record(part)
    return value
  }

  /** Whether the app has changed a recorded value in place, at any depth. */
  isModified(value: unknown): boolean {
    const content = isObject(value) && this.contents.get(value)
    if (!content) return false
    return !areEqual(content, contentOf(value)) || content.some(part => this.isModified(part))
  }

  /** Whether `before` may stay in the place of `now`. */
  canKeep(before: unknown, now: unknown): boolean {
    return isEqual(now, before) && !this.isModified(before)
  }
}

/** One for all live queries, because they share their documents. */
export const originalDocuments = new Originals()

/** A shallow copy of what `isEqual` compares. */
function contentOf(value: object): readonly unknown[] {
  if (isPlainObject(value)) return Object.values(value).concat(Object.keys(value))
  if (Array.isArray(value) || value instanceof Set) return [...value]
  if (value instanceof Map) return [...value.keys(), ...value.values()]
  if (value instanceof Date) return [value.getTime()]
  return isBinary(value) ? [bytesOf(value).slice()] : []
}

/** The record of one result of a function, which may fill the same objects in its next run. */
export function originalsOf(result: unknown): Originals {
  const originals = new Originals()
  try {
    originals.record(result)
  } catch {
    // One of its getters has thrown, so `sharedWith` keeps nothing that contains it.
  }
  return originals
}

/**
 * Returns `before` if the two are equal. Otherwise returns `now`, or a copy of it that has the
 * objects of `before` in place of equal ones. Changes neither.
 * @param isDrafted Whether a draft has written an object of `now`.
 * @param originals The record of `before`.
 */
export function sharedWith(
  before: unknown,
  now: unknown,
  isDrafted?: (document: object) => boolean,
  originals = new Originals(),
): unknown {
  try {
    const isTree = eachObject(now, one => {
      if (isDrafted?.(one) === true) drafted.add(one)
    })
    return isTree && isObject(before) ? new Sharing(before, originals).of(before, now) : now
  } catch {
    return now // One of its getters has thrown, which is for the reader of the result to see.
  }
}

class Sharing {
  private readonly before: object
  private readonly originals: Originals
  /**
   * The plain objects of `before` by their signatures. Built when one is first not found in place.
   */
  private bySignature: Map<string, Fields[]> | undefined
  /** Views may use objects as keys, so two that were different must not become one. */
  private readonly used = new Set<unknown>()
  private readonly results = new Map<object, unknown>()

  constructor(before: object, originals: Originals) {
    this.originals = originals
    this.before = before
  }

  /** Returns `now` with equal old objects in it. @param there The old value at the same place. */
  of(there: unknown, now: unknown): unknown {
    if (!isObject(now)) return now
    let result = this.results.get(now)
    if (result === undefined) {
      result = this.equalTo(there, now) ?? withParts(now, (part, name) => this.of(partAt(there, name), part))
      this.used.add(result)
      this.results.set(now, result)
    }
    return result
  }

  private equalTo(there: unknown, now: object): unknown {
    const fits = (one: unknown): boolean => !this.used.has(one) && this.originals.canKeep(one, now)
    if (fits(there)) return there
    return isFields(now) ? this.formerLike(now).find(fits) : undefined
  }

  private formerLike(now: Fields): readonly Fields[] {
    if (this.bySignature === undefined) {
      const all = new Map<string, Fields[]>()
      eachObject(this.before, one => {
        const signature = signatureOf(one)
        const alike = all.get(signature)
        if (alike === undefined) all.set(signature, [one])
        else if (alike.length < candidatesMax) alike.push(one)
      })
      this.bySignature = all
    }
    return this.bySignature.get(signatureOf(now)) ?? []
  }
}

/** Returns a copy with other parts, or the container itself if they are the same. */
function withParts(now: object, map: (part: unknown, name: unknown) => unknown): object {
  const parts = partsOf(now)
  const shared = parts.map(([name, part]) => [name, map(part, name)] as const)
  if (shared.every(([, part], i) => Object.is(part, parts[i]?.[1]))) return now
  let copy: object
  if (now instanceof Map) copy = new Map(shared)
  else if (Array.isArray(now)) copy = shared.map(([, part]) => part)
  else copy = Object.setPrototypeOf(Object.fromEntries(shared), Object.getPrototypeOf(now))
  if (drafted.has(now)) drafted.add(copy)
  if (origins.has(now)) origins.set(copy, originOf(now))
  noteCollection(copy, collectionOf(now))
  return Object.isFrozen(now) ? Object.freeze(copy) : copy
}

/** Visits each plain object once. False if the value is nested too deeply. */
function eachObject(value: unknown, visit: (one: Fields) => void): boolean {
  const done = new Set<object>()
  const walk = (one: unknown, depth: number): boolean => {
    if (!isObject(one) || done.has(one)) return true
    if (depth > depthMax) return false
    const isPlain = isFields(one)
    const isList = Array.isArray(one) || one instanceof Map || one instanceof Set
    for (const part of isPlain ? Object.values(one) : isList ? one : []) if (!walk(part, depth + 1)) return false
    done.add(one)
    if (isPlain) visit(one)
    return true
  }
  return walk(value, 0)
}

/** The parts of a container that can be copied, with their names or positions. */
function partsOf(value: object): readonly (readonly [unknown, unknown])[] {
  if (isFields(value)) return Object.entries(value)
  const prototype: unknown = Object.getPrototypeOf(value)
  const isCopyable = prototype === Array.prototype || prototype === Map.prototype
  return isCopyable ? [...(value as readonly unknown[] | Map<unknown, unknown>).entries()] : []
}

function partAt(container: unknown, name: unknown): unknown {
  if (container instanceof Map) return container.get(name)
  return isObject(container) && typeof name !== 'object' ? (container as Fields)[name as string] : undefined
}

/** Equal for equal objects, and mostly different for documents with different ids. */
function signatureOf(fields: Fields): string {
  let text = ''
  for (const part of Object.values(fields)) {
    if (typeof part === 'string') text += part.length > 80 ? `${part.slice(0, 40)}${part.slice(-40)},` : `${part},`
    else if (typeof part === 'number' || typeof part === 'bigint') text += `${part},`
    else if (part instanceof Uint8Array) text += `${part.subarray(0, 32).join()},`
    else if (part instanceof Date) text += `${part.getTime()},`
  }
  return text
}

const isObject = (value: unknown): value is object => typeof value === 'object' && value !== null

const isFields = (value: object): value is Fields =>
  isPlainObject(value) && Object.getOwnPropertySymbols(value).length === 0

const isBinary = (value: object): value is Binary => value instanceof ArrayBuffer || ArrayBuffer.isView(value)

function bytesOf(value: Binary): Uint8Array {
  // A buffer that the app has transferred is empty, and allows no view.
  if (value.byteLength === 0) return new Uint8Array()
  return ArrayBuffer.isView(value)
    ? new Uint8Array(value.buffer, value.byteOffset, value.byteLength)
    : new Uint8Array(value)
}
