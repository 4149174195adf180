/**
 * Finds the documents that have all words of a search in a full-text index. Each search word is a
 * *term*, which matches the indexed words that begin with it. Results come in the order of the
 * index entries of the *lead term*, the longest one. That order does not depend on other documents,
 * so pages and live results can rely on it. But the lead term may be common, and another one rare.
 *
 * So a search goes in rounds of growing size. In each, terms offer candidates for the next stretch
 * of the order, and the offer that reaches farthest is compared with its documents:
 * - The lead term offers its next entries.
 * - A term with few entries offers all of them, which ends the search.
 * - A term that begins few words offers their next ids. The entries of one word are in the order of
 *   their ids, so these cover a stretch within the present word of the lead term.
 *
 * These searches grow with the collection:
 *
 * - All terms are common, but seldom in one document.
 * - The lead term begins very many words, and the rarest term has many documents, but few among
 *   those.
 * - A late page of a short term, which passes the other words of documents that earlier pages had.
 * - A search for symbols alone, which have no entries.
 */

import { compareBytes, concatBytes, isInRange, keySuccessor } from '../../../base/bytes.ts'
import { keyText } from '../../../base/key-map.ts'
import { EntryReader, type PackedEntries } from '../../../kv/ports/entries.ts'
import { behindAll } from '../format/layout.ts'
import type { Match } from '../query/filter.ts'

/** from ≤ key < to */
interface Range {
  readonly from: Uint8Array
  readonly to: Uint8Array
}

export interface Found {
  readonly match: Match
  /** The entry at which the query returns it. */
  readonly place: Uint8Array
}

export interface Search {
  /** The entries of the lead term that are left. */
  readonly lead: Range
  /** The entries of other terms, with a range for each spelling. */
  readonly others: readonly (readonly Range[])[]
  readonly reverse: boolean
  /** How many results the caller expects to take. */
  readonly limit: number
  /** Reads at most `limit` entries, in the direction of the search. */
  page(range: Range, limit: number): Promise<{ readonly entries: PackedEntries; readonly done: boolean }>
  /** Reads documents. Undefined for those that the query does not select. */
  find(ids: readonly Uint8Array[]): Promise<readonly (Found | undefined)[]>
}

interface Entry {
  readonly key: Uint8Array
  readonly id: Uint8Array
}

interface Offer {
  /** The stretch ends here. */
  readonly end: Uint8Array
  /** The entries of the lead term that the candidates would have, in order. */
  readonly entries: readonly Entry[]
}

const firstRound = { min: 16, max: 64 } as const
const readAtOnceMax = 1000
/** Other terms are asked only if the lead term had this many candidates for each result. */
const poorYield = 4
export const askedTermsMax = 7
/** A term that needs more pages for an offer begins too many words. */
const offerPagesMax = 6

export async function* searched(search: Search): AsyncGenerator<Found, undefined, undefined> {
  const { reverse } = search
  const first = Math.max(firstRound.min, Math.min(firstRound.max, search.limit))
  const documents = new Candidates(search, first)
  let rest = search.lead
  let asked: Search['others'] = []
  for (let size = first; compareBytes(rest.from, rest.to) < 0; size *= 2) {
    const { entries, done } = await read(search, rest, size)
    const lead: Offer = { entries, end: done ? endOf(rest, reverse) : behind(entries.at(-1)!.key, reverse) }
    const offers = done ? [] : await Promise.all(asked.map(term => offerOf(search, term, entries[0]!, size)))
    const [all] = offers.filter(offer => Array.isArray(offer)).sort((a, b) => a.length - b.length)
    if (all !== undefined) {
      const found = (await documents.all(all)).filter(({ place }) => isInRange(place, rest))
      yield* found.sort((a, b) => order(a.place, b.place, reverse))
      break
    }
    let best = lead
    for (const offer of offers)
      if (offer !== undefined && !Array.isArray(offer) && order(best.end, offer.end, reverse) < 0) best = offer
    let results = 0
    for await (const found of documents.placedAt(best.entries)) {
      results++
      yield found
    }
    if (best === lead) asked = results * poorYield < entries.length ? search.others : []
    rest = startingAt(best.end, rest, reverse)
  }
  return undefined
}

/**
 * What a term knows about the stretch that begins at `next`, an entry of the lead term.
 * @returns An array has the ids of all documents with this term. Undefined: no offer.
 */
