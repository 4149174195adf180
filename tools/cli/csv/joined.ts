/**
 * Files that were joined by `cat` or `copy` repeat their byte-order mark, title and header. This
 * tells those lines from rows.
 */
import { endMark } from '../end-mark.ts'
import { declaredSeparator, type Layout } from './layout.ts'
import { type Cells, type CsvRecord, type Dialect, hasUnquoted, RecordReader } from './records.ts'

/** Below an "other header", the cells do not belong to the columns of the first. */
export type LineKind = 'row' | 'title' | 'header' | 'other header'

const byteOrderMark = '\ufeff'

/** The marks that one file's end and the next one's start have left before this record. */
function marksBefore({ source }: Cells): string {
  if (source[0] !== 0xef && source[0] !== endMark.charCodeAt(0)) return ''
  const text = source.toString()
  let end = 0
  while (text[end] === byteOrderMark || text[end] === endMark) end++
  return text.slice(0, end)
}

/** Reads the cells again without those marks, which would hide an opening quote. */
export function withoutMarks(record: CsvRecord, dialect: Dialect): CsvRecord {
  if ('problem' in record) return record
  const marks = marksBefore(record)
  if (marks === '') return record
  const { number, source } = record
  const [again] = new RecordReader(dialect, source.length, number).add(source.subarray(Buffer.byteLength(marks)), true)
  return again === undefined ? record : { ...again, source }
}

/** Within quotation marks, Ctrl-Z is text. */
export const hasStrayEndMark = (row: Cells): boolean => marksBefore(row).includes(endMark) || hasUnquoted(row, endMark)

export function kindsIn({ names, keys, titles }: Layout): (row: Cells) => LineKind {
  const fold = (cell: string): string => cell.trim().toLowerCase()
  const folded = names.map(fold)
  const known = new Set(folded.filter(name => name !== ''))
  return row => {
    const filled = row.cells.map(fold).filter(cell => cell !== '')
    if (filled.length === 1 && known.size > 1 && titles.includes(row.cells[0]!.trim())) return 'title'
    if (filled[0]?.startsWith('sep=') && declaredSeparator(row.source.toString().trimStart())) return 'title'
    if (!filled.some(cell => known.has(cell))) return 'row'
    const cells = row.cells.map(fold)
    // After a file without a last line end, the next header begins within the last cell of a row.
    const glued = cells.length === 2 * names.length - 1 ? cells.slice(names.length) : []
    if (glued.length > 0 && glued.every(cell => known.has(cell)))
      return glued.every((cell, at) => cell === folded[at + 1]) ? 'row' : 'other header'
    const isMarked = marksBefore(row) !== ''
    const isSame = cells.every((cell, at) => cell === (folded[at] ?? '')) && folded.slice(cells.length).join('') === ''
    // Names that differ only in their case may have changed places.
    const isSwapped = row.cells.some((cell, at) => cell.trim() !== names[at] && names.includes(cell.trim()))
    // A list of words may have its own heading among them.
    if (isSame && !isSwapped) return isMarked || cells.length > 1 ? 'header' : 'row'
    // Without a key among the columns, a first cell that names a row tells it from a header.
    if (!(keys.length > 0 ? keys : names.slice(0, 1)).every(key => cells.includes(fold(key)))) return 'row'
    if (isMarked || folded.toSorted().join() === cells.toSorted().join()) return 'other header'
    // A column was added, dropped or renamed. If no other has moved, the row may as well be data.
    const shared = row.cells.map(cell => cell.trim()).filter(cell => cell !== '' && names.includes(cell))
    const isMoved = cells.length !== names.length || cells.some((cell, at) => known.has(cell) && cell !== folded[at])
    const isNamed = new Set(shared).size === shared.length && shared.length > Math.max(1, filled.length / 2)
    return isMoved && isNamed ? 'other header' : 'row'
  }
}
