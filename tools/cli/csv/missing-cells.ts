/** Cells without a value: those that `--null` names, and those that `--pad-rows` adds. */
import type { RecordOptions } from '../import-input.ts'

export const isNamedNull = (cell: string, options: RecordOptions): boolean =>
  options.null?.some(text => text.trim() === cell.trim()) === true

export const withNullMark = (cell: string, options: RecordOptions): string =>
  isNamedNull(cell, options) ? '\\N' : cell

export const padded = (cells: readonly string[], width: number, { padRows }: RecordOptions): readonly string[] =>
  padRows && cells.length < width ? Array.from({ length: width }, (_, at) => cells[at] ?? '') : cells

/** Ends the refusal of a cell that may stand for a missing value. Empty for other cells. */
export function nullAdvice(text: string): string {
  const cell = text.trim()
  if (!/^(?:[#<(]?(?:n[./]?[adv]\.?|na[nt]|nil|none|null|missing|unknown)[>)]?|[-–—.?*]{1,3})$/i.test(cell)) return ''
  return `; if it means no value, add --null ${/^\w+$/.test(cell) ? cell : `"${cell}"`}`
}
