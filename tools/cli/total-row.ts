/** Spreadsheets often end in a row of sums. It may be data, too, so it only gets a note. */
import type { Note } from './import-input.ts'

export interface LastRow {
  readonly number: number
  readonly cells: readonly unknown[]
}

const total = /^\s*(?:(?:grand |sub-?)?total[es]?|sum|summe|gesamt(?:summe)?|somme)\s*(?:[:(].{0,40})?$/i

export function noteTotal(last: LastRow | undefined, note: Note): void {
  const label = last?.cells.find(cell => typeof cell === 'string' && total.test(cell))
  if (last !== undefined && typeof label === 'string')
    note(
      last.number,
      `the last row has "${label.trim()}", and is read like the others; if it has their sums, remove it`,
    )
}
