/** What a cell of CSV, or a value of JSON, can mean as the field of a document. */
import { invalidValue, parseValue } from '../../../src/index.ts'
import type { Result } from '../../../src/platform.ts'
import type { ColumnReader } from '../csv/cells.ts'
import { isCode, isJson, isNull } from '../csv/census.ts'
import { type DateOptions, dateOf } from '../csv/dates.ts'
import { type FieldType, fieldTypes } from '../import-input.ts'

export interface Field {
  readonly name: string
  /** The likeliest meaning first. The value `undefined` leaves the field out. */
  readonly meanings: Iterator<Result<unknown>, undefined>
  /** Its meaning if it must have this type. */
  as(type: FieldType): Result<unknown>
}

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
    // Spreadsheets write these in their own language.
    if (/^(?:true|t|yes|y|1|wahr|vrai|verdadero|vero)$/i.test(text.trim())) return is(true)
    return /^(?:false|f|no|n|0|falsch|faux|falso)$/i.test(text.trim()) ? is(false) : undefined
  }
  const number = column.requiredNumber(text, line)
  if (!number?.ok || typeof number.value === type) return number
  if (type === 'bigint') return Number.isSafeInteger(number.value) ? is(BigInt(number.value as number)) : undefined
  return invalidValue(`${text} would lose digits as a number`)
}

const isNo = (type: FieldType, text: string): Result<unknown> =>
  invalidValue(`${JSON.stringify(text.slice(0, 80))} is no ${type === 'json' ? 'JSON array or object' : type}`)

export interface Column {
  readonly name: string
  readonly reader: ColumnReader
  /** Undefined: text. */
  readonly type: FieldType | undefined
  /** No other type is tried. */
  readonly isFixed: boolean
  /** The type is that of other cells or documents, and not from `--type`. */
  readonly isInferred: boolean
}

export function fieldOfCell(
  cell: Cell,
  { name, reader, type, isFixed, isInferred }: Column,
  options: DateOptions,
): Field {
  const { text } = cell
  const as = (type: FieldType) => read(cell, type, reader, options) ?? isNo(type, text)
  function* meanings(): Field['meanings'] {
    const wouldChange = isInferred && (type === 'number' || type === 'bigint') && isCode(text)
    if (wouldChange && isFixed) {
      yield invalidValue(
        `${text} would lose its beginning as a ${type}, which the stored documents have; add --type "${name}=string" or "${name}=${type}"`,
      )
      return
    }
    const first = wouldChange ? 'string' : (type ?? 'string')
    if (text.trim() === '') {
      if (isFixed && type === 'string') yield is(text)
      yield* [undefined, null, text].map(is)
      return
    }
    if (isFixed && (first === 'string' || !isNull(text))) yield as(first)
    for (const one of isFixed ? [] : new Set([first, ...fieldTypes])) {
      const meaning = read(cell, one, reader, options)
      if (meaning !== undefined) yield meaning
    }
    if (isNull(text)) yield* [null, undefined].map(is)
  }
  return { name, meanings: meanings(), as }
}

/** JSON has types of its own, except for dates and bigints. */
export function fieldOfJson(name: string, value: unknown, type: FieldType | undefined, options: DateOptions): Field {
  function converted(type: FieldType | undefined): Result<unknown> | undefined {
    if (type === 'date' && typeof value === 'string') return dateOf(value, options) ?? isNo(type, value)
    const isInteger = typeof value === 'string' ? /^-?\d{1,1000}$/.test(value) : Number.isSafeInteger(value)
    return type === 'bigint' && isInteger ? is(BigInt(value as string | number)) : undefined
  }
  function* meanings(): Field['meanings'] {
    yield converted(type) ?? is(value)
    const other = (typeof value === 'string' ? dateOf(value, options) : undefined) ?? converted('bigint')
    if (other !== undefined) yield other
  }
  return { name, meanings: meanings(), as: type => converted(type) ?? is(value) }
}
