/**
 * A column whose type is inferred has one decimal mark, because nothing says that its cells are
 * numbers: `3,10` may list two floors. Where a schema or `--type` demands numbers, both are read.
 */
import type { Census } from './census.ts'
import { bare, type DecimalMark, numberWith, otherThan } from './notation.ts'

export interface ColumnMark {
  readonly mark: DecimalMark
  /** A cell that may be no number, and so keeps a column without a known type as text. */
  readonly doubted: string | undefined
}

export function marksOf(columns: readonly Census[], separator: string): ColumnMark[] {
  const hasPoint = columns.some(({ marked, type }) => type === 'number' && marked.point.count > 0)
  return columns.map(({ marked, withDigits, hasLists, roundPair }): ColumnMark => {
    const mark = marked.comma.count > marked.point.count ? 'comma' : 'point'
    if (mark === 'point' || marked.point.count > 0) return { mark, doubted: marked[otherThan(mark)].first }
    if (hasLists) return { mark, doubted: marked.comma.first }
    // Spreadsheets use semicolons where the comma is the decimal mark.
    if (separator === ';') return { mark, doubted: undefined }
    if (hasPoint) return { mark, doubted: marked.comma.first }
    // Among integers, no program prints a fraction with a zero at its end.
    return { mark, doubted: 2 * marked.comma.count < withDigits ? roundPair : undefined }
  })
}

/** Whether this cell is a number only with the other mark. */
export const lacksMark = (text: string, mark: DecimalMark): boolean =>
  numberWith(mark, bare(text)) === undefined && numberWith(otherThan(mark), bare(text)) !== undefined
