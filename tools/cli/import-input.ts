/** What the readers of JSON and CSV take from `harmonydb import`, and what they give it. */
import type { Key, KeyPart, WriteOptions } from '../../src/index.ts'
import type { Result } from '../../src/platform.ts'
import type { ColumnReader } from './csv/cells.ts'
import type { Census } from './csv/census.ts'
import type { ColumnMark } from './csv/column-marks.ts'
import type { DateOptions } from './csv/dates.ts'
import type { Quotes } from './csv/layout.ts'
import type { DecimalMark } from './csv/notation.ts'
import type { TimeCensus } from './csv/time-census.ts'
import type { CommonOptions, SpaceOption } from './data-commands.ts'

export interface RecordOptions extends DateOptions {
  readonly format: 'auto' | 'json' | 'csv'
  /** The fields that make up the key; empty for records with "key" and "value". */
  readonly keyFields: readonly string[]
  /** Put before every key. */
  readonly prefix: readonly KeyPart[]
  /** CSV: infer the type of each column from its cells. Otherwise they are strings. */
  readonly typed: boolean
  readonly decimal?: DecimalMark | undefined
  readonly quotes: Quotes
  /** CSV: the cells that mean no value. */
  readonly null?: readonly string[] | undefined
  /** CSV: a short row gets empty cells. Otherwise it is refused, because it may be truncated. */
  readonly padRows?: boolean | undefined
  /** The encoding of a file without a byte-order mark. Default: UTF-8. */
  readonly encoding?: string | undefined
  /** Types, by the name of a column or the dotted name of a field. */
  readonly type?: ReadonlyMap<string, FieldType | 'skip'> | undefined
}

export const fieldTypes = ['string', 'number', 'bigint', 'boolean', 'date', 'json'] as const
export type FieldType = (typeof fieldTypes)[number]

export interface ImportOptions extends CommonOptions, RecordOptions, SpaceOption {
  readonly batch: number
  readonly collection?: string | undefined
  readonly rules?: string | undefined
  readonly ifAbsent?: boolean | undefined
}

export interface TableColumn {
  readonly name: string
  readonly census: Census
  readonly reader: ColumnReader
  /** The decimal mark that the cells show. Undefined with `--decimal`. */
  readonly own: ColumnMark | undefined
}

export type RowReader = (cells: readonly string[], line: number) => Input['record']

/** A collection. The key of each record is then an id, and its value a document. */
export interface Destination {
  /** The field with the id. */
  readonly key: string
  ofTable(columns: readonly TableColumn[]): Result<RowReader>
  /**
   * @param text The JSON that has this value.
   * @param survey Reads the whole input.
   */
  ofJson(value: unknown, line: number, text: string, survey: () => Promise<TimeCensus>): Promise<Result<ImportedRecord>>
  /** Called after the last row. */
  end(): void
  /** Stores all documents, or none. */
  write(documents: readonly unknown[], options: WriteOptions): Promise<unknown>
}

export interface ImportedRecord {
  /** Exports name the space of a record, unless it is of the database itself. */
  readonly space?: Key
  readonly key: Key
  readonly value: unknown
}

export interface Input {
  /** The number of the line on which the record begins. */
  readonly number: number
  readonly bytes: number
  /** A promise while a schema checks it. */
  readonly record: Result<ImportedRecord> | Promise<Result<ImportedRecord>>
}

/** Ends the import, because no row below this line can be read. The rows above it are stored. */
export interface HeaderFault {
  readonly number: number
  readonly fault: string
}

/** Tells the user what was left out or interpreted, although no record has failed. */
export type Note = (line: number, text: string) => void
