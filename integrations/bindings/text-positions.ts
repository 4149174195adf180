/** Finds a position of one version of a text in the next version. */
import { hunksOf } from '../../src/base/hunks.ts'

const linesOf = (text: string): string[] => text.split('\n').map(line => `${line}\n`)
const wordsOf = (text: string): string[] => text.match(/\s|\S+/g) ?? []

/** Finds the caret's line, then its word, and then its letter. */
export function movedCaret(old: string, text: string, at: number): number {
  const { shift, start, gone, added } = changeAt(linesOf(old), linesOf(text), at)
  return Math.min(text.length, shift + (gone === '' ? at : start + amongWords(gone, added, at - start)))
}

/** The caret belongs to the character before it, which is the one that was typed last. */
function amongWords(old: string, text: string, at: number): number {
  const { shift, start, gone, added, isSole } = changeAt(wordsOf(old), wordsOf(text), at - 1)
  if (isSole && added === '') return amongLetters(old, text, at)
  return shift + (gone === '' ? at : start + amongLetters(gone, added, at - start))
}

/** Takes all between the common start and the common end for one change. */
function amongLetters(old: string, text: string, at: number): number {
  const shared = Math.min(old.length, text.length)
  let [head, tail] = [0, 0]
  while (head < shared && old[head] === text[head]) head++
  while (head + tail < shared && old.at(-1 - tail) === text.at(-1 - tail)) tail++
  return at > head && at >= old.length - tail ? at + text.length - old.length : Math.min(at, text.length - tail)
}

interface Change {
  /** By how much the earlier changes have lengthened the text. */
  readonly shift: number
  readonly start: number
  /** Empty if the character has stayed. */
  readonly gone: string
  readonly added: string
  /** It has replaced the character, and the text has no other change. */
  readonly isSole: boolean
}

/** The change that has replaced the character at this index. */
function changeAt(old: string[], now: string[], index: number): Change {
  const hunks = hunksOf(old, now)
  let [shift, start, item] = [0, 0, 0]
  for (const hunk of hunks) {
    while (item < hunk.start) start += old[item++]!.length
    if (index < start) break
    const [gone, added] = [old.slice(hunk.start, hunk.end).join(''), hunk.items.join('')]
    if (index < start + gone.length) return { shift, start, gone, added, isSole: hunks.length === 1 }
    shift += added.length - gone.length
  }
  return { shift, start: index, gone: '', added: '', isSole: false }
}

/**
 * Puts the outer blanks that a schema has trimmed from `typed` back into a later `value`, beside
 * the same words. Otherwise a partner's edit would turn "oat " and "milk" into "oatmilk".
 * @param parsed What the schema has made of `typed`.
 */
export function withTypedBlanks(typed: string, parsed: string, value: string): string {
  if (typed === typed.trim()) return value
  const words = parsed.split(/\s+/)
  const body = typed.trimEnd()
  const end = movedCaret(parsed, value, parsed.length)
  const [upper, lower] = [value.slice(0, end), value.slice(end)]
  const keepsStart = parsed === parsed.trimStart() && value.startsWith(words[0]!)
  const keepsEnd = parsed === parsed.trimEnd() && upper.endsWith(words.at(-1)!) && /^(\n|$)/.test(lower)
  const leading = keepsStart ? body.slice(0, body.length - body.trimStart().length) : ''
  return leading + upper + (keepsEnd ? typed.slice(body.length) : '') + lower
}
