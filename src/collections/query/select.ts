/**
 * Joins the stages of a query over one state: source, filter, and top-k if the source lacks the
 * order. Pages, counts and live results take what comes out. It holds one batch and the top k.
 */
import { assert } from '../../base/assert.ts'
import { keyOfText, keyText } from '../../base/key-map.ts'
import { pageEntries } from '../../database/scan.ts'
import { encodeId } from '../format/layout.ts'
import type { Definition } from '../schema/definitions.ts'
import { branchesIn } from '../words/read-branches.ts'
import { matchesIn } from '../words/read-matches.ts'
import { documentIn, Filter, type Visit } from './filter.ts'
import type { QueryPlan } from './plan.ts'
import { batchesIn, rowsAt } from './source.ts'
import type { State } from './state.ts'
import { TopK, TopMatches } from './top-k.ts'

/**
 * How many places are sorted at a time for a `filter` function. Each round reads the collection.
 */
const roundPlaces = { first: 4096, max: 131_072 } as const

/** The plans whose results follow each other: one for each spelling of a search. */
export function partsIn(state: State, plan: QueryPlan): AsyncIterable<QueryPlan> | readonly QueryPlan[] {
  if (plan.ranges.length === 0) return []
  return plan.branches === undefined || plan.source === 'collection' ? [plan] : branchesIn(state, plan.branches)
}

/**
 * Visits the matches in the order of the source, without the query's `limit` and `filter`.
 * @param wanted How many the caller takes at least, if there are so many.
 */
export async function select(
  state: State,
  definition: Definition,
  plan: QueryPlan,
  wanted: number,
  visit: Visit,
): Promise<void> {
  for await (const part of partsIn(state, plan)) {
    if (part.ranges.length === 0) continue
    const filter = new Filter(definition, part, state.decode)
    if (part.source === 'index' && part.terms.length > 1 && state.lock === undefined) {
      // Such a search chooses its next entries by the matches so far.
      for await (const match of matchesIn(state, part, wanted, filter)) if (!visit(match)) return
      continue
    }
    // An earlier build may have deleted a document before it has made its copy of the index.
    const isExact = state.isOne && part.index?.empties === undefined
    for await (const batch of batchesIn(state, part, wanted)) {
      const wantsMore = await filter.take(batch, visit)
      assert(
        filter.absent === 0 || !isExact || state.source.isPartial?.() === true,
        'a ready index has entries of existing documents only',
      )
      if (!wantsMore) return
    }
  }
}

/**
 * Visits the matches that pass the query's `filter`, in the order of the query.
 * @param most How many the caller takes at most.
 */
export async function selectInOrder(
  state: State,
  definition: Definition,
  plan: QueryPlan,
  most: number,
  visit: Visit,
): Promise<void> {
  const { filter } = plan
  const filtered: Visit = filter === undefined ? visit : match => !filter(documentIn(match)) || visit(match)
  if (plan.source !== 'collection') return select(state, definition, plan, most, filtered)
  if (filter !== undefined) return selectInRounds(state, definition, plan, filtered)
  const top = new TopMatches(most, plan.reverse)
  await select(state, definition, plan, most, top.take)
  top.passOn(visit)
}

/** A function may reject any number of documents. So only ids are sorted, and then read again. */
async function selectInRounds(state: State, definition: Definition, plan: QueryPlan, visit: Visit): Promise<void> {
  const { key } = definition
  const filter = new Filter(definition, plan, state.decode)
  let after: Uint8Array | undefined
  for (let size: number = roundPlaces.first; ; size = roundPlaces.max) {
    const top = new TopK<string>(size, plan.reverse)
    await select(state, definition, plan, size, ({ document, place }) => {
      if (after === undefined || plan.compare(after, place!) < 0)
        top.add(keyText(place!), keyText(encodeId(document[key], key)))
      return true
    })
    const round = top.sorted()
    for (let at = 0; at < round.length; at += pageEntries) {
      const entries = round.slice(at, at + pageEntries).map(({ value }) => ({ id: keyOfText(value) }))
      if (!(await filter.take({ rows: await rowsAt(state, plan, entries) }, visit))) return
    }
    if (round.length < size) return
    after = keyOfText(round.at(-1)!.place)
  }
}
