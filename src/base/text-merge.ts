/**
 * The three-way merge behind `editText`. *My* changes lead from `from` to `to`, and *theirs* from
 * `from` to the stored text. It merges lines, and then words where both have changed a line. Where
 * that is ambiguous, or the budget is spent, it keeps both versions of the lines.
 *
 *   1  For one typist, it gives what plain values would.
 *   2  Each new word of either side stays, and so does each word that both have kept.
 *   3  No word is made up or cut.
 *   4  The result depends on the three texts alone.
 *   5  Two texts that were typed on the empty last line stay whole, apart from an equal start.
 *   6  If one side has written a passage anew, and the other's changes do not fit into it, both
 *      versions of the passage stay whole.
 */
import { charactersPerComparison, DiffBudget, type Hunk, hunksOf } from './hunks.ts'

type Lines = readonly string[]

interface Change extends Hunk {
  readonly isMine: boolean
}

/** A change, or several that have written a passage anew, with the lines between them. */
interface Passage extends Change {
  readonly changes: readonly Change[]
}

/** Lines of the base whose hunks overlap. */
interface Region<H extends Change> {
  readonly start: number
  end: number
  readonly hunks: H[]
}

const contextWords = 2
/**
 * My new line lands below theirs, so of two equal lines the last is mine. Otherwise two typists
 * who begin their lines alike would take each other's, and leave stray letters.
 */
const slackLines = 32
const regionLengthMax = 32_768
/** On a longer pattern, `indexOf` can take quadratic time. */
const probeLengthMax = 32

/** A longer text is split into lines only where both sides may have changed it. */
const splitLengthMax = 8192
/** Equal lines next to a change may belong to it, so these characters are split with it. */
const marginLength = 512

/** The cost of several merges together. It can stop a merge, and never changes a result. */
export interface MergeMeter {
  comparisons: number
  /**
   * May throw. It is called when a merge has added the size of its texts, before it compares them.
   */
  check(): void
}

export function mergeText(from: string, to: string, stored: string, meter?: MergeMeter): string {
  if (stored === from) return to
  if (to === from) return stored
  const texts = [from, to, stored]
  // Only `linesOf` takes both kinds of line breaks for the same.
  if (texts.every(text => text.length <= splitLengthMax) || texts.some(text => text.includes('\r')))
    return mergeLines(from, to, stored, meter).join(to.includes('\r\n') ? '\r\n' : '\n')
  const [mine, theirs] = [unchangedLines(from, to), unchangedLines(from, stored)]
  const [upper, lower] = mine.head < theirs.head ? [mine, theirs] : [theirs, mine]
  if (upper.tail + lower.head > from.length)
    return upper.text.slice(0, -upper.tail) + lower.text.slice(from.length - upper.tail)
  const tail = Math.min(mine.tail, theirs.tail)
  const middle = (text: string): string => text.slice(upper.head, text.length - tail)
  const lines = mergeLines(middle(from), middle(to), middle(stored), meter)
  return from.slice(0, upper.head) + lines.join('\n') + from.slice(from.length - tail)
}

/** The lengths of the common start up to a line break, and of the common end from one. */
function unchangedLines(from: string, text: string) {
  const shared = Math.min(from.length, text.length)
  let [head, tail] = [0, 0]
  const last = (one: string, length: number) => one.slice(one.length - tail - length, one.length - tail)
  // Comparing slices is much faster than comparing characters.
  for (const step of [4096, 64, 1]) while (tail + step <= shared && last(from, step) === last(text, step)) tail += step
  for (const step of [4096, 64, 1])
    while (head + tail + step <= shared && from.slice(head, head + step) === text.slice(head, head + step)) head += step
  head = Math.max(0, head - marginLength)
  tail = Math.max(0, tail - marginLength)
  const next = from.slice(from.length - tail).indexOf('\n')
  return { text, head: from.slice(0, head).lastIndexOf('\n') + 1, tail: next < 0 ? 0 : tail - next }
}

function addSize(meter: MergeMeter, text: string): void {
  meter.comparisons += text.length / charactersPerComparison
  let at = -1
  do {
    meter.comparisons++
    meter.check()
    at = text.indexOf('\n', at + 1)
  } while (at >= 0)
}

