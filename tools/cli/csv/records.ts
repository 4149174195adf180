/**
 * Splits the bytes of a CSV file into records, with `csv-parse`. That parser ends at its first
 * error, and an import goes on. So it gets one block of whole lines at a time, and starts again on
 * the line after a malformed record. Memory is one block and one record.
 */
import { CsvError, type Options, parse } from 'csv-parse/sync'

export interface Dialect {
  readonly separator: string
  /** False: a quotation mark is a character like any other. */
  readonly quotes: boolean
  /** Spaces after a separator are not a part of the cell. */
  readonly isSpaced: boolean
}

export interface Cells {
  /** The line on which the record begins. */
  readonly number: number
  readonly cells: readonly string[]
  /** Its bytes in the file. */
  readonly source: Buffer
}

interface Malformed {
  readonly number: number
  readonly problem: string
  /** The bytes of its first line, as far as they have been read. */
  readonly source: Buffer
}

export type CsvRecord = Cells | Malformed

/** Whether a cell has this character, and no quotation marks around it. */
export const hasUnquoted = ({ cells, source }: Cells, character: string): boolean =>
  cells.some(cell => cell.includes(character) && !source.includes(`"${cell.replaceAll('"', '""')}"`))

const newline = 0x0a
const carriageReturn = 0x0d
const space = 0x20
const isLineEnd = (byte: number | undefined): boolean => byte === newline || byte === carriageReturn

const quotesOff = 'if quotation marks are plain text in this file, add --quotes off'
const notClosed = `a quoted cell in this row has no closing quote; ${quotesOff}`
const notDoubled = `a quoted cell in this row goes on after a quotation mark, which must be doubled (""); ${quotesOff}`

export class RecordReader {
  private readonly options: Options
  private readonly bytesMax: number
  private line: number
  private pending: Buffer = Buffer.alloc(0)
  /** An unfinished record is parsed again when it has doubled, so that a long one stays linear. */
  private wantedBytes = 0
  private state: 'reading' | 'skipping a line' = 'reading'

  /** @param bytesMax Of a record. */
  constructor({ separator, quotes, isSpaced }: Dialect, bytesMax: number, firstLine = 1) {
    this.bytesMax = bytesMax
    this.line = firstLine
    this.options = {
      delimiter: separator,
      quote: quotes ? '"' : false,
      ltrim: isSpaced,
      record_delimiter: ['\r\n', '\n', '\r'],
      relax_column_count: true,
      skip_empty_lines: true,
    }
  }

  /** Returns the records that are complete with this chunk. */
  add(chunk: Uint8Array, isLast: boolean): CsvRecord[] {
    const records: CsvRecord[] = []
    this.pending = Buffer.concat([this.pending, chunk])
    if (this.state === 'skipping a line') this.skipLine()
    if (this.pending.length < this.wantedBytes && !isLast) return records
    for (;;) {
      const block = this.pending.subarray(0, isLast ? undefined : endOfLines(this.pending))
      const error = this.read(block, {}, records)
      if (error !== undefined && this.recover(error, isLast, records)) continue
      if (this.pending.length <= this.bytesMax) break
      this.refuse(error === undefined ? `longer than ${this.bytesMax} bytes` : notClosed, records)
    }
    this.wantedBytes = Math.min(2 * this.pending.length, this.bytesMax)
    return records
  }

  /** Takes records from the start of the pending bytes, up to the first error. */
  private read(block: Buffer, options: Options, records: CsvRecord[]): CsvError | undefined {
    let taken = 0
    const on_record = (cells: string[], { bytes }: { readonly bytes: number }): null => {
      const before = this.pending.length
      this.skipEmptyLines()
      const source = block.subarray(taken + before - this.pending.length, bytes)
      records.push({ number: this.line, cells, source })
      this.advance(source.length)
      taken = bytes
      return null
    }
    try {
      parse(block, { ...this.options, ...options, on_record })
      return undefined
    } catch (error) {
      if (error instanceof CsvError) return error
      throw error
    } finally {
      this.skipEmptyLines()
    }
  }

  /** Reads or refuses the record at which the parser has stopped. False: more input is needed. */
  private recover({ code }: CsvError, isLast: boolean, records: CsvRecord[]): boolean {
    let failure: string | undefined = code
    if (code === 'INVALID_OPENING_QUOTE') {
      // Within a cell that has no quotes around it, the mark means inches or the like.
      const block = this.pending.subarray(0, isLast ? undefined : endOfLines(this.pending))
      failure = this.read(block, { relax_quotes: true, to: 1 }, records)?.code
    } else if (code === 'CSV_INVALID_CLOSING_QUOTE') {
      // Aligned columns have spaces after the closing quote.
      if (this.read(this.pending.subarray(0, endOfLine(this.pending)), { rtrim: true }, records) === undefined)
        failure = undefined
    }
    if (failure === 'CSV_QUOTE_NOT_CLOSED' && !isLast) return false
    if (failure !== undefined) this.refuse(failure === 'CSV_QUOTE_NOT_CLOSED' ? notClosed : notDoubled, records)
    return true
  }

  private refuse(problem: string, records: CsvRecord[]): void {
    records.push({ number: this.line, problem, source: this.pending.subarray(0, endOfLine(this.pending)) })
    this.skipLine()
  }

  private skipLine(): void {
    const end = endOfLine(this.pending)
    // A carriage return at the very end may be half of a line end.
    const isWhole = end !== undefined && (end < this.pending.length || this.pending[end - 1] === newline)
    this.state = isWhole ? 'reading' : 'skipping a line'
    this.advance(isWhole ? end : this.pending.length - (end === undefined ? 0 : 1))
  }

  private skipEmptyLines(): void {
    const { pending } = this
    const isSpaced = this.options.ltrim === true
    let end = 0
    // The last byte stays, for the same reason as in `skipLine`.
    for (let at = 0; at < pending.length - 1 && (isLineEnd(pending[at]) || (isSpaced && pending[at] === space)); at++)
      if (endsLine(pending, at)) end = at + 1
    if (end > 0) this.advance(end)
  }

  private advance(bytes: number): void {
    const { pending } = this
    for (let at = 0; at < bytes; at++) if (endsLine(pending, at)) this.line++
    this.pending = pending.subarray(bytes)
  }
}

const endsLine = (bytes: Buffer, at: number): boolean =>
  bytes[at] === newline || (bytes[at] === carriageReturn && bytes[at + 1] !== newline)

/** The position after the first line end. */
function endOfLine(bytes: Buffer): number | undefined {
  for (let at = 0; at < bytes.length; at++) if (endsLine(bytes, at)) return at + 1
  return undefined
}

/** The position after the last line end that is certainly complete. */
function endOfLines(bytes: Buffer): number {
  return 1 + Math.max(bytes.lastIndexOf(newline), bytes.subarray(0, -1).lastIndexOf(carriageReturn))
}
