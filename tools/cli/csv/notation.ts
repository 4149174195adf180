/** Recognises numbers as people write them, with either decimal mark and with digit groups. */

export type DecimalMark = 'point' | 'comma'

export const otherThan = (mark: DecimalMark): DecimalMark => (mark === 'point' ? 'comma' : 'point')

const withPoint = /^-?(?:0|[1-9]\d*|[1-9]\d{0,2}([,' \u00a0\u202f’])\d{3}(?:\1\d{3})*)(?:\.\d+)?(?:e[+-]?\d+)?$/i
const withComma = /^-?(?:0|[1-9]\d*|[1-9]\d{0,2}([.' \u00a0\u202f’])\d{3}(?:\1\d{3})*)(?:,\d+)?(?:e[+-]?\d+)?$/i
const numberLengthMax = 100

/** Whether a number certainly has a thousands separator. */
export const isGrouped = (cell: string): boolean => /\d\D\d{3}[^\de]\d/i.test(cell)

/** `$5` or `5 %`: the user may expect a number. */
export const hasUnit = (cell: string): boolean =>
  cell.length <= numberLengthMax && /[\p{Sc}%]/u.test(cell) && /^[\d\p{Sc}%\s.,()+-]+$/u.test(cell) && /\d/.test(cell)

/** Without spaces around it, and with the minus sign and the digits of ASCII. */
export const plain = (cell: string): string =>
  cell.trim().replace(/[−０-９．]/g, character => (character === '−' ? '-' : character.normalize('NFKC')))

/** Statistics programs write 0.25 as `.25`. */
export const withZero = (cell: string): string => cell.replace(/^-?(?=[.,]\d)/, sign => `${sign}0`)

/** The usual spelling of `+5`, `007` and `.5`. */
export const bare = (text: string): string =>
  withZero(
    plain(text)
      .replace(/^\+(?!-)/, '')
      .replace(/^(-?)0+(?=\d)/, '$1'),
  )

/** Also `+5`, `5.`, `5-` and `(5)`, which may as well be a prefix, a rank or a footnote. */
export function resemblesNumber(text: string): boolean {
  const cell = bare(plain(text).replace(/^\((.*)\)$|^(.*)[.-]$/, '$1$2'))
  return (numberWith('point', cell) ?? numberWith('comma', cell)) !== undefined
}

/** The number in this cell as JSON, if it is one. */
export function numberWith(mark: DecimalMark, cell: string): string | undefined {
  if (cell.length > numberLengthMax || !(mark === 'point' ? withPoint : withComma).test(cell)) return undefined
  return mark === 'point' ? cell.replace(/[^\d.e+-]/gi, '') : cell.replace(/[^\d,e+-]/gi, '').replace(',', '.')
}

export const isAmbiguous = (cell: string): boolean => /^-?[1-9]\d{0,2}[.,]\d{3}$/.test(cell)
