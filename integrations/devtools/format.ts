/**
 * Converts between text and what the database holds. A key is typed as plain text (a tuple of one
 * string) or as a JSON array, with the tags of the command line for bigints and bytes. Everything
 * that the database can hold has a readable form of limited length.
 */

import type { Key, KeyPart, Range } from '../../src/api/types.ts'
import { hexEncode } from '../../src/base/hex.ts'
import { parseKey as parseTuple, valueToText } from '../../src/kv/database/text/tagged-json.ts'

export type Parsed<T> = { ok: true; value: T } | { ok: false; message: string }

export function parseKey(text: string): Parsed<readonly KeyPart[]> {
  const trimmed = text.trim()
  if (trimmed === '') return { ok: false, message: 'Type a key first.' }
  if (!trimmed.startsWith('[')) return { ok: true, value: [trimmed] }
  const tuple = parseTuple(trimmed)
  if (tuple.ok) return { ok: true, value: tuple.value as readonly KeyPart[] }
  const message = `A key that begins with [ is a JSON array of strings, numbers and booleans, such as ["stock", 7], or of {"$bigint": "7"} and {"$bytes": "base64"}.`
  return { ok: false, message }
}

/** The highest code point: strings that begin with `s` sort before `s` followed by it. */
const lastCodePoint = '\u{10FFFF}'

/** All keys that begin with these parts, where a string as the last part matches as a prefix. */
export function rangeBeginningWith(key: readonly KeyPart[]): Range {
  const last = key.at(-1)
  if (typeof last !== 'string') return { prefix: key }
  return { start: key, end: [...key.slice(0, -1), last + lastCodePoint] }
}

/** The range that the filter box selects; undefined without a filter. */
export function parseFilter(text: string): Parsed<Range | undefined> {
  if (text.trim() === '') return { ok: true, value: undefined }
  const key = parseKey(text)
  return key.ok ? { ok: true, value: rangeBeginningWith(key.value) } : key
}

export function formatKey(key: Key): string {
  const parts: readonly KeyPart[] = isTuple(key) ? key : [key]
  return `[${parts.map(part => formatValue(part)).join(', ')}]`
}

const isTuple = (key: Key): key is readonly KeyPart[] => Array.isArray(key)

/** Text that `parseKey` reads back as the same key. An input element drops line breaks. */
export function editableKey(key: readonly KeyPart[]): string {
  const [only] = key
  return key.length === 1 && typeof only === 'string' && only.trim() === only && !/^$|^\[|[\r\n]/.test(only)
    ? only
    : `[${key.map(valueToText).join(', ')}]`
}

/** Readable, close to JSON, at most about `lengthMax` characters. */
export function formatValue(value: unknown, lengthMax = 160): string {
  const text = legible(value, 0)
  return text.length > lengthMax ? `${text.slice(0, lengthMax - 1)}…` : text
}

function legible(value: unknown, depth: number): string {
  if (typeof value === 'string') return JSON.stringify(value.length > 4_000 ? value.slice(0, 4_000) : value)
  if (typeof value === 'bigint') return `${value}n`
  if (Object.is(value, -0)) return '-0'
  if (typeof value !== 'object' || value === null) return String(value)
  if (depth > 4) return '…'
  if (value instanceof Date) return `Date(${Number.isNaN(value.getTime()) ? 'invalid' : value.toISOString()})`
  if (value instanceof Blob) return describeBlob(value)
  if (value instanceof ArrayBuffer) return describeBytes(new Uint8Array(value))
  if (ArrayBuffer.isView(value)) return describeBytes(value)
  if (value instanceof Map)
    return `Map {${few([...value], ([k, v]) => `${legible(k, depth + 1)} → ${legible(v, depth + 1)}`)}}`
  if (value instanceof Set) return `Set {${few([...value], item => legible(item, depth + 1))}}`
  if (Array.isArray(value)) return `[${few(value, item => legible(item, depth + 1))}]`
  return `{${few(Object.entries(value), ([name, item]) => `${JSON.stringify(name)}: ${legible(item, depth + 1)}`)}}`
}

const itemsShownMax = 100

function few<T>(items: readonly T[], show: (item: T) => string): string {
  const shown = items.slice(0, itemsShownMax).map(show).join(', ')
  return items.length > itemsShownMax ? `${shown}, …` : shown
}

export function describeBlob(blob: Blob): string {
  const { name } = blob as Partial<File>
  const facts = [name === undefined ? '' : JSON.stringify(name), blob.type, formatBytes(blob.size)]
  return `${name === undefined ? 'Blob' : 'File'}(${facts.filter(Boolean).join(', ')})`
}

function describeBytes(view: ArrayBufferView): string {
  const bytes = new Uint8Array(view.buffer, view.byteOffset, Math.min(view.byteLength, 32))
  return `0x${hexEncode(bytes)}${view.byteLength > 32 ? '…' : ''}`
}

export const shortId = (id: string): string => id.slice(0, 8)
export const formatCount = (n: number): string => n.toLocaleString('en-GB')

export function formatMs(ms: number): string {
  if (ms < 10) return `${ms.toFixed(1)} ms`
  return ms < 10_000 ? `${Math.round(ms)} ms` : `${(ms / 1_000).toFixed(1)} s`
}

export function formatBytes(bytes: number): string {
  if (bytes < 1_024) return `${bytes} B`
  if (bytes < 1_048_576) return `${(bytes / 1_024).toFixed(0)} KiB`
  return `${(bytes / 1_048_576).toFixed(1)} MiB`
}

export const countOf = (n: number, noun: string): string => `${formatCount(n)} ${noun}${n === 1 ? '' : 's'}`

/** Such as `in 5 min` and `3 s ago`. */
export function formatFromNow(ms: number): string {
  const units = [
    [86_400_000, 'd'],
    [3_600_000, 'h'],
    [60_000, 'min'],
  ] as const
  const size = Math.abs(ms)
  const [unitMs, unit] = units.find(([least]) => size >= 2 * least) ?? [1_000, 's']
  const text = `${Math.round(size / unitMs)} ${unit}`
  return size < 1_000 ? 'now' : ms > 0 ? `in ${text}` : `${text} ago`
}
