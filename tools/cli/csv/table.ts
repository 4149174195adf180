/**
 * Turns a CSV file with a header into the records of an import. Each row is a record or a problem,
 * and whatever else is left out or interpreted gets a note.
 */
import { invalidKey, invalidValue, type KeyPart, parseKey, parseValue } from '../../../src/index.ts'
import type { Result } from '../../../src/platform.ts'
import type { Destination, ImportedRecord, Input, Note, RecordOptions, RowReader } from '../import-input.ts'
import { textBytesMax } from '../text-input.ts'
import { ColumnReader, numbersOf } from './cells.ts'
import { columnOf, declaredSeparator, isBlank, type Layout, layoutOf, mayBeRows, namesOf } from './layout.ts'
import { type Cells, type CsvRecord, RecordReader } from './records.ts'

/** The layout and the decimal marks are taken from so many bytes, however they arrive. */
const sampleBytes = 256 * 1024
const byteOrderMark = Buffer.from('\ufeff')

export async function* inputsOfTable(
  chunks: AsyncIterable<Uint8Array>,
  options: RecordOptions,
  note: Note,
  destination?: Destination,
): AsyncGenerator<Input> {
  const wanted = destination ? [destination.key] : options.keyFields.length > 0 ? options.keyFields : ['key', 'value']
  let reading: { readonly layout: Layout; readonly reader: RecordReader } | undefined
  let table: Table | undefined
  for await (const { bytes, isLast } of blocksOf(chunks)) {
    if (reading === undefined) {
      const sample = { bytes: bytes.subarray(0, sampleBytes), isWhole: isLast && bytes.length <= sampleBytes }
      const layout = layoutOf(sample, wanted, options.quotes)
      reading = { layout, reader: new RecordReader(layout.dialect, textBytesMax) }
    }
    for (const record of reading.reader.add(bytes, isLast)) {
      const { number } = record
      if (isBlank(record)) continue
      if (number < reading.layout.header) {
        if (destination !== undefined && 'problem' in record)
          return yield { number, bytes: 0, record: invalidValue(record.problem) }
        const text = 'cells' in record ? record.source.toString() : record.problem
        if (declaredSeparator(text) !== undefined) continue
        if (destination !== undefined && mayBeRow(record, reading.layout))
          yield {
            number,
            bytes: 0,
            record: invalidValue(`the row is above the header (line ${reading.layout.header})`),
          }
        else note(number, `skipped above the header: ${shown(text)}`)
      } else if ('problem' in record) yield { number, bytes: 0, record: invalidValue(record.problem) }
      else if (table === undefined) {
        const names = namesOf(record)
        const twice = names.find((name, at) => name !== '' && names.indexOf(name) !== at)
        if (twice !== undefined)
          return yield { number, bytes: 0, record: invalidValue(`the header has two columns named "${twice}"`) }
        table = new Table(record, reading.layout, options, note, destination)
        if (table.documents?.ok === false) return yield { number, bytes: 0, record: table.documents }
      } else if (table.isHeader(record)) note(number, 'skipped, because it repeats the header')
      else yield { number, bytes: record.source.length, record: await table.recordOf(record) }
    }
  }
}

