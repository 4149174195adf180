/**
 * Judges the essay. Each typed word is stored, was deleted by a user who saw it, or stands in a
 * refused draft. No other word is stored. An entry that was typed into the empty essay stays whole.
 */
import { described, type History, type Typing } from './history.ts'
import type { Standing } from './items.ts'

export const wordsOf = (text: string): ReadonlySet<string> => new Set(text.match(/\S+/g))

/** All entries have a blank line and this one in common, which must not mix them up. */
const commonWord = 'same'

export const entryOf = (word: string): string => `${word}\n\n${commonWord}\n${word}-end`

/** Words with the blanks after them. A whole entry counts as one, so no user types into it. */
export const partsOf = (text: string): string[] =>
  text.match(new RegExp(`${entryOf('w\\d+')}\\s*|\\S+\\s*|\\s+`, 'g')) ?? []

export function* faultsOfWords({ typings }: History, standing: Standing, essay = ''): Iterable<string> {
  const stored = wordsOf(essay)
  for (const word of stored)
    if (word !== commonWord && !typings.some(({ typed }) => typed.has(word)))
      yield `has the word ${word}, which no user has typed`
  const isDeleted = (word: string): boolean => typings.some(({ deleted }) => deleted.has(word))
  const mayBeLost = (word: string): boolean =>
    typings.some(({ saves }) => saves.some(({ words, edit }) => words.has(word) && standing.mayBeLost(edit)))
  for (const end of stored) {
    const word = /^(.*)-end$/.exec(end)?.[1]
    if (word === undefined || isDeleted(word) || essay.includes(entryOf(word))) continue
    // A restore can undo the entry, and a later draft then brings back only the line that it edits.
    if (stored.has(word) || !mayBeLost(word)) yield `has torn the entry ${word}`
  }
  for (const { typed, saves } of typings)
    for (const word of typed) {
      if (stored.has(word) || isDeleted(word)) continue
      const first = saves.findIndex(({ words }) => words.has(word))
      if (first >= 0 && isOwed(word, saves.slice(first), standing))
        yield `lacks the word ${word} of ${described(saves[first]!.edit)}`
    }
}

/**
 * A draft without a commit passes its words on to the field's next one. A folded draft has no
 * outcome, so it shares that of a later draft with the word.
 * @param saves From the one that has added the word.
 */
function isOwed(word: string, saves: Typing['saves'], standing: Standing): boolean {
  let isDue = false
  for (const { edit } of saves.filter(({ words }) => words.has(word))) {
    if (standing.mayBeLost(edit)) return false
    if (edit.outcome?.type === 'committed') return true
    // A draft that was never kept has replaced none.
    if (edit.keptMs !== undefined) isDue = standing.isSure(edit)
  }
  return isDue
}
