/** What a cell of CSV, or a value of JSON, can mean as the field of a document. */
import { fieldOf, isRecord, type Path } from '../../../src/collections/format/values.ts'
import { invalidValue, parseJson, parseValue, valueToText } from '../../../src/index.ts'
import type { Result } from '../../../src/platform.ts'
import type { ColumnReader } from '../csv/cells.ts'
import { isJson, isNull } from '../csv/census.ts'
import { type DateOptions, dateOf } from '../csv/dates.ts'
import { type FieldType, fieldTypes } from '../import-input.ts'

export interface Field {
  readonly path: Path
  /** The field is the text of a CSV cell, and so has no type of its own. */
  readonly isCell: boolean
  /** The likeliest meaning first. The value `undefined` leaves the field out. */
  readonly meanings: Iterator<Result<unknown>, undefined>
  /** The field's meaning if it must have this type. */
  as(type: FieldType): Result<unknown>
  /** Tells the user about the value, once for each column and kind. */
  note(kind: string, predicate: string): void
  /** The fields within one of its meanings. */
  partsOf(meaning: unknown): readonly Field[]
}

/** As `--type` names a field: with dots, and without positions in lists. */
export const nameOf = (path: Path): string => path.filter(step => typeof step === 'string').join('.')

export const isBlank = (value: unknown): boolean => typeof value === 'string' && value.trim() === ''

const is = (value: unknown): Result<unknown> => ({ ok: true, value })

/** Undefined for a missing value. */
export function typeOf(value: unknown): FieldType | undefined {
  if (value === undefined || value === null) return undefined
  const type = typeof value
  if (type === 'string' || type === 'number' || type === 'bigint' || type === 'boolean') return type
  return value instanceof Date ? 'date' : 'json'
}

interface Cell {
  readonly text: string
  readonly line: number
}

/** Undefined if the text does not look like this type. */
function read(
  { text, line }: Cell,
  type: FieldType,
  column: ColumnReader,
  options: DateOptions,
): Result<unknown> | undefined {
  if (type === 'string') return is(text)
  if (type === 'date') return dateOf(text, options)
  if (type === 'json') {
    const parsed = isJson(text) ? parseValue(text) : undefined
    return parsed?.ok ? parsed : undefined
  }
  if (type === 'boolean') {
    // Spreadsheets write booleans in the user's language.
    if (/^(?:true|t|yes|y|1|wahr|vrai|verdadero|vero)$/i.test(text.trim())) return is(true)
    return /^(?:false|f|no|n|0|falsch|faux|falso)$/i.test(text.trim()) ? is(false) : undefined
  }
  if (type === 'bigint' && /^-?\d{1,1000}$/.test(text)) return is(BigInt(text))
  const number = column.requiredNumber(text, line)
  if (!number?.ok || typeof number.value === type) return number
  if (type === 'bigint') return Number.isSafeInteger(number.value) ? is(BigInt(number.value as number)) : undefined
  return invalidValue(`${text} would lose digits as a number`)
}

const isNo = (type: FieldType, text: string): Result<unknown> =>
  invalidValue(`${JSON.stringify(text.slice(0, 80))} is no ${type === 'json' ? 'JSON array or object' : type}`)

/** Booleans, seconds and 20260201 would give early 1970, and microseconds a year after 9999. */
export const isNoTime = (value: unknown): boolean =>
  typeof value === 'boolean' ||
  (typeof value === 'number' && value !== 0 && (Math.abs(value) < 1e10 || Math.abs(value) >= Date.UTC(10_000, 0)))

export const noTime = (value: unknown): string =>
  `${value} is no date; write it in ISO 8601, or as milliseconds since 1970`

/** How the values at one place of the documents are read. */
export interface Column {
  readonly reader: ColumnReader
  /** Undefined: text for a cell, and its own type for a value of JSON. */
  readonly type: FieldType | undefined
  /** No other type is tried. */
  readonly isFixed: boolean
  /** The type is that of other cells or documents, and not from `--type`. */
  readonly isInferred: boolean
}

export interface Reading extends DateOptions {
  readonly line: number
  /** For a value of JSON. Undefined: it is left out. */
  columnOf(path: Path, value: unknown): Column | undefined
}

/** Returns a value of JSON with each number as it is written: 1.10 is not "1.1". */
export type Written = () => unknown

