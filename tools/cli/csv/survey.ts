/**
 * Reads a whole CSV file before any row is stored, so that the place of a row changes nothing. It
 * finds out what the columns have, and whether quotation marks enclose cells.
 */
import type { RecordOptions } from '../import-input.ts'
import { textBytesMax } from '../text-input.ts'
import { Census } from './census.ts'
import { hasStrayEndMark, kindsIn, refusingTitles, withoutMarks } from './joined.ts'
import { isBlank, type Layout, mayBeRows, type Quotes } from './layout.ts'
import { padded, withNullMark } from './missing-cells.ts'
import { type Cells, type CsvRecord, type Dialect, hasUnquoted, RecordReader } from './records.ts'

export interface Survey {
  readonly dialect: Dialect
  readonly columns: readonly Census[]
}

/** Spreadsheets quote cells between tabs as they do between commas. Databases never do. */
export const mayBeUnquoted = ({ dialect, isHeaderQuoted }: Layout, quotes: Quotes): boolean =>
  quotes === 'auto' && dialect.separator === '\t' && !isHeaderQuoted

export async function surveyOf(
  text: () => AsyncIterable<Uint8Array>,
  layout: Layout,
  options: RecordOptions,
): Promise<Survey> {
  const given = await surveyWith(text(), layout, options)
  const doubts = given.misfits + given.oddQuotes
  if (doubts === 0 || !mayBeUnquoted(layout, options.quotes)) return given
  const plain = await surveyWith(text(), { ...layout, dialect: { ...layout.dialect, quotes: false } }, options)
  return plain.misfits + given.doubledQuotes < doubts ? plain : given
}

async function surveyWith(text: AsyncIterable<Uint8Array>, layout: Layout, options: RecordOptions) {
  const { dialect, header, names } = layout
  const kindOf = kindsIn(layout)
  const survey = { dialect, columns: names.map(() => new Census()), misfits: 0, oddQuotes: 0, doubledQuotes: 0 }
  const width = names.findLastIndex(name => name !== '') + 1
  for await (const records of refusingTitles(blocksOf(text, dialect), layout))
    for (const row of records) {
      if (row.number <= header || isBlank(row)) continue
      const kind = kindOf(row)
      if (kind === 'other header') return survey
      if (kind !== 'row') continue
      if ('problem' in row || row.cells.length !== names.length) survey.misfits++
      else if (hasBareQuote(row) || mayBeRows(row, dialect.separator)) survey.oddQuotes++
      if ('problem' in row || hasStrayEndMark(row)) continue
      const cells = padded(row.cells, width, options)
      if (cells.some(cell => cell.includes('"')) && !hasBareQuote(row)) survey.doubledQuotes++
      // The cells of a row that is too short or too long may be in the wrong columns.
      if (cells.length < width || cells.some((cell, at) => at >= width && cell.trim() !== '')) continue
      for (let at = 0; at < width; at++) survey.columns[at]!.add(withNullMark(cells[at]!, options))
    }
  return survey
}

/** A program that quotes cells would have doubled this mark. */
const hasBareQuote = (row: Cells): boolean => hasUnquoted(row, '"')

/** The records of a file, some at a time. */
export async function* blocksOf(text: AsyncIterable<Uint8Array>, dialect: Dialect): AsyncGenerator<CsvRecord[]> {
  const reader = new RecordReader(dialect, textBytesMax)
  const read = (chunk: Uint8Array, isLast: boolean) => reader.add(chunk, isLast).map(one => withoutMarks(one, dialect))
  for await (const chunk of text) yield read(chunk, false)
  yield read(new Uint8Array(), true)
}
