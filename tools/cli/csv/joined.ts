/**
 * Files that were joined by `cat` or `copy` repeat their byte-order mark, title and header. This
 * tells those lines from rows.
 *
 * A repeated title or header is skipped. In a file with one column, a second header needs a
 * byte-order mark, and is otherwise a row with a note. Another title is refused, because it might
 * be a row. A header with another order or other columns ends the import. A line that only renames
 * a column is a row, unless it has a byte-order mark. The Ctrl-Z that `copy` appends is ignored at
 * the end of the file, kept in a quoted cell, and refused elsewhere.
 */
import { endMark } from '../end-mark.ts'
import { declaredSeparator, filledIn, isBlank, type Layout } from './layout.ts'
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

const fold = (cell: string): string => cell.trim().toLowerCase()

/**
 * After a file without a last line end, the next header begins within the last cell of a row. That
 * may break the quotation marks of the line, so they are ignored.
 */
function endsInOtherHeader({ source }: CsvRecord, { names, dialect }: Layout): boolean {
  const piecesOf = (text: string): string[] => text.replaceAll('"', '').split(dialect.separator).map(fold)
  const header = piecesOf(names.join(dialect.separator))
  const line = piecesOf(source.toString())
  if (line.length < 2 * header.length - 1) return false
  const end = line.slice(line.length - header.length + 1)
  const isNamed = end.some(piece => piece !== '') && end.every(piece => header.includes(piece))
  return isNamed && end.some((piece, at) => piece !== header[at + 1])
}

export function kindsIn(layout: Layout): (row: CsvRecord) => LineKind {
  const { names, keys, titles } = layout
  const folded = names.map(fold)
  const known = new Set(folded.filter(name => name !== ''))
  const titleTexts = new Set(titles.map(title => title.map(fold).join('\n')))
  return row => {
    if (('problem' in row || row.cells.length > names.length) && endsInOtherHeader(row, layout)) return 'other header'
    if ('problem' in row) return 'row'
    const filled = row.cells.map(fold).filter(cell => cell !== '')
    if (filled.length < known.size && titleTexts.has(filled.join('\n'))) return 'title'
    if (filled[0]?.startsWith('sep=') && declaredSeparator(row.source.toString().trimStart())) return 'title'
    if (!filled.some(cell => known.has(cell))) return 'row'
    const cells = row.cells.map(fold)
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

const otherTitle = 'this line above a second header looks like another title; if it is a row, remove that header'

/**
 * A later file may have another title, such as that of its month, which a spreadsheet has filled up
 * with empty cells. Only the header below it shows that, so that many lines are held back.
 */
export async function* refusingTitles(blocks: AsyncIterable<CsvRecord[]>, layout: Layout): AsyncGenerator<CsvRecord[]> {
  const { header, names, titles } = layout
  if (titles.length === 0) return yield* blocks
  const kindOf = kindsIn(layout)
  const widths = titles.map(({ length }) => length).filter(width => width < names.length)
  function judged(line: CsvRecord): CsvRecord {
    if (line.number <= header || 'problem' in line || kindOf(line) !== 'row') return line
    const { number, source } = line
    return widths.includes(filledIn(line).length) ? { number, source, problem: otherTitle } : line
  }
  const held: CsvRecord[] = []
  for await (const records of blocks) {
    const passed: CsvRecord[] = []
    for (const record of records.filter(one => !isBlank(one))) {
      const kind = kindOf(record)
      if (kind === 'header' || kind === 'other header') passed.push(...held.splice(0).map(judged))
      if (held.push(record) > titles.length) passed.push(held.shift()!)
    }
    yield passed
  }
  yield held
}
