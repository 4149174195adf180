/**
 * Judges the cards of one state by invariants that hold in any serial order of their edits. Each
 * fault becomes a register that no edit has written.
 */
import type { Values } from './history.ts'

export interface Card {
  readonly id: string
  readonly board: 'open' | 'scraps' | 'secret'
  readonly isDone: boolean
  /** The number of the edit that has last set `isDone`. That edit clears `swept`. */
  readonly toggled: number
  /** The number of the last sweep that has found the card done, or 0. */
  readonly swept: number
}

const faults = (texts: readonly (string | false)[]): Values =>
  Object.fromEntries(texts.flatMap(text => (text ? [[text, 1]] : [])))

const textOf = (cards: readonly Card[]): string =>
  cards.map(({ id, isDone, toggled, swept }) => `${id} ${isDone} ${toggled} ${swept}`).join(', ')

/** @param isSerial No merge has put together cards of two histories. */
export function faultsOfSweeps(board: readonly Card[], isSerial: boolean): Values {
  const swept = board.filter(card => card.swept > 0)
  return faults([
    swept.some(({ isDone }) => !isDone) && `a sweep of a card that is not done (${textOf(board)})`,
    isSerial && swept.some(card => card.swept !== swept[0]!.swept) && `a sweep that misses a card (${textOf(board)})`,
  ])
}

/** @param kept The ids of the scraps that an edit has found, and has taken out of the done ones. */
export const faultsOfClearing = (scraps: readonly Card[], kept: readonly string[]): Values =>
  faults(kept.map(id => !scraps.some(card => card.id === id) && `the deletion of ${id}, which was not done`))

export type ViewName = 'done' | 'both' | 'secret'

/** The secret card is done while guests may read it. */
export function faultsOfView(name: ViewName, found: readonly Card[], board: readonly Card[], isGuest: boolean): Values {
  if (name === 'secret')
    return faults([isGuest && found.some(card => !card.isDone) && 'a card that is closed to guests'])
  const latest = board.filter(card => card.isDone).sort((a, b) => b.toggled - a.toggled || (a.id < b.id ? 1 : -1))
  const open = found.filter(card => card.board === 'open').sort((a, b) => (a.id < b.id ? -1 : 1))
  const [shown, wanted] = (name === 'done' ? [found, latest.slice(0, 2)] : [open, board]).map(textOf)
  return faults([shown !== wanted && `a wrong view "${name}" ([${shown}] instead of [${wanted}])`])
}
