/** What a cell of CSV, or a value of JSON, can mean as the field of a document. */
import { fieldOf, isRecord, type Path } from '../../../src/app/collections/format/values.ts'
import { invalidValue, parseJson, valueFromJson, valueToText } from '../../../src/index.ts'
import type { Result } from '../../../src/platform.ts'
import type { ColumnReader } from '../csv/cells.ts'
import { isCode, isJson, isNull } from '../csv/census.ts'
import { lacksMark } from '../csv/column-marks.ts'
import type { DateOptions } from '../csv/dates.ts'
import type { DecimalMark } from '../csv/notation.ts'
import type { TimeColumn } from '../csv/time-census.ts'
import { fromExtendedJson } from '../extended-json.ts'
import { type FieldType, fieldTypes } from '../import-input.ts'
import { dayOf, timeOf } from './times.ts'

export interface Field {
  readonly path: Path
  /** The field is the text of a CSV cell, and so has no type of its own. */
  readonly isCell: boolean
  /** The cell, or a value of JSON as text. Empty for a list or an object. */
  readonly text: string
  /** The likeliest meaning first. The value `undefined` leaves the field out. */
  readonly meanings: Iterator<Result<unknown>, undefined>
  /** The field's meaning if the schema converts it to this type. */
  as(type: FieldType): Result<unknown>
  /** The milliseconds if the field must be a date. Undefined if it has no number. */
  asTime(): Result<number> | undefined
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

export const isNumeric = (type: FieldType | undefined): boolean => type === 'number' || type === 'bigint'

interface Cell {
  readonly text: string
  readonly line: number
  readonly zone: DateOptions['zone']
}

/** Undefined if the text does not look like this type. */
function read(
  { text, line, zone }: Cell,
  type: Exclude<FieldType, 'date'>,
  column: ColumnReader,
): Result<unknown> | undefined {
  if (type === 'string') return is(text)
  if (type === 'json') {
    const parsed = isJson(text) ? parseJson(text) : undefined
    if (!parsed?.ok) return undefined
    const json = fromExtendedJson(parsed.value, text, { note: note => column.once(line, 'extended', note) })
    return json.ok ? valueFromJson(json.value, zone) : json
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
  return invalidValue(`${text} would lose digits as a number; give the field the type bigint or string`)
}

const spellings: Partial<Record<FieldType, string>> = {
  string: 'write it as text',
  boolean: 'write true or false',
  date: 'write it in ISO 8601',
}

export function isNo(type: FieldType, text: string, otherFix = ''): string {
  const name = type === 'json' ? 'JSON array or object' : type
  return `${JSON.stringify(text.slice(0, 80))} is no ${name}; ${spellings[type] ?? 'correct it'}${otherFix}`
}

/** `2026-02` and `0x10` may be names. They count only where the schema converts them itself. */
function converted(text: string, type: FieldType): Result<unknown> | undefined {
  if (type === 'date') return /^(?:1[89]|20)\d\d(?:-(?:0[1-9]|1[0-2]))?$/.test(text) ? is(new Date(text)) : undefined
  return type === 'number' && text.trim() !== '' && Number.isSafeInteger(Number(text)) ? is(Number(text)) : undefined
}

/** How the values at one place of the documents are read. */
export interface Column {
  readonly reader: ColumnReader
  /** Undefined: text for a cell, and its own type for a value of JSON. */
  readonly type: FieldType | undefined
  /** No other type is tried. */
  readonly isFixed: boolean
  /** The type is that of other cells or documents, and not from `--type`. */
  readonly isInferred: boolean
  /** The one decimal mark of the cells, if their type is inferred. */
  readonly mark?: DecimalMark | undefined
}

export interface Reading extends DateOptions {
  readonly line: number
  /** For a value of JSON. Undefined: it is left out. */
  columnOf(path: Path, value: unknown): Column | undefined
  /** What all rows have at this place. Asking may cost a pass over the input. */
  timesAt(path: Path): TimeColumn
}

/** Returns a value of JSON with each number as it is written: 1.10 is not "1.1". */
export type Written = () => unknown

export function writtenIn(json: string): Written {
  let parsed: Result<unknown> | undefined
  const extended = /\{\s*"\$number(?:Int|Long|Double|Decimal)"\s*:\s*("[^"]*")\s*\}/g
  const tokens = /("[^"\\]*(?:\\.[^"\\]*)*")|-?\d[\d.e+-]*/gi
  return () => {
    parsed ??= parseJson(json.replace(extended, '$1').replace(tokens, (token, string) => string ?? `"${token}"`))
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
  text: '',
  meanings: [is({})].values(),
  as: () => is({}),
  asTime: () => undefined,
  note() {},
  partsOf: () => fields,
})

/** A value of JSON means itself first. Otherwise it is read as the cell with its text would be. */
export function fieldAt(
  path: Path,
  { value, isCell, written }: { readonly value: unknown; readonly isCell: boolean; readonly written?: Written },
  { reader, type, isFixed, isInferred, mark }: Column,
  reading: Reading,
): Field {
  const own = typeOf(value)
  const hasText = own !== undefined && own !== 'json' && own !== 'date'
  const text = hasText ? String(value) : ''
  const note: Field['note'] = (kind, predicate) =>
    reader.once(reading.line, kind, `${text.slice(0, 80) || 'a value'} in "${nameOf(path)}" ${predicate}`)
  const asTime = (isCoerced = true) => timeOf(value, isCoerced, () => reading.timesAt(path), note)
  const readAs = (type: FieldType) => {
    if (type === own) return is(value)
    if (type === 'date') return hasText ? dayOf(text, reading, () => reading.timesAt(path), note) : undefined
    if (own === 'number' && type === 'string' && typeof written?.() === 'string') return is(written())
    // The decimal mark of the file does not apply to a number of JSON.
    if (own === 'number' && type === 'bigint') return Number.isSafeInteger(value) ? is(BigInt(text)) : undefined
    return hasText ? read({ text, line: reading.line, zone: reading.zone }, type, reader) : undefined
  }
  const refusal = (type: FieldType, otherFix = '') =>
    invalidValue(isNo(type, hasText ? text : valueToText(value), otherFix))
  /** The meanings in the only type that is tried. */
  function* fixed(type: FieldType): Generator<Result<unknown>> {
    const meaning = readAs(type)
    if (meaning !== undefined) return yield meaning
    if (!isCell && (type === 'json' || (isInferred && (type !== 'date' || own !== 'string')))) return yield is(value)
    const time = type === 'date' ? asTime(false) : undefined
    if (!time?.ok) return yield time ?? refusal(type, `, or give "${nameOf(path)}" another --type`)
    yield is(new Date(time.value))
    // The schema may make the date itself, and take only the number.
    if (own === 'number') yield is(value)
  }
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
    const isNumber = isInferred && isNumeric(type)
    const hasOtherMark = isNumber && mark !== undefined && lacksMark(text, mark)
    const wouldChange = hasOtherMark || (isNumber && isCode(text))
    if (wouldChange && isFixed && isCell) {
      const name = nameOf(path)
      const cause = hasOtherMark
        ? `is no number with a decimal ${mark}, which its column has`
        : `would change as a ${type}, which the stored documents have`
      return void (yield invalidValue(`${text} ${cause}; add --type "${name}=string" or "${name}=${type}"`))
    }
    // The type of a list is that of its elements.
    const first = wouldChange || Array.isArray(value) ? own : (type ?? own)
    if (isFixed && (first === 'string' || !isNull(text))) yield* fixed(first)
    for (const one of isFixed ? [] : new Set([first, ...fieldTypes])) {
      const meaning = readAs(one)
      if (meaning !== undefined) yield meaning
    }
    if (isNull(text)) yield* missing.toReversed()
  }
  return {
    path,
    isCell,
    text,
    meanings: meanings(),
    as: type =>
      readAs(type) ?? (own === 'string' || own === 'json' ? (converted(text, type) ?? refusal(type)) : is(value)),
    asTime,
    note,
    partsOf: meaning => partsOf(path, meaning, reading, own === 'string' ? writtenIn(text) : written),
  }
}
