/**
 * Connects a full-text search for several words to the stored data. It gives the algorithm in
 * `search.ts` its reads of index entries and documents, all from one state. With `anyOf`, it runs a
 * search for each value, and merges their results in order.
 */

import { concatBytes, equalBytes } from '../../../base/bytes.ts'
import { EntryReader } from '../../../kv/ports/entries.ts'
import { prefixOf } from '../format/layout.ts'
import type { EntrySource } from '../query/entries.ts'
import type { Filter, Match } from '../query/filter.ts'
import type { QueryPlan } from '../query/plan.ts'
import type { QueryRange } from '../query/ranges.ts'
import { askedTermsMax, type Found, searched } from './search.ts'
import { rangeOfTerm } from './terms.ts'

/**
 * @param plan Its index is ready.
 * @param wanted How many matches the caller will probably take.
 */
export async function* matchesIn(
  { source, options }: EntrySource,
  plan: QueryPlan,
  wanted: number,
  filter: Filter,
): AsyncGenerator<Match, undefined, undefined> {
  const { reverse, terms, ranges, isMerged } = plan
  const prefix = prefixOf(plan.collection.number)
  const searchIn = (lead: QueryRange) => {
    const head = lead.from.subarray(0, lead.shared)
    return searched({
      lead,
      others: terms.slice(1, 1 + askedTermsMax).map(some => some.map(term => rangeOfTerm(head, term))),
      reverse,
      limit: Math.ceil(wanted / ranges.length),
      page: async ({ from, to }, limit) =>
        source.pageOf(
          { ...options, from, to, reverse, keysOnly: false, limit, continuation: undefined, once: true },
          undefined,
        ),
      async find(ids) {
        const keys = ids.map(id => concatBytes(prefix, id))
        const reader = new EntryReader(await source.entriesOf(keys, options, undefined))
        const found: (Found | undefined)[] = []
        while (reader.next()) {
          const match = reader.present ? await filter.placed(reader) : undefined
          found.push(match && { match, place: isMerged ? concatBytes(head, match.place!) : match.place! })
        }
        return found
      },
    })
  }
  // `anyOf` makes several ranges, and each has a search of its own.
  const searches = await Promise.all(
    ranges.map(async range => {
      const results = searchIn(range)
      return { shared: range.shared, results, next: (await results.next()).value }
    }),
  )
  for (let last: Uint8Array | undefined; ;) {
    let first: { readonly search: (typeof searches)[number]; readonly place: Uint8Array } | undefined
    for (const search of searches) {
      const place = search.next?.place.subarray(search.shared)
      if (place !== undefined && (first === undefined || plan.compare(place, first.place) < 0))
        first = { search, place }
    }
    if (first === undefined) return undefined
    const { search, place } = first
    // A document with a list can be in several ranges, at the same position in the order.
    if (last === undefined || !equalBytes(last, place)) yield search.next!.match
    last = place
    search.next = (await search.results.next()).value
  }
}
