/**
 * Reads the cells of one column as numbers. `1.200` is 1.2 in some countries and 1200 in others, so
 * the decimal mark comes from an option, or from the other cells in the file. A cell that stays
 * ambiguous is never guessed silently.
 */
import { invalidValue, parseJson, parseValue, valueFromJson } from '../../../src/index.ts'
import type { Result } from '../../../src/platform.ts'
import { type Census, isLetterCode, isNull, mayBeCode } from './census.ts'
import { bare, type DecimalMark, isAmbiguous, numberWith, plain, resemblesNumber, withZero } from './notation.ts'

/** How the numbers of a column are read, and on what grounds. */
export type Numbers =
  | { readonly mark: DecimalMark; readonly by: 'option' | 'column' }
  /** Digits with commas or spaces between them may be lists or telephone numbers, and stay text. */
  | { readonly mark: 'point'; readonly by: 'file' | 'habit' }
  | { readonly mark: undefined; readonly by?: undefined }

export function numbersOf(columns: readonly Census[], separator: string, option: DecimalMark | undefined): Numbers[] {
  if (option !== undefined) return columns.map(() => ({ mark: option, by: 'option' }))
  const marks = columns.map(cells =>
    (['point', 'comma'] as const).find(mark => cells.onlyWith[mark] > 0 && cells.with[mark] === cells.withDigits),
  )
  const [hasPoint, hasComma] = [marks.includes('point'), marks.includes('comma')]
  // Spreadsheets use semicolons where the comma is the decimal mark. Elsewhere `1,2` may be a list.
  const isCommaCountry = separator === ';'
  const hasGroups = columns.some((cells, at) => marks[at] !== undefined && cells.grouped > 0)
  return columns.map((cells, at): Numbers => {
    const areAll = (mark: DecimalMark): boolean => cells.with[mark] === cells.withDigits
    if (marks[at] === 'point') return { mark: 'point', by: 'column' }
    if (hasComma) {
      const isLikeOthers = !hasPoint && areAll('comma') && (hasGroups || cells.ambiguous.all > 0)
      return isCommaCountry && (marks[at] === 'comma' || isLikeOthers)
        ? { mark: 'comma', by: 'column' }
        : { mark: undefined }
    }
    if (hasGroups && areAll('point')) return { mark: 'point', by: 'column' }
    if (hasPoint || cells.onlyWith.point > 0) return { mark: 'point', by: 'file' }
    return !isCommaCountry && arePrinted(cells) ? { mark: 'point', by: 'habit' } : { mark: undefined }
  })
}

/** Programs print fractions without zeros at the end, or all with the same number of digits. */
const arePrinted = ({ ambiguous: { dotted, round }, withDigits }: Census): boolean =>
  round === 0 || (dotted === withDigits && round < dotted)

/** A long integer is a bigint, and a number out of range an error. */
function exactNumber(json: string): Result<unknown> {
  const parsed = parseJson(json)
  return parsed.ok ? valueFromJson(parsed.value) : parsed
}

const advice = 'name the decimal mark with --decimal point or --decimal comma'

export class ColumnReader {
  private readonly name: string
  private readonly numbers: Numbers
  private readonly hasLetterCodes: boolean
  /** Among text, `.22` may be a name. */
  private readonly addsZero: boolean
  private readonly note: (line: number, text: string) => void
  private readonly noted = new Set<string>()

  /** @param note Called once for each kind of doubt, at the first cell that raises it. */
  constructor(name: string, numbers: Numbers, census: Census, note: (line: number, text: string) => void) {
    this.name = JSON.stringify(name)
    this.numbers = numbers
    this.note = note
    this.hasLetterCodes = census.hasLetterCodes
    const count = census.with[numbers.mark ?? 'point']
    this.addsZero = count > 0 && 2 * count >= census.filled
  }

  /** Undefined if the cell has no number, in any notation. */
  number(text: string, line: number): Result<unknown> | undefined {
    const cell = this.addsZero ? withZero(plain(text)) : plain(text)
    const { mark, by } = this.numbers
    const point = numberWith('point', cell)
    if (point === cell && !cell.includes('.')) return parseValue(cell)
    const comma = numberWith('comma', cell)
    if (point === undefined && comma === undefined) return undefined
    const meant = mark === 'comma' ? comma : point
    if (meant === cell) {
      if (!isAmbiguous(cell)) return parseValue(cell)
      if (mark === undefined)
        return invalidValue(`${cell} in ${this.name} can be ${Number(point)} or ${comma}; ${advice}`)
      if (by === 'habit')
        this.once(
          line,
          'habit',
          `${cell} in ${this.name} is read with a decimal point; if it is ${comma}, add --decimal comma`,
        )
      return parseValue(cell)
    }
    if (meant !== undefined && (by === 'option' || by === 'column')) {
      if (by === 'column')
        this.once(line, 'read', `${cell} in ${this.name} is read as ${meant}; if that is wrong, ${advice}`)
      return parseValue(meant)
    }
    const fix = by === 'option' ? `it is no number with a decimal ${mark}` : `if it is a number, ${advice}`
    this.once(line, 'kept', `${cell} in ${this.name} is stored as text; ${fix}`)
    return { ok: true, value: text }
  }

  /** As `number`, for a cell that cannot be text: so `+5`, `007`, `.5` and `12,5` are numbers. */
  requiredNumber(text: string, line: number): Result<unknown> | undefined {
    const cell = bare(text)
    const readings = { point: numberWith('point', cell), comma: numberWith('comma', cell) }
    const { mark, by } = this.numbers
    const any = readings.point ?? readings.comma
    if (any === undefined) return undefined
    if (by === 'option' || by === 'column') {
      const meant = readings[mark]
      return meant === undefined ? invalidValue(`${cell} is no number with a decimal ${mark}`) : exactNumber(meant)
    }
    if (!isAmbiguous(cell)) return exactNumber(any)
    if (mark === 'point' && cell.includes('.')) return this.number(cell, line)
    return invalidValue(`${cell} can be ${Number(readings.point)} or ${Number(readings.comma)}; ${advice}`)
  }

  /** For a cell whose type is inferred, and which has become a number. */
  noteNotation(text: string, stored: unknown, line: number): void {
    const cell = plain(text)
    const isSpelled = this.numbers.by !== 'option' && Number(cell) !== Number(stored) && resemblesNumber(cell)
    const mayBeName = withZero(cell) !== cell || mayBeCode(cell) || (this.hasLetterCodes && isLetterCode(cell))
    if (!isSpelled && !mayBeName) return
    const fix = `if it is text, add --type ${this.name.slice(0, -1)}=string"`
    this.once(line, isSpelled ? 'read' : 'name', `${cell} in ${this.name} is read as ${stored}; ${fix}`)
  }

  /** @param stored What a cell has become. */
  noteNullMark(stored: unknown, line: number): void {
    if (typeof stored === 'string' && isNull(stored))
      this.once(
        line,
        'null',
        `${stored.trim()} in ${this.name} is stored as text; if it means no value, empty such cells`,
      )
  }

  once(line: number, kind: string, text: string): void {
    if (this.noted.has(kind)) return
    this.noted.add(kind)
    this.note(line, text)
  }
}
