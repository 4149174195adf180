/**
 * Splits a text into words, without case and accents, for full-text search.
 *
 * A search should not have to read every document, and users do not type a word exactly as it was
 * written. So an index has an entry for each word of a document, in a plain form, and the text of a
 * search is split by the same rules. "Crème Brûlée!" has the words "creme" and "brulee". A search
 * for "BRUL" reads the entries whose word begins with "brul", and finds it.
 *
 * A word is a run of letters and digits. In scripts without spaces, every character begins a word:
 * of two characters if it is a Chinese one, otherwise of three. So a search finds any part of such
 * a text. Katakana count as hiragana. Each emoji is a word.
 *
 * An apostrophe or a hyphen is optional only in common patterns, so "cocacola" does not find
 * "Coca-Cola".
 */
import { foldedPoints } from './fold.ts'
import { kinds, plainLetters } from './tables.ts'
import { unpackMappings, unpackValues } from './unpack.ts'

/** The values of the table `kinds`. Characters with 0 separate words. */
const letter = 1
/** Belongs to the character before it, as a vowel sign does. */
const mark = 2
/** An accent is left out of words. */
const accent = 3
const ideograph = 4
/** A letter of a script without spaces. */
const unspaced = 5
const picture = 6

/** In code points. Longer words are cut, so that their entries fit into a key. */
const wordLengthMax = 64

const unpack = () => ({ kindOf: unpackValues(kinds), plainOf: unpackMappings(plainLetters) })
type Tables = ReturnType<typeof unpack>
let tables: Tables | undefined

/** The katakana that have a hiragana, which lies this far before them. */
const isKatakana = (point: number): boolean =>
  (point >= 0x30a1 && point <= 0x30f6) || point === 0x30fd || point === 0x30fe
const kanaDistance = 0x60

function plainPoints(text: string, { kindOf, plainOf }: Tables): number[] {
  const points: number[] = []
  for (const point of foldedPoints(text)) {
    const plain = point < 0x80 ? undefined : plainOf.get(point)
    if (plain !== undefined) points.push(...plain)
    else if (kindOf(point) !== accent) points.push(isKatakana(point) ? point - kanaDistance : point)
  }
  return points
}

/** The whole text, spelled as its words are. `alphabetical` sorts by it. */
export function plainText(text: string): string {
  tables ??= unpack()
  let plain = ''
  for (const point of plainPoints(text, tables)) plain += String.fromCodePoint(point)
  return plain
}

/** Cuts a word to the length that an index entry stores. */
export const cutWord = (word: string): string =>
  word.length <= wordLengthMax ? word : [...word].slice(0, wordLengthMax).join('')

/** What people type for an apostrophe. Each of them separates words. */
const apostrophes = /[`´‘’‛′‵＇｀\u02b9-\u02bf\u055a\u05f3\u1fbd\u1fbf]/g

/** The words of scripts with spaces. Each other character becomes `'` or a space. */
export function spacedText(text: string): string {
  tables ??= unpack()
  let spaced = ''
  let isInWord = false
  for (const point of plainPoints(text.replace(apostrophes, "'"), tables)) {
    const kind = tables.kindOf(point)
    isInWord = kind === letter || (kind === mark && isInWord)
    spaced += isInWord || point === 0x27 ? String.fromCodePoint(point) : ' '
  }
  return spaced
}

/** The unbroken stretches of scripts without spaces, spelled as their words are. */
export function unspacedRuns(text: string): string[] {
  tables ??= unpack()
  const runs: string[] = []
  let run = ''
  for (const point of plainPoints(`${text} `, tables)) {
    const kind = tables.kindOf(point)
    if (kind === ideograph || kind === unspaced || (kind === mark && run !== '')) run += String.fromCodePoint(point)
    else if (run !== '') {
      runs.push(run)
      run = ''
    }
  }
  return runs
}

/**
 * Adds words in the order of the text, until the set has `most`.
 * @param isSought The text is a search. Where it has no spaces, its last characters begin no words
 *   of their own, because the word before has them.
 */
export function addWords(words: Set<string>, text: string, most: number, isSought = false): void {
  tables ??= unpack()
  const { kindOf } = tables
  const points = plainPoints(text, tables)
  const kindAt = (at: number): number => (at < points.length ? kindOf(points[at]!) : 0)
  const isUnspaced = (at: number): boolean => kindAt(at) === ideograph || kindAt(at) === unspaced
  for (let from = 0; from < points.length && words.size < most;) {
    const kind = kindAt(from)
    let to = from + 1
    let next = to
    if (kind === letter) {
      while (kindAt(to) === letter || kindAt(to) === mark) to++
      next = to
    } else if (kind === ideograph || kind === unspaced) {
      to = from
      for (let left = kind === ideograph ? 2 : 3; left > 0 && isUnspaced(to); left--) {
        to++
        while (kindAt(to) === mark) to++
      }
      if (isSought && !isUnspaced(to)) next = to
    }
    if (kind === letter || kind === picture || isUnspaced(from))
      words.add(String.fromCodePoint(...points.slice(from, Math.min(to, from + wordLengthMax))))
    from = next
  }
}