export function writtenIn(json: string): Written {
  let parsed: Result<unknown> | undefined
  const tokens = /("[^"\\]*(?:\\.[^"\\]*)*")|-?\d[\d.e+-]*/gi
  return () => {
    parsed ??= parseJson(json.replace(tokens, (token, string) => string ?? `"${token}"`))
    return parsed.ok ? parsed.value : undefined
  }
}

/** The fields of an object, or the elements of a list. */
export function partsOf(path: Path, whole: unknown, reading: Reading, written?: Written): Field[] {
  const parts = Array.isArray(whole) ? [...whole.entries()] : isRecord(whole) ? Object.entries(whole) : []
  return parts.flatMap(([step, value]) => {
    const own = [...path, step]
    const column = reading.columnOf(own, value)
    const part = { value, isCell: false, written: () => fieldOf(written?.(), step) }
    return column === undefined ? [] : fieldAt(own, part, column, reading)
  })
}

export const rowOf = (fields: readonly Field[]): Field => ({
  path: [],
  isCell: false,
  meanings: [is({})].values(),
  as: () => is({}),
  note() {},
  partsOf: () => fields,
})

/** A value of JSON means itself first. Otherwise it is read as the cell with its text would be. */
export function fieldAt(
  path: Path,
  { value, isCell, written }: { readonly value: unknown; readonly isCell: boolean; readonly written?: Written },
  { reader, type, isFixed, isInferred }: Column,
  reading: Reading,
): Field {
  const own = typeOf(value)
  const hasText = own !== undefined && own !== 'json' && own !== 'date'
  const text = hasText ? String(value) : ''
  const readAs = (type: FieldType) => {
    if (type === own) return is(value)
    if (own === 'number' && type === 'string' && typeof written?.() === 'string') return is(written())
    // The decimal mark of the file does not apply to a number of JSON.
    if (own === 'number' && type === 'bigint') return Number.isSafeInteger(value) ? is(BigInt(text)) : undefined
    return hasText ? read({ text, line: reading.line }, type, reader, reading) : undefined
  }
  const refusal = (type: FieldType) => isNo(type, hasText ? text : valueToText(value))
  // A list cannot leave an element out.
  const missing = (typeof path.at(-1) === 'number' ? [null] : [undefined, null]).map(is)
  function* meanings(): Field['meanings'] {
    if (own === undefined) return void (yield* [is(value), ...missing.slice(0, -1)])
    if (isBlank(value)) {
      const isText = isFixed && type !== undefined ? type === 'string' || (!isCell && type === 'json') : !isCell
      return void (yield* isText ? [is(value), ...missing] : [...missing, is(value)])
    }
    // PostgreSQL and MySQL write a backslash of a text twice, so this is no text of theirs.
    if (isCell && text.trim() === '\\N' && (isInferred || type !== 'string')) return void (yield* missing.toReversed())
    const wouldChange = isInferred && (type === 'number' || type === 'bigint') && reader.isCode(text)
    if (wouldChange && isFixed && isCell) {
      const name = nameOf(path)
      const fix = `add --type "${name}=string" or "${name}=${type}"`
      return void (yield invalidValue(`${text} would change as a ${type}, which the stored documents have; ${fix}`))
    }
    // The type of a list is that of its elements.
    const first = wouldChange || Array.isArray(value) ? own : (type ?? own)
    if (isFixed && (first === 'string' || !isNull(text)))
      yield readAs(first) ??
        (!isCell && (first === 'json' || (isInferred && (first !== 'date' || own !== 'string')))
          ? is(value)
          : refusal(first))
    for (const one of isFixed ? [] : new Set([first, ...fieldTypes])) {
      const meaning = readAs(one)
      if (meaning !== undefined) yield meaning
    }
    if (isNull(text)) yield* missing.toReversed()
  }
  return {
    path,
    isCell,
    meanings: meanings(),
    as(type) {
      // The schema may take a number for the milliseconds of a date. 20260201 is no such text.
      if (type === 'date' && /^\d{13}$/.test(text)) return is(Number(text))
      if (type === 'date' && isNoTime(value)) return invalidValue(noTime(value))
      return readAs(type) ?? (own === 'string' || own === 'json' ? refusal(type) : is(value))
    },
    note: (kind, predicate) =>
      reader.once(reading.line, kind, `${text || 'a value'} in "${nameOf(path)}" ${predicate}`),
    partsOf: meaning => partsOf(path, meaning, reading, own === 'string' ? writtenIn(text) : written),
  }
}