async function offerOf(
  search: Search,
  term: readonly Range[],
  next: Entry,
  size: number,
): Promise<Offer | Uint8Array[] | undefined> {
  const { reverse } = search
  const ids = new Map<string, Uint8Array>()
  /** Up to this id, `ids` lacks none. Undefined: up to the end. */
  let completeTo: Uint8Array | undefined
  let hasSkipped = false
  let rest = term[0]!
  const waiting = term.slice(1)
  for (let pages = 0; pages < offerPagesMax + term.length - 1; pages++) {
    const { entries, done } = await read(search, rest, size)
    for (const { id } of entries) ids.set(keyText(id), id)
    if (done && waiting.length > 0) {
      rest = waiting.pop()!
      continue
    }
    if (done) {
      if (completeTo === undefined && !hasSkipped) return [...ids.values()]
      const word = wordOf(next)
      const isCovered = (id: Uint8Array): boolean =>
        order(next.id, id, reverse) <= 0 && (completeTo === undefined || order(id, completeTo, reverse) <= 0)
      const covered = [...ids.values()].filter(isCovered).sort((a, b) => order(a, b, reverse))
      return {
        entries: covered.map(id => ({ key: concatBytes(word, id), id })),
        end: completeTo === undefined ? behindWord(word, reverse) : behind(concatBytes(word, completeTo), reverse),
      }
    }
    const last = entries.at(-1)!
    const word = wordOf(last)
    const wanted = concatBytes(word, next.id)
    if (order(last.key, wanted, reverse) < 0) {
      hasSkipped = true
      rest = startingAt(reverse ? keySuccessor(wanted) : wanted, rest, reverse)
    } else if (order(entries[0]!.key, wanted, reverse) < 0) {
      // A part of this page was before the stretch, so one more is read of its last word.
      rest = startingAt(behind(last.key, reverse), rest, reverse)
    } else {
      if (completeTo === undefined || order(last.id, completeTo, reverse) < 0) completeTo = last.id
      rest = startingAt(behindWord(word, reverse), rest, reverse)
    }
  }
  return undefined
}

/** Reads `size` index entries of a range, or fewer if the range ends (`done`). */
async function read(search: Search, range: Range, size: number): Promise<{ entries: Entry[]; done: boolean }> {
  const entries: Entry[] = []
  for (let rest = range; compareBytes(rest.from, rest.to) < 0;) {
    if (entries.length >= size) return { entries, done: false }
    const page = await search.page(rest, Math.min(readAtOnceMax, size - entries.length))
    for (const entry = new EntryReader(page.entries); entry.next();)
      entries.push({ key: entry.key(), id: entry.bytes.slice(entry.valueFrom, entry.valueTo) })
    if (page.done) break
    rest = startingAt(behind(entries.at(-1)!.key, search.reverse), rest, search.reverse)
  }
  return { entries, done: true }
}

/** Reads each document once, although it may have many words with the same beginning. */
class Candidates {
  private readonly search: Search
  private readonly readAtOnceMin: number
  /** By id. Undefined: it is no result, or has been returned. */
  private readonly known = new Map<string, Found | undefined>()

  constructor(search: Search, readAtOnceMin: number) {
    this.search = search
    this.readAtOnceMin = readAtOnceMin
  }

  /**
   * Yields the matches among these entries. It reads little ahead, because the caller may have
   * enough.
   */
  async *placedAt(entries: readonly Entry[]): AsyncGenerator<Found, undefined, undefined> {
    for (let from = 0; from < entries.length;) {
      const some = entries.slice(from, from + Math.max(this.readAtOnceMin, this.known.size >> 1))
      from += some.length
      await this.read(some.map(({ id }) => id))
      for (const { key, id } of some) {
        const found = this.known.get(keyText(id))
        if (found === undefined || compareBytes(found.place, key) !== 0) continue
        this.known.set(keyText(id), undefined)
        yield found
      }
    }
    return undefined
  }

  async all(ids: readonly Uint8Array[]): Promise<Found[]> {
    await this.read(ids)
    return ids.flatMap(id => this.known.get(keyText(id)) ?? [])
  }

  private async read(ids: readonly Uint8Array[]): Promise<void> {
    const unknown = [...new Map(ids.map(id => [keyText(id), id]))].filter(([text]) => !this.known.has(text))
    for (let from = 0; from < unknown.length; from += readAtOnceMax) {
      const some = unknown.slice(from, from + readAtOnceMax)
      const found = await this.search.find(some.map(([, id]) => id))
      for (const [i, [text]] of some.entries()) this.known.set(text, found[i])
    }
  }
}

/** The key of an entry without its id. */
const wordOf = ({ key, id }: Entry): Uint8Array => key.subarray(0, key.length - id.length)

// A position lies between keys: just below the key with its bytes. "Behind" and "starting" are in
// the direction of the search.
const order = (a: Uint8Array, b: Uint8Array, reverse: boolean): number => compareBytes(a, b) * (reverse ? -1 : 1)
const behind = (key: Uint8Array, reverse: boolean): Uint8Array => (reverse ? key : keySuccessor(key))
const behindWord = (word: Uint8Array, reverse: boolean): Uint8Array => (reverse ? word : concatBytes(word, behindAll))
const endOf = ({ from, to }: Range, reverse: boolean): Uint8Array => (reverse ? from : to)
const startingAt = (position: Uint8Array, { from, to }: Range, reverse: boolean): Range =>
  reverse ? { from, to: position } : { from: position, to }
