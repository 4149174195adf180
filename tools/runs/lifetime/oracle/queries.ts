/** Judges the result of a query by a filter and a sort of all notes of the same state. */
import type { Values } from './history.ts'

/** The fields that a note has in every release. */
export interface Note {
  readonly id: string
  readonly amount: number
  readonly style: { readonly color: number }
}

const byId = (a: Note, b: Note): number => (a.id < b.id ? -1 : 1)
const byAmount = (a: Note, b: Note): number => a.amount - b.amount || byId(a, b)

/** What each query of `../queries.ts` means. */
const meanings = {
  largest: notes =>
    notes
      .filter(({ amount }) => amount > 2)
      .sort((a, b) => byAmount(b, a))
      .slice(0, 3),
  colored: notes =>
    notes
      .filter(({ id, amount }) => id.startsWith('n') || amount < 20)
      .sort((a, b) => b.style.color - a.style.color || byAmount(a, b))
      .slice(1, 3),
  paged: notes => notes.toSorted(byAmount).slice(0, 4),
} satisfies Record<string, (notes: readonly Note[]) => readonly Note[]>

export type QueryName = keyof typeof meanings

const textOf = (notes: readonly Note[]): string =>
  notes.map(({ id, amount, style }) => `${id} ${amount} ${style.color}`).join(', ')

/** A wrong result becomes a register that no edit has written. */
export function wrongResults(notes: readonly Note[], resultOf: (name: QueryName) => readonly Note[]): Values {
  const values: Record<string, number> = {}
  for (const name of Object.keys(meanings) as QueryName[]) {
    const [found, wanted] = [resultOf(name), meanings[name](notes)].map(textOf)
    if (found !== wanted) values[`a wrong result "${name}" ([${found}] instead of [${wanted}])`] = 1
  }
  return values
}
