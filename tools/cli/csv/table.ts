/**
 * Turns a CSV file with a header into the records of an import. Each row is a record or a problem,
 * and whatever else is left out or interpreted gets a note.
 */
import { invalidValue } from '../../../src/index.ts'
import type { Result } from '../../../src/platform.ts'
import { endMark, strayEndMark } from '../end-mark.ts'
import type { Destination, HeaderFault, Input, Note, RecordOptions, RowReader } from '../import-input.ts'
import { Spool } from '../spool.ts'
import { withHead } from '../text-input.ts'
import { type LastRow, noteTotal } from '../total-row.ts'
import { ColumnReader, numbersOf } from './cells.ts'
import { Census } from './census.ts'
import { marksOf } from './column-marks.ts'
import { hasStrayEndMark, kindsIn, refusingTitles } from './joined.ts'
import { keyRowsOf } from './key-rows.ts'
import { declaredSeparator, distinct, isBlank, type Layout, layoutOf, mayBeRows, namesOf } from './layout.ts'
import { padded } from './missing-cells.ts'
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
): AsyncGenerator<Input | HeaderFault> {
  const { keyFields, quotes, typed, type } = options
  const wanted = destination ? [destination.key] : keyFields.length > 0 ? keyFields : ['key', 'value']
  const { head, all } = await withHead(chunks, ({ length }) => length > headBytes)
  const layout = layoutOf({ bytes: head.subarray(0, headBytes), isWhole: head.length <= headBytes }, wanted, quotes)
  if (!destination && !typed && !type?.size && keyFields.length > 0 && !mayBeUnquoted(layout, quotes))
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
): AsyncGenerator<Input | HeaderFault> {
  const kindOf = kindsIn(layout)
  let table: Table | undefined
  let last: LastRow | undefined
  for await (const records of refusingTitles(blocksOf(chunks, layout.dialect), layout)) {
    for (const record of records) {
      const { number } = record
      if (isBlank(record)) continue
      if (number < layout.header) {
        if (destination !== undefined && 'problem' in record) return yield { number, fault: record.problem }
        const text = 'cells' in record ? record.source.toString() : record.problem
        if (declaredSeparator(text) !== undefined) continue
        if (destination !== undefined && mayBeRow(record, layout))
          yield {
            number,
            bytes: 0,
            record: invalidValue(`the row is above the header (line ${layout.header})`),
          }
        else note(number, `skipped above the header: ${shown(text)}`)
      } else if ('problem' in record) {
        if (kindOf(record) === 'other header') return yield { number, fault: otherHeader(layout) }
        yield { number, bytes: 0, record: invalidValue(record.problem) }
      } else if (table === undefined) {
        const read = rowReaderOf(record, layout, options, note, destination)
        if (!read.ok) return yield { number, fault: read.error.message }
        table = new Table(record, read.value, layout, options, note)
      } else {
        const kind = kindOf(record)
        if (kind === 'other header') return yield { number, fault: otherHeader(layout) }
        if (kind === 'row') {
          last = record
          yield { number, bytes: record.source.length, record: table.recordOf(record) }
        } else note(number, `skipped, because it repeats the ${kind}`)
      }
    }
  }
  noteTotal(last, note)
}

const otherHeader = ({ header }: Layout): string =>
  `this second header has other columns than line ${header}, or another order; import the rest as a file of its own`

/** A title fills fewer cells than the table has columns. */
function mayBeRow(record: CsvRecord, { names }: Layout): boolean {
  return 'cells' in record && record.cells.filter(cell => cell.trim() !== '').length >= Math.max(2, names.length)
}

function shown(text: string): string {
  const trimmed = text.replace(/^[\s,;|]+/, '').slice(0, 80)
  return JSON.stringify(trimmed.replace(/[\s,;|]+$/, ''))
}

function rowReaderOf(
  header: Cells,
  { dialect, columns: surveyed }: Survey,
  options: RecordOptions,
  note: Note,
  destination: Destination | undefined,
): Result<RowReader> {
  const { decimal, quotes } = options
  const noteHeader = (text: string): void => note(header.number, text)
  const written = namesOf(header)
  const names = distinct(written)
  for (const [at, name] of names.entries())
    if (name !== written[at]) noteHeader(`the header repeats "${written[at]}", so column ${at + 1} is named "${name}"`)
  if (quotes === 'auto' && !dialect.quotes)
    noteHeader('quotation marks are read as plain text; if they enclose cells, add --quotes on')
  const cells = names.map((_, at) => surveyed[at] ?? new Census())
  const numbers = numbersOf(cells, dialect.separator, decimal)
  const marks = decimal === undefined ? marksOf(cells, dialect.separator) : []
  const columns = cells.map((census, at) => {
    const name = names[at]!
    return { name, census, reader: new ColumnReader(name, numbers[at]!, census, note), own: marks[at] }
  })
  return destination?.ofTable(columns) ?? keyRowsOf(columns, options, noteHeader)
}

/** Checks that the cells of a row are in their columns, before they are read. */
class Table {
  private readonly names: readonly string[]
  private readonly read: RowReader
  private readonly layout: Layout
  private readonly options: RecordOptions
  private readonly note: Note
  private readonly noted = new Set<string>()

  constructor(header: Cells, read: RowReader, layout: Layout, options: RecordOptions, note: Note) {
    this.names = namesOf(header)
    this.read = read
    this.layout = layout
    this.options = options
    this.note = note
  }

  recordOf(row: Cells): Input['record'] {
    const { names, options } = this
    const { header, dialect } = this.layout
    if (hasStrayEndMark(row)) return invalidValue(strayEndMark)
    const width = names.findLastIndex(name => name !== '') + 1
    const cells = padded(row.cells, width, options)
    const surplus = cells.findIndex((cell, at) => cell.trim() !== '' && (names[at] ?? '') === '')
    if (surplus >= 0) return invalidValue(`column ${surplus + 1} has no name in the header (line ${header})`)
    if (cells.length < width)
      return invalidValue(
        `the row has ${cells.length} cells, and the header (line ${header}) has ${names.length}; if the file leaves out empty cells at the end of a row, add --pad-rows`,
      )
    if (cells !== row.cells)
      this.noteOnce(
        row,
        row.cells.length === 1
          ? 'a line with a single cell is read as a row; check that it is no footer'
          : 'short rows get empty cells at their end, from this one on',
      )
    if (options.quotes === 'auto' && mayBeRows(row, dialect.separator))
      this.noteOnce(row, 'a quoted cell joins this line with the next; if they are rows, add --quotes off')
    if (cells.some(cell => cell.includes(endMark)))
      this.noteOnce(row, 'a quoted cell has a Ctrl-Z character (U+001A), which is read as text')
    if (names.length === 1 && cells[0]!.trim() === names[0])
      this.noteOnce(row, 'the name of the only column is read as a row; if it is a second header, remove it')
    return this.read(cells, row.number)
  }

  private noteOnce({ number }: Cells, text: string): void {
    if (!this.noted.has(text)) this.note(number, text)
    this.noted.add(text)
  }
}
