/**
 * Turns a CSV file with a header into the records of an import. Each row is a record or a problem,
 * and whatever else is left out or interpreted gets a note.
 */
import { invalidKey, invalidValue, type KeyPart, parseKey, parseValue } from '../../../src/index.ts'
import type { Result } from '../../../src/platform.ts'
import type { Destination, ImportedRecord, Input, Note, RecordOptions, RowReader } from '../import-input.ts'
import { Spool } from '../spool.ts'
import { withHead } from '../text-input.ts'
import { type LastRow, noteTotal } from '../total-row.ts'
import { ColumnReader, numbersOf } from './cells.ts'
import { Census, isLetterCode } from './census.ts'
import { marksOf } from './column-marks.ts'
import {
  columnOf,
  declaredSeparator,
  isBlank,
  type Layout,
  layoutOf,
  mayBeRows,
  namesOf,
  repeatsHeader,
} from './layout.ts'
import { isNamedNull, padded } from './missing-cells.ts'
import type { Cells, CsvRecord } from './records.ts'
import { blocksOf, mayBeUnquoted, type Survey, surveyOf } from './survey.ts'

/** The header is looked for in this many bytes, however they arrive. */
const headBytes = 256 * 1024

/** @param again Gives the same bytes once more. Undefined for a pipe. */
export async function* inputsOfTable(
  chunks: AsyncGenerator<Uint8Array>,
  again: (() => AsyncGenerator<Uint8Array>) | undefined,
  options: RecordOptions,
  note: Note,
  destination?: Destination,
): AsyncGenerator<Input> {
  const { keyFields, quotes, typed } = options
  const wanted = destination ? [destination.key] : keyFields.length > 0 ? keyFields : ['key', 'value']
  const { head, all } = await withHead(chunks, ({ length }) => length > headBytes)
  const layout = layoutOf({ bytes: head.subarray(0, headBytes), isWhole: head.length <= headBytes }, wanted, quotes)
  if (!destination && !typed && keyFields.length > 0 && !mayBeUnquoted(layout, quotes))
    return yield* inputsOf(all, { ...layout, columns: [] }, options, note, destination)
  const spool = new Spool()
  try {
    if (again === undefined) await spool.fill(all)
    const survey = await surveyOf(() => again?.() ?? spool.read(), layout, options)
    yield* inputsOf(again ? all : spool.read(), { ...layout, ...survey }, options, note, destination)
  } finally {
    await Promise.all([spool.close(), chunks.return(undefined)])
  }
}

async function* inputsOf(
  chunks: AsyncIterable<Uint8Array>,
  layout: Layout & Survey,
  options: RecordOptions,
  note: Note,
  destination: Destination | undefined,
): AsyncGenerator<Input> {
  let table: Table | undefined
  let last: LastRow | undefined
  for await (const records of blocksOf(chunks, layout.dialect)) {
    for (const record of records) {
      const { number } = record
      if (isBlank(record)) continue
      if (number < layout.header) {
        if (destination !== undefined && 'problem' in record)
          return yield { number, bytes: 0, record: invalidValue(record.problem) }
        const text = 'cells' in record ? record.source.toString() : record.problem
        if (declaredSeparator(text) !== undefined) continue
        if (destination !== undefined && mayBeRow(record, layout))
          yield {
            number,
            bytes: 0,
            record: invalidValue(`the row is above the header (line ${layout.header})`),
          }
        else note(number, `skipped above the header: ${shown(text)}`)
      } else if ('problem' in record) yield { number, bytes: 0, record: invalidValue(record.problem) }
      else if (table === undefined) {
        const names = namesOf(record)
        const twice = names.find((name, at) => name !== '' && names.indexOf(name) !== at)
        if (twice !== undefined)
          return yield { number, bytes: 0, record: invalidValue(`the header has two columns named "${twice}"`) }
        table = new Table(record, layout, options, note, destination)
        if (table.documents?.ok === false) return yield { number, bytes: 0, record: table.documents }
      } else if (repeatsHeader(record, table.names)) note(number, 'skipped, because it repeats the header')
      else {
        last = record
        yield { number, bytes: record.source.length, record: table.recordOf(record) }
      }
    }
  }
  noteTotal(last, note)
}

/** A title fills fewer cells than the table has columns. */
function mayBeRow(record: CsvRecord, { names }: Layout): boolean {
  return 'cells' in record && record.cells.filter(cell => cell.trim() !== '').length >= Math.max(2, names.length)
}

function shown(text: string): string {
  const trimmed = text.replace(/^[\s,;|]+/, '').slice(0, 80)
  return JSON.stringify(trimmed.replace(/[\s,;|]+$/, ''))
}

class Table {
  /** Undefined if the rows become keys and values. */
  readonly documents: Result<RowReader> | undefined
  private readonly header: number
  readonly names: readonly string[]
  private readonly layout: Layout
  private readonly options: RecordOptions
  private readonly note: Note
  private readonly columns: readonly ColumnReader[]
  /** Undefined for a column that the header lacks. */
  private readonly keyColumns: readonly (number | undefined)[]
  private readonly noted = new Set<string>()

