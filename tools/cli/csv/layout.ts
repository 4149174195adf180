/** Finds the header of a CSV file, and from it the separator. */
import { type Cells, type CsvRecord, type Dialect, RecordReader } from './records.ts'

export type Quotes = 'auto' | 'on' | 'off'

export interface Sample {
  readonly bytes: Buffer
  readonly isWhole: boolean
}

export interface Layout {
  readonly dialect: Dialect
  /** The line of the header. */
  readonly header: number
  readonly names: readonly string[]
  /** The columns by which the header was recognised. */
  readonly keys: readonly string[]
  /** The filled cells of each line above the header. */
  readonly titles: readonly (readonly string[])[]
  readonly isHeaderQuoted: boolean
}

const separators = [',', ';', '\t', '|']
/** The header is looked for in at most this many records. */
const titlesMax = 50

export const isBlank = (record: CsvRecord): boolean =>
  'cells' in record && record.cells.every(cell => cell.trim() === '')

/** Excel reads and writes such a line before the header. */
export const declaredSeparator = (text: string): string | undefined => /^"?sep=([^"])"?[\r\n]/i.exec(text)?.[1]

/** Spreadsheets often change the case of a header. */
export function columnOf(names: readonly string[], wanted: string): number | undefined {
  if (names.includes(wanted)) return names.indexOf(wanted)
  const alike = names.flatMap((name, at) => (name.toLowerCase() === wanted.toLowerCase() ? [at] : []))
  return alike.length === 1 ? alike[0] : undefined
}

export const noColumn = (name: string, names: readonly string[]): string =>
  `there is no column ${JSON.stringify(name)}; the header has: ${names.filter(one => one !== '').join(', ')}`

export const namesOf = ({ cells }: Cells): string[] => cells.map(cell => cell.trim())

export const filledIn = (record: Cells): string[] => namesOf(record).filter(cell => cell !== '')

/** The second column named `km` becomes `km_2`, or takes the next number that is free. */
export function distinct(names: readonly string[]): string[] {
  const taken = new Set(names.map(name => name.toLowerCase()))
  return names.map((name, at) => {
    if (name === '' || names.indexOf(name) === at) return name
    let count = 2
    while (taken.has(`${name}_${count}`.toLowerCase())) count++
    taken.add(`${name}_${count}`.toLowerCase())
    return `${name}_${count}`
  })
}

/** @param wanted Columns by which the header is recognised below a title. */
export function layoutOf(sample: Sample, wanted: readonly string[], quotes: Quotes): Layout {
  const declared = declaredSeparator(sample.bytes.toString('utf8', 0, 16))
  const guesses = (declared === undefined ? separators : [declared]).map(separator =>
    guessWith(sample, { separator, quotes: quotes !== 'off', isSpaced: false }, wanted),
  )
  const { dialect, header, titles } = guesses.reduce((best, guess) => (isBetter(guess, best) ? guess : best))
  if (header === undefined) return { dialect, header: 0, names: [], keys: [], titles, isHeaderQuoted: false }
  const [parsed] = recordsIn({ bytes: header.source, isWhole: true }, dialect)
  const names = namesOf(parsed !== undefined && 'cells' in parsed ? parsed : header)
  const keys = wanted.filter(name => columnOf(names, name) !== undefined)
  return { dialect, header: header.number, names, keys, titles, isHeaderQuoted: header.source.includes('"') }
}

/** Whether each line of a record with several would be a row of the same width by itself. */
export function mayBeRows({ cells, source }: Cells, separator: string): boolean {
  if (cells.length < 2 || !cells.some(cell => cell.includes('\n') || cell.includes('\r'))) return false
  const lines = source.toString().split(/[\r\n]+/)
  return lines.every(line => line === '' || line.split(separator).length === cells.length)
}

interface Guess {
  readonly dialect: Dialect
  readonly header: Cells | undefined
  readonly titles: readonly (readonly string[])[]
  /** Greater is better. The first number that differs decides. */
  readonly rank: readonly number[]
}

function isBetter({ rank }: Guess, other: Guess): boolean {
  const at = rank.findIndex((value, i) => value !== other.rank[i])
  return at >= 0 && rank[at]! > other.rank[at]!
}

function guessWith(sample: Sample, given: Dialect, wanted: readonly string[]): Guess {
  // Without `isSpaced`, a quoted name after a space would keep its quotes.
  const records = recordsIn(sample, { ...given, isSpaced: true }, titlesMax)
    .filter((record): record is Cells => 'cells' in record && !isBlank(record))
    .filter(({ source }) => declaredSeparator(source.toString('utf8', 0, 16)) === undefined)
  const filled = (record: Cells | undefined): number => record?.cells.filter(cell => cell !== '').length ?? 0
  const named = records.filter(record => wanted.every(name => columnOf(namesOf(record), name) !== undefined))
  // A title may have the name of a column in it, but is narrower than what follows.
  const fitting = named.find(record => filled(records[records.indexOf(record) + 1]) <= record.cells.length)
  const header = fitting ?? named[0] ?? records.find(record => filled(record) > 1) ?? records[0]
  const [unspaced] = header === undefined ? [] : recordsIn({ bytes: header.source, isWhole: true }, given)
  const [, ...later] = unspaced !== undefined && 'cells' in unspaced ? unspaced.cells : []
  const isSpaced = later.length > 0 && later.every(name => name.startsWith(' '))
  const rank = [Number(named.length > 0), Number(filled(header) > 1), -(header?.number ?? 0), filled(header)]
  const titles = records.slice(0, header && records.indexOf(header)).map(filledIn)
  return { dialect: { ...given, isSpaced }, header, titles, rank }
}

function recordsIn({ bytes, isWhole }: Sample, dialect: Dialect, linesMax?: number): CsvRecord[] {
  let end = linesMax === undefined ? bytes.length : 0
  for (let lines = 0; end < bytes.length && lines < (linesMax ?? 0); end++) if (bytes[end] === 0x0a) lines++
  return new RecordReader(dialect, bytes.length).add(bytes.subarray(0, end), isWhole && end === bytes.length)
}
