/** Counts the kinds of cells in a column. All that is inferred follows from these counts. */
import { parseJson } from '../../../src/index.ts'
import { bare, hasUnit, isAmbiguous, isGrouped, numberWith, plain, resemblesNumber, withZero } from './notation.ts'
import { TimeCensus } from './time-census.ts'

export const isJson = (text: string): boolean => /^\s*[[{]/.test(text)
export const isNull = (text: string): boolean => /^\s*(?:null|NULL|\\N)\s*$/.test(text)
/** A postal code or a telephone number, whose beginning a number would lose. */
export const isCode = (text: string): boolean => /^(?:0\d[\d\s]*|\+[\d\s]{7,})$/.test(plain(text))
/** `005.10` may be a shelf mark, but `09.50` is a price. So it is a number, with a note. */
export const mayBeCode = (text: string): boolean => /^[+-]?0\d/.test(plain(text)) && !isCode(text)
/** An article number such as 12E3. Programs print an exponent with a sign, or after a fraction. */
export const isLetterCode = (text: string): boolean => /^\d+e\d+$/i.test(plain(text))

const marksOf = (cell: string) => (['point', 'comma'] as const).filter(mark => numberWith(mark, cell) !== undefined)

const isLongInteger = (json: string): boolean => /^-?\d+$/.test(json) && !Number.isSafeInteger(Number(json))

/** Counts the cells of one kind, and keeps the first for a note. */
class Tally {
  count = 0
  first: string | undefined

  add(cell: string): void {
    this.count++
    this.first ??= cell
  }
}

export class Census {
  filled = 0
  withDigits = 0
  /** For each decimal mark, the number of cells that are numbers with it. */
  readonly with = { point: 0, comma: 0 }
  readonly onlyWith = { point: 0, comma: 0 }
  /** As `onlyWith`, but in any spelling, such as `+1,5`. */
  readonly marked = { point: new Tally(), comma: new Tally() }
  grouped = 0
  /** `1.200` and `1,200`; of these, those with a point; of these, those that end in a zero. */
  readonly ambiguous = { all: 0, dotted: 0, round: 0 }
  hasUnits = false
  /** `1,2,3` or `1, 2`. */
  hasLists = false
  /** The first cell such as `3,10`. */
  roundPair: string | undefined
  readonly letterCodes = new Tally()
  readonly times = new TimeCensus()
  private readonly likeNumbers = new Tally()
  private withoutZero = 0
  private nulls = 0
  private codes = 0
  private fractions = 0
  private longIntegers = 0
  private booleans = 0
  private json = 0

  add(text: string): void {
    const cell = plain(text)
    if (cell === '') return
    this.filled++
    if (isNull(cell)) this.nulls++
    else if (/^(?:true|false)$/i.test(cell)) this.booleans++
    else if (isJson(cell)) this.addJson(text)
    if (/\d/.test(cell)) this.addDigits(cell)
  }

  private addJson(text: string): void {
    const parsed = parseJson(text)
    if (!parsed.ok) return
    this.json++
    this.times.add(parsed.value)
  }

  private addDigits(cell: string): void {
    this.withDigits++
    this.times.add(cell)
    const number = withZero(cell)
    const marks = marksOf(number)
    const shown = marks.length > 0 ? marks : marksOf(bare(cell))
    if (shown.length === 1) this.marked[shown[0]!].add(cell)
    if (shown.length > 0 || resemblesNumber(cell)) this.likeNumbers.add(cell)
    else this.hasLists ||= /^\d+,[\d, ]+$/.test(cell)
    if (shown.length === 1 && /^\d+,\d*0$/.test(cell)) this.roundPair ??= cell
    if (marks.length === 0) {
      if (isCode(cell)) this.codes++
      this.hasUnits ||= hasUnit(cell)
      return
    }
    if (number !== cell) this.withoutZero++
    if (isLetterCode(cell)) this.letterCodes.add(cell)
    else if (/[.,]|e[+-]/i.test(cell)) this.fractions++
    for (const mark of marks) this.with[mark]++
    if (marks.length === 1) this.onlyWith[marks[0]!]++
    if (isGrouped(cell)) this.grouped++
    if (cell.length >= 16 && isLongInteger(numberWith(marks[0]!, number)!)) this.longIntegers++
    if (!isAmbiguous(cell)) return
    this.ambiguous.all++
    if (!cell.includes('.')) return
    this.ambiguous.dotted++
    if (cell.endsWith('0')) this.ambiguous.round++
  }

  /** Among fractions, `12E3` is a number. */
  get hasLetterCodes(): boolean {
    return this.letterCodes.count > 0 && this.fractions === 0
  }

  /** Most cells are like `.25`. */
  get lacksZeros(): boolean {
    return 2 * this.withoutZero > this.filled - this.nulls
  }

  /** A cell for which the user may expect numbers in a column of text. Postal codes are none. */
  get likeNumber(): string | undefined {
    const { count, first } = this.likeNumbers
    return 2 * count >= this.withDigits && (this.codes === 0 || this.fractions > 0) ? first : undefined
  }

  /** The type that at least half of the cells have. Undefined if all are empty. */
  get type() {
    const values = this.filled - this.nulls
    if (values === 0) return undefined
    // One postal code with a leading zero shows that the others are no numbers either.
    if (this.codes > 0 || this.hasLetterCodes) return 'string'
    const numbers = this.with.point + this.onlyWith.comma
    // Among text, `.22` may be a name.
    if (numbers === values || 2 * (numbers - this.withoutZero) >= values)
      return this.longIntegers > 0 ? 'bigint' : 'number'
    if (2 * this.booleans >= values) return 'boolean'
    return 2 * this.json >= values ? 'json' : 'string'
  }
}