/** The first block has the whole sample. Without a byte-order mark, and without a final Ctrl-Z. */
async function* blocksOf(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<{ bytes: Buffer; isLast: boolean }> {
  let held: Uint8Array[] = []
  let heldBytes = 0
  let isFirst = true
  const take = (): Buffer => {
    const bytes = Buffer.concat(held)
    const from = isFirst && byteOrderMark.equals(bytes.subarray(0, 3)) ? 3 : 0
    held = []
    heldBytes = 0
    isFirst = false
    return bytes.subarray(from)
  }
  for await (const chunk of chunks) {
    if (chunk.length === 0) continue
    if (heldBytes >= sampleBytes + byteOrderMark.length) yield { bytes: take(), isLast: false }
    held.push(chunk)
    heldBytes += chunk.length
  }
  const bytes = take()
  yield { bytes: bytes.at(-1) === 0x1a ? bytes.subarray(0, -1) : bytes, isLast: true }
}

/** A title fills fewer cells than the table has columns. */
function mayBeRow(record: CsvRecord, { rows }: Layout): boolean {
  const width = rows.find(row => 'cells' in row)?.cells.length ?? 0
  return 'cells' in record && record.cells.filter(cell => cell.trim() !== '').length >= Math.max(2, width)
}

function shown(text: string): string {
  const trimmed = text.replace(/^[\s,;|]+/, '').slice(0, 80)
  return JSON.stringify(trimmed.replace(/[\s,;|]+$/, ''))
}

class Table {
  /** Undefined if the rows become keys and values. */
  readonly documents: Result<RowReader> | undefined
  private readonly header: number
  private readonly names: readonly string[]
  private readonly layout: Layout
  private readonly options: RecordOptions
  private readonly note: Note
  private readonly columns: readonly ColumnReader[]
  /** Undefined for a column that the header lacks. */
  private readonly keyColumns: readonly (number | undefined)[]
  private line = 0
  private hasDoubtedQuotes = false

  constructor(header: Cells, layout: Layout, options: RecordOptions, note: Note, destination: Destination | undefined) {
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
    const rows = layout.rows.flatMap(row => ('cells' in row && row.cells.length >= names.length ? [row.cells] : []))
    const cells = names.map((_, at) =>
      destination || options.typed || keyFields.length === 0 ? rows.map(row => row[at]!) : [],
    )
    const numbers = numbersOf(cells, dialect.separator, decimal)
    this.columns = names.map(
      (name, at) => new ColumnReader(name, numbers[at]!, cells[at]!, text => note(this.line, text)),
    )
    if (quotes === 'auto' && !dialect.quotes)
      note(this.header, 'quotation marks are read as plain text; if they enclose cells, add --quotes on')
    this.documents = destination?.ofTable(
      names.map((name, at) => ({ name, sample: cells[at]!, reader: this.columns[at]! })),
    )
    const others = names.filter((name, at) => name !== '' && !this.keyColumns.includes(at))
    if (!destination && keyFields.length === 0 && !this.keyColumns.includes(undefined) && others.length > 0)
      note(this.header, `only "key" and "value" are stored, and not: ${others.join(', ')}; --key stores whole rows`)
  }

  /** Files that were joined have their header several times. */
  isHeader({ cells }: Cells): boolean {
    return cells.length > 1 && this.names.every((name, at) => cells[at]?.trim() === name)
  }

  recordOf(row: Cells): Result<ImportedRecord> | ReturnType<RowReader> {
    const { names, keyColumns, options } = this
    const { cells } = row
    this.line = row.number
    const missing = keyColumns.indexOf(undefined)
    if (missing >= 0) {
      const has = `the header (line ${this.header}) has: ${names.filter(name => name !== '').join(', ')}`
      const name = options.keyFields[missing]
      if (name === undefined) return invalidKey(`name the columns that are the key, as in --key id; ${has}`)
      return invalidKey(`there is no column ${JSON.stringify(name)}; ${has}`)
    }
    const surplus = cells.findIndex((cell, at) => cell.trim() !== '' && (names[at] ?? '') === '')
    if (surplus >= 0) return invalidValue(`column ${surplus + 1} has no name in the header (line ${this.header})`)
    if (cells.length <= names.findLastIndex(name => name !== ''))
      return invalidValue(`the row has ${cells.length} cells, and the header (line ${this.header}) has ${names.length}`)
    if (!this.hasDoubtedQuotes && options.quotes === 'auto' && mayBeRows(row, this.layout.dialect.separator)) {
      this.hasDoubtedQuotes = true
      this.note(row.number, 'a quoted cell joins this line with the next; if they are rows, add --quotes off')
    }
    if (this.documents?.ok) return this.documents.value(cells)
    return options.keyFields.length === 0 ? this.pairOf(cells) : this.wholeRowOf(cells)
  }

  /** The columns "key" and "value" are read as the arguments of `put`. */
  private pairOf(cells: readonly string[]): Result<ImportedRecord> {
    const [keyAt, valueAt] = this.keyColumns as [number, number]
    const key = parseKey(cells[keyAt]!)
    if (!key.ok) return key
    const [column, cell] = [this.columns[valueAt]!, cells[valueAt]!]
    const value =
      this.options.typed && !/^\s*[{["]/.test(cell) ? column.typed(cell) : (column.number(cell) ?? parseValue(cell))
    if (!value.ok) return value
    return { ok: true, value: { key: [...this.options.prefix, ...(key.value as KeyPart[])], value: value.value } }
  }

  private wholeRowOf(cells: readonly string[]): Result<ImportedRecord> {
    const { names, options } = this
    const values: unknown[] = []
    for (const [at, column] of this.columns.entries()) {
      const value = options.typed && names[at] !== '' ? column.typed(cells[at]!) : undefined
      if (value?.ok === false) return value
      values.push(value === undefined ? cells[at] : value.value)
    }
    const key = [...options.prefix]
    for (const at of this.keyColumns as number[]) {
      // Rows without a key would all become one record.
      if (cells[at]!.trim() === '') return invalidKey(`the column ${JSON.stringify(names[at])} is empty`)
      if (typeof values[at] === 'object')
        return invalidKey(`the column ${JSON.stringify(names[at])} cannot be part of a key`)
      key.push(values[at] as KeyPart)
    }
    const lacksNumber = (at: number): boolean => this.columns[at]!.hasNumbers && cells[at]!.trim() === ''
    const fields = names.flatMap((name, at) => (name === '' || lacksNumber(at) ? [] : [[name, values[at]] as const]))
    return { ok: true, value: { key, value: Object.fromEntries(fields) } }
  }
}