function mergeLines(from: string, to: string, stored: string, meter: MergeMeter | undefined): Lines {
  if (meter) for (const text of [from, to, stored]) addSize(meter, text)
  const [base, budget] = [linesOf(from), new DiffBudget()]
  // Lines that were typed on the empty last line are new, even if the base has equal ones.
  const slackOf = (text: string) => (base.at(-1) === '' && text.startsWith(from) ? 0 : slackLines)
  const passagesIn = (text: string, isMine: boolean) => {
    const hunks = joinedAtEnd(base, hunksOf(base, linesOf(text), budget, slackOf(text)))
    return passagesOf(
      base,
      hunks.map(hunk => ({ ...hunk, isMine })),
    )
  }
  const regions = regionsOf([...passagesIn(stored, false), ...passagesIn(to, true)])
  const merged = regions.flatMap(region => {
    const { start, end, hunks } = region
    const changes = hunks.flatMap(({ changes }) => changes)
    const parts = regionsOf(changes).map(part => mergeRegion(base, part, budget))
    if (parts.every(part => part !== undefined)) return parts
    const isAnew = changes.length > hunks.length
    const items = isAnew ? bothTexts(sideOf(base, region, false), sideOf(base, region, true), 0) : bothVersions(hunks)
    return { start, end, items }
  })
  if (meter) meter.comparisons += budget.spent
  return withHunks(base, merged, 0, base.length)
}

/** Undefined if the changes do not fit together. */
function mergeRegion(base: Lines, region: Region<Change>, budget: DiffBudget): Hunk | undefined {
  const { start, end, hunks } = region
  if (hunks.length === 1) return hunks[0]!
  const [upper, lower] = [hunks[0]!, hunks[1]!]
  // The upper hunk may also edit the lines above the empty ones.
  const edited = base.slice(start, end).findLastIndex(Boolean) + 1
  if (hunks.length === 2 && lower.start < lower.end && lower.start >= start + edited)
    return { start, end, items: bothTexts(upper.items, lower.items, edited) }
  const items = mergeWords([base.slice(start, end), sideOf(base, region, true), sideOf(base, region, false)], budget)
  return items && { start, end, items }
}

function sideOf(base: Lines, { start, end, hunks }: Region<Change>, isMine: boolean): Lines {
  const own = hunks.filter(hunk => hunk.isMine === isMine)
  return withHunks(base, own, start, end)
}

/**
 * A new passage often shares a few lines with the one that it replaces, such as a blank line and a
 * heading. A diff takes those for unchanged, so the other side could delete them, or write between
 * them. Two changes belong to one passage if each replaces most of its words, and the lines between
 * them have a blank one and no more words than either. Without a blank line, it may well be a list.
 */
function passagesOf(base: Lines, changes: readonly Change[]): Passage[] {
  const replacesWithAtLeast = ({ start, end, items }: Change, count: number): boolean => {
    const [old, words] = [new Set(wordsOf(base.slice(start, end))), wordsOf(items)]
    return words.length >= Math.max(1, count) && 2 * [...new Set(words)].filter(word => old.has(word)).length < old.size
  }
  const belongTogether = (upper: Change, lower: Change): boolean => {
    const shared = base.slice(upper.end, lower.start)
    return shared.includes('') && [upper, lower].every(one => replacesWithAtLeast(one, wordsOf(shared).length))
  }
  const runs: Change[][] = []
  for (const [at, change] of changes.entries())
    if (at > 0 && belongTogether(changes[at - 1]!, change)) runs.at(-1)!.push(change)
    else runs.push([change])
  return runs.map(run => {
    const [{ start, isMine }, { end }] = [run[0]!, run.at(-1)!]
    return { start, end, isMine, items: withHunks(base, run, start, end), changes: run }
  })
}

const wordsOf = (lines: Lines): readonly string[] => lines.join('\n').match(/\S+/g) ?? []

/** A textarea drops each `\r`, which must not count as a change of every line. */
const linesOf = (text: string): Lines => text.split(/\r?\n/)

/**
 * Makes one hunk of all that was typed below the base's text. A diff takes a blank line between
 * two new paragraphs for the base's empty last line, and the other side's text would land there.
 */
function joinedAtEnd(base: Lines, hunks: readonly Hunk[]): readonly Hunk[] {
  const lastFilled = base.findLastIndex(Boolean)
  const first = hunks.findIndex(({ start }) => start > lastFilled)
  if (first < 0) return hunks
  const [{ start }, { end }] = [hunks[first]!, hunks.at(-1)!]
  return [...hunks.slice(0, first), { start, end, items: withHunks(base, hunks.slice(first), start, end) }]
}

/**
 * What was typed on an empty line, or written anew, is no version of the other text, so a line that
 * both have is meant twice. Only an equal start counts once, such as the same title.
 *
 * @param edited How many lines of `upper` replace lines of the base that were not empty.
 */