  constructor(
    header: Cells,
    layout: Layout & Survey,
    options: RecordOptions,
    note: Note,
    destination: Destination | undefined,
  ) {
    const names = namesOf(header)
    const { keyFields, decimal, quotes } = options
    const { dialect } = layout
    this.header = header.number
    this.names = names
    this.layout = layout
    this.options = options
    this.note = note
    const wanted = keyFields.length > 0 ? keyFields : ['key', 'value']
    this.keyColumns = destination ? [] : wanted.map(name => columnOf(names, name))
    const cells = names.map((_, at) => layout.columns[at] ?? new Census())
    const numbers = numbersOf(cells, dialect.separator, decimal)
    this.columns = names.map(
      (name, at) => new ColumnReader(name, numbers[at]!, cells[at]!, note, this.keyColumns.includes(at)),
    )
    if (quotes === 'auto' && !dialect.quotes)
      note(this.header, 'quotation marks are read as plain text; if they enclose cells, add --quotes on')
    const marks = decimal === undefined ? marksOf(cells, dialect.separator) : []
    this.documents = destination?.ofTable(
      names.map((name, at) => ({ name, census: cells[at]!, reader: this.columns[at]!, own: marks[at] })),
    )
    const others = names.filter((name, at) => name !== '' && !this.keyColumns.includes(at))
    if (!destination && keyFields.length === 0 && !this.keyColumns.includes(undefined) && others.length > 0)
      note(this.header, `only "key" and "value" are stored, and not: ${others.join(', ')}; --key stores whole rows`)
  }

  recordOf(row: Cells): Result<ImportedRecord> | ReturnType<RowReader> {
    const { names, keyColumns, options } = this
    const width = names.findLastIndex(name => name !== '') + 1
    const cells = padded(row.cells, width, options)
    const missing = keyColumns.indexOf(undefined)
    if (missing >= 0) {
      const has = `the header (line ${this.header}) has: ${names.filter(name => name !== '').join(', ')}`
      const name = options.keyFields[missing]
      if (name === undefined) return invalidKey(`name the columns that are the key, as in --key id; ${has}`)
      return invalidKey(`there is no column ${JSON.stringify(name)}; ${has}`)
    }
    const surplus = cells.findIndex((cell, at) => cell.trim() !== '' && (names[at] ?? '') === '')
    if (surplus >= 0) return invalidValue(`column ${surplus + 1} has no name in the header (line ${this.header})`)
    if (cells.length < width)
      return invalidValue(
        `the row has ${cells.length} cells, and the header (line ${this.header}) has ${names.length}; if the file leaves out empty cells at the end of a row, add --pad-rows`,
      )
    if (cells !== row.cells)
      this.noteOnce(
        row,
        row.cells.length === 1
          ? 'a line with a single cell is read as a row; check that it is no footer'
          : 'short rows get empty cells at their end, from this one on',
      )
    if (options.quotes === 'auto' && mayBeRows(row, this.layout.dialect.separator))
      this.noteOnce(row, 'a quoted cell joins this line with the next; if they are rows, add --quotes off')
    if (this.documents?.ok) return this.documents.value(cells, row.number)
    const nullKey = keyColumns.slice(0, options.keyFields.length || 1).find(at => isNamedNull(cells[at!]!, options))
    if (nullKey !== undefined) return invalidKey(`the column ${JSON.stringify(names[nullKey])} has no value, by --null`)
    return options.keyFields.length === 0 ? this.pairOf(cells, row.number) : this.wholeRowOf(cells, row.number)
  }

  private noteOnce({ number }: Cells, text: string): void {
    if (!this.noted.has(text)) this.note(number, text)
    this.noted.add(text)
  }

  /** The columns "key" and "value" are read as the arguments of `put`. */
  private pairOf(cells: readonly string[], number: number): Result<ImportedRecord> {
    const [keyAt, valueAt] = this.keyColumns as [number, number]
    const isCode = this.options.typed && isLetterCode(cells[keyAt]!)
    const key = parseKey(isCode ? JSON.stringify([cells[keyAt]!.trim()]) : cells[keyAt]!)
    if (!key.ok) return key
    const column = this.columns[valueAt]!
    const cell = isNamedNull(cells[valueAt]!, this.options) ? 'null' : cells[valueAt]!
    const value =
      this.options.typed && !/^\s*[{["]/.test(cell)
        ? column.typed(cell, number)
        : (column.number(cell, number) ?? parseValue(cell))
    if (!value.ok) return value
    column.noteNullMark(value.value, number)
    return { ok: true, value: { key: [...this.options.prefix, ...(key.value as KeyPart[])], value: value.value } }
  }

  private wholeRowOf(cells: readonly string[], number: number): Result<ImportedRecord> {
    const { names, options } = this
    const values: unknown[] = []
    for (const [at, column] of this.columns.entries()) {
      if (isNamedNull(cells[at] ?? '', options)) {
        values.push(null)
        continue
      }
      const value = options.typed && names[at] !== '' ? column.typed(cells[at]!, number) : undefined
      if (value?.ok === false) return value
      values.push(value === undefined ? cells[at] : value.value)
      column.noteNullMark(values[at], number)
    }
    const key = [...options.prefix]
    for (const at of this.keyColumns as number[]) {
      // Rows without a key would all become one record.
      if (cells[at]!.trim() === '') return invalidKey(`the column ${JSON.stringify(names[at])} is empty`)
      if (typeof values[at] === 'object')
        return invalidKey(`the column ${JSON.stringify(names[at])} cannot be part of a key`)
      key.push(values[at] as KeyPart)
    }
    const lacksNumber = (at: number): boolean =>
      options.typed && values[at] !== null && this.columns[at]!.hasNumbers && cells[at]!.trim() === ''
    const fields = names.flatMap((name, at) => (name === '' || lacksNumber(at) ? [] : [[name, values[at]] as const]))
    return { ok: true, value: { key, value: Object.fromEntries(fields) } }
  }
}
