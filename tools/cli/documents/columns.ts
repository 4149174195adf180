/**
 * Gives a column of CSV one type, for documents and for the values of keys alike. It comes from the
 * first of these that knows it: `--type`, the schema, the stored documents, and with `--typed` the
 * cells. Otherwise it is text. Of the stored documents, the first and the last 50 count.
 *
 * An empty cell is left out if the schema allows that, and is otherwise `null` or `""`. `\N` and
 * the texts of `--null` are `null`, or left out, or refuse the row. So are `NULL` and `null`,
 * unless the field takes text. Only `--type NAME=string` keeps all of these as text. Among numbers,
 * `005.10` is 5.1 with a note, because `09.50` may be a price.
 */
import type { Census } from '../csv/census.ts'
import { withNullMark } from '../csv/missing-cells.ts'
import type { FieldType, RecordOptions, TableColumn } from '../import-input.ts'
import { type Field, fieldAt, isNumeric, type Reading, typeOf } from './fields.ts'

/** Where the cells of a column go, and what is known there. */
export interface Place {
  readonly name: string
  readonly isKey: boolean
  /** The type of `--type`. */
  readonly given: FieldType | undefined
  /** The type in the stored documents. */
  readonly stored?: FieldType | undefined
  readonly hasSchema?: boolean
  /** `--type` names a field within this column. */
  readonly hasTypedParts?: boolean
  /** For the JSON within a cell. */
  readonly columnOf: Reading['columnOf']
}

export interface TypedColumn {
  fieldOf(text: string, line: number): Field
  /** Notes what is doubtful about a cell, now that its value is known. */
  onStored(text: string, stored: unknown, line: number): void
}

export function typedColumn(
  { name: header, census, reader, own }: TableColumn,
  { name, isKey, given, stored, hasSchema, hasTypedParts, columnOf }: Place,
  options: RecordOptions,
  note: (text: string) => void,
): TypedColumn {
  const { typed, dates, zone } = options
  const isFixed = given !== undefined || !hasSchema
  const doubted = isNumeric(census.type) ? own?.doubted : undefined
  // As numbers, the ids .5 and .50 would be one.
  const isText = (typed && doubted !== undefined) || (isKey && census.lacksZeros)
  const apparent = isText ? 'string' : census.type
  const isRead = typed || apparent === 'string' || (apparent === 'json' && hasTypedParts)
  const type = given ?? stored ?? (isRead ? apparent : undefined)
  if (isFixed && type === undefined && apparent !== undefined)
    note(
      `the column "${header}" is stored as text; ${doubted ? '' : '--typed or '}--type "${header}=${apparent}" would convert it`,
    )
  const doubt = typed && given === undefined && type === 'string' && doubtOf(header, census, doubted)
  const asText = `the column "${header}" is stored as text; ${doubt}`
  if (doubt && isFixed) note(asText)
  // Only a stored row shows whether the schema has taken the text.
  const mayStayText = doubt && !isFixed && (doubted !== undefined || census.hasLetterCodes)
  const column = { reader, type, isFixed, isInferred: given === undefined, mark: own?.mark }
  const timesAt: Reading['timesAt'] = path => census.times.at(path.slice(1))
  // A column of `--type string` keeps its null marks, each as it is written.
  const cellOf = (text: string): string => (given === 'string' ? text : withNullMark(text, options))
  return {
    fieldOf: (text, line) =>
      fieldAt([name], { value: cellOf(text), isCell: true }, column, { dates, zone, line, timesAt, columnOf }),
    onStored(text, value, line) {
      reader.noteNullMark(value, line)
      if (mayStayText && value === text) reader.once(line, 'column', asText)
      if (column.isInferred && isNumeric(type) && isNumeric(typeOf(value))) reader.noteNotation(text, value, line)
    },
  }
}

/** Why the user may have expected numbers in a column of text. */
function doubtOf(header: string, census: Census, doubted: string | undefined): string | undefined {
  if (census.hasUnits) return 'a cell with a currency or percent sign is no number'
  const example = census.hasLetterCodes ? census.letterCodes.first : (doubted ?? census.likeNumber)
  return example && `if cells like ${example} are numbers, add --type "${header}=number"`
}
