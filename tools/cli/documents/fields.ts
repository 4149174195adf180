/** What a cell of CSV, or a value of JSON, can mean as the field of a document. */
import { invalidValue, parseValue } from '../../../src/index.ts'
import type { Result } from '../../../src/platform.ts'
import { type ColumnReader, isNumber } from '../csv/cells.ts'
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

const isBoolean = (text: string): boolean => /^\s*(?:true|false)\s*$/i.test(text)
const isJson = (text: string): boolean => /^\s*[[{]/.test(text)
const isNull = (text: string): boolean => /^\s*(?:null|NULL|\\N)\s*$/.test(text)

/** The type that at least half of these cells have. Undefined if all are empty. */
export function typeOfCells(cells: readonly string[]): FieldType | undefined {
  const filled = cells.filter(cell => cell.trim() !== '' && !isNull(cell))
  if (filled.length === 0) return undefined
  // One postal code with a leading zero shows that the others are no numbers either.
  if (filled.some(cell => /^\s*0\d+\s*$/.test(cell))) return 'string'
  const most = (test: (cell: string) => boolean): boolean => 2 * filled.filter(test).length >= filled.length
  if (most(isNumber)) return filled.some(isLongInteger) ? 'bigint' : 'number'
  if (most(isBoolean)) return 'boolean'
  return most(cell => isJson(cell) && parseValue(cell).ok) ? 'json' : 'string'
}

const isLongInteger = (cell: string): boolean => /^\s*-?\d+\s*$/.test(cell) && !Number.isSafeInteger(Number(cell))

/** Undefined if the text does not look like this type. */
function read(text: string, type: FieldType, column: ColumnReader, options: DateOptions): Result<unknown> | undefined {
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
  const number = column.requiredNumber(text)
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
}

export function fieldOfCell(text: string, { name, reader, type, isFixed }: Column, options: DateOptions): Field {
  const as = (type: FieldType) => read(text, type, reader, options) ?? isNo(type, text)
  function* meanings(): Field['meanings'] {
    const first = type ?? 'string'
    if (text.trim() === '') {
      if (isFixed && type === 'string') yield is(text)
      yield* [undefined, null, text].map(is)
      return
    }
    if (isFixed && (first === 'string' || !isNull(text))) yield as(first)
    for (const one of isFixed ? [] : new Set([first, ...fieldTypes])) {
      const meaning = read(text, one, reader, options)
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