function bothTexts(upper: Lines, lower: Lines, edited: number): Lines {
  const own = lower.findIndex((line, at) => line !== upper[edited + at])
  return own < 0 ? upper : upper.concat(lower.slice(own))
}

function regionsOf<H extends Change>(hunks: readonly H[]): Region<H>[] {
  // At one place, insertions come first, and theirs before mine.
  const rank = ({ start, end, isMine }: Change) => 2 * Math.sign(end - start) + Number(isMine)
  const regions: Region<H>[] = []
  for (const hunk of hunks.toSorted((a, b) => a.start - b.start || rank(a) - rank(b))) {
    const last = regions.at(-1)
    if (last !== undefined && hunk.start < last.end) {
      last.hunks.push(hunk)
      last.end = Math.max(last.end, hunk.end)
    } else regions.push({ start: hunk.start, end: hunk.end, hunks: [hunk] })
  }
  return regions
}

function withHunks(base: Lines, hunks: readonly Hunk[], start: number, end: number): Lines {
  const parts = hunks.flatMap((hunk, i) => [base.slice(hunks[i - 1]?.end ?? start, hunk.start), hunk.items])
  return ([] as Lines).concat(...parts, base.slice(hunks.at(-1)?.end ?? start, end))
}

/** Their new lines and mine. One that both have written counts once. */
function bothVersions(hunks: readonly Change[]): Lines {
  const theirs = new Map<string, number>()
  for (const { isMine, items } of hunks)
    for (const line of isMine ? [] : items) theirs.set(line, (theirs.get(line) ?? 0) + 1)
  const isNew = (line: string): boolean => {
    const count = theirs.get(line) ?? 0
    if (count > 0) theirs.set(line, count - 1)
    return count === 0
  }
  return ([] as Lines).concat(...hunks.map(({ isMine, items }) => (isMine ? items.filter(isNew) : items)))
}

/** Makes my changes in their lines, if each occurs with its context once there and in the base. */
function mergeWords(versions: readonly [base: Lines, mine: Lines, theirs: Lines], budget: DiffBudget) {
  if (budget.left === 0 || versions.some(lines => lines.length === 0)) return undefined
  const [base, mine, theirs] = versions.map(lines => `\n${lines.join('\n')}\n`) as [string, string, string]
  if (Math.max(base.length, mine.length, theirs.length) > regionLengthMax) return undefined
  const [tokens, myTokens] = [tokensOf(base), tokensOf(mine)]
  budget.spend((tokens.length + myTokens.length) / 2)
  let [text, copied] = ['', 0]
  for (const { start, end, items } of hunksOf(tokens, myTokens, budget)) {
    const [before, old] = [contextAt(tokens, start - 1, -1), tokens.slice(start, end).join('')]
    const pattern = before + old + contextAt(tokens, end, 1)
    const at = onlyIndexOf(theirs, pattern, budget)
    if (at < 0 || at + before.length < copied || onlyIndexOf(base, pattern, budget) < 0) return undefined
    text += theirs.slice(copied, at + before.length) + items.join('')
    copied = at + before.length + old.length
  }
  text += theirs.slice(copied)
  return /^\n.*\n$/s.test(text) ? text.slice(1, -1).split('\n') : undefined
}

/** Words and blanks. Only these three characters separate words, so no emoji is ever cut. */
const tokensOf = (text: string): readonly string[] => text.match(/\n|[ \t]+|[^ \t\n]+/g) ?? []

/** The next words of the line in one direction. Without any, it has the line break. */
function contextAt(tokens: readonly string[], first: number, step: 1 | -1): string {
  let context = ''
  for (let [at, words] = [first, 0]; words < contextWords; at += step) {
    const token = tokens[at]
    if (token === undefined || (token === '\n' && words > 0)) break
    context = step === 1 ? context + token : token + context
    if (token === '\n') break
    if (!/^[ \t]/.test(token)) words++
  }
  return context
}

/** -1 unless the pattern occurs exactly once, and the budget suffices to tell. */
function onlyIndexOf(text: string, pattern: string, budget: DiffBudget): number {
  if (!budget.spend(text.length / charactersPerComparison)) return -1
  const probe = pattern.slice(0, probeLengthMax)
  let found = -1
  for (let at = text.indexOf(probe); at >= 0; at = text.indexOf(probe, at + 1)) {
    if (!budget.spend(1 + pattern.length / charactersPerComparison)) return -1
    if (text.slice(at, at + pattern.length) !== pattern) continue
    if (found >= 0) return -1
    found = at
  }
  return found
}
