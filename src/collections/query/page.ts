/** The last stage of `find`: takes matches up to the limit, and adds what they include. */

import { EntryReader } from '../../core/entries.ts'
import type { CorePage, CoreReadOptions } from '../../core/ports.ts'
import { collectionIn } from '../format/catalog.ts'
import { catalogKey, type Fields } from '../format/layout.ts'
import type { Definition } from '../schema/definitions.ts'
import { asStored, documentIn, Filter, type Visit } from './filter.ts'
import { rowsFor } from './get.ts'
import { Included } from './include.ts'
import type { GivenQuery, QueryPlan } from './plan.ts'
import { spanOf } from './ranges.ts'
import { selectInOrder } from './select.ts'
import { firstRange, firstRequest, rowsIn, searchedMax } from './source.ts'
import { knownPlan, type Newest, planIn, type State, stateFor } from './state.ts'
import { TopMatches } from './top-k.ts'

/** Adds the matches to `found` until it has so many. */
const collecting =
  (found: Fields[], limit: number): Visit =>
  match =>
    found.push(documentIn(match)) < limit

export async function findIn(given: State, definition: Definition, query: GivenQuery | undefined): Promise<Fields[]> {
  const { plan, catalog } = await planIn(given, definition, query)
  const found: Fields[] = []
  if (plan === undefined || plan.limit === 0) return found
  const state = await stateFor(given, plan)
  await selectInOrder(state, definition, plan, plan.limit, collecting(found, plan.limit))
  return plan.includes.length === 0 ? found : rowsFor(state, new Included(plan.includes, catalog), found)
}

/** Undefined if the source's first request is not enough. */
export async function findAtOnce(
  { core, catalogs }: Newest,
  options: CoreReadOptions,
  definition: Definition,
  query: GivenQuery | undefined,
): Promise<Fields[] | undefined> {
  // Other calls may learn of a newer catalog during the read.
  const at = catalogs.newest?.at
  const plan = knownPlan(catalogs, definition, query)
  const first = plan?.branches?.[0] ?? plan
  const range = first && firstRange(first, definition.isOfGuest)
  if (plan === undefined || first === undefined || range === undefined) return undefined
  if (first === plan || plan.limit <= range.limit) {
    const found = wholeIn(await core.scan(firstRequest(options, range)), at, definition, first)
    if (first === plan || found === undefined || found.length === plan.limit) return found
  }
  // Spellings are often neighbours in the index, so that one page has the entries of all branches.
  const span = await core.scan(firstRequest(options, { ...range, ...spanOf(plan.ranges), limit: searchedMax }))
  return span.done ? wholeIn(span, at, definition, plan) : undefined
}

/**
 * Answers the first request from memory. The result may be newer than what live results show.
 * @returns Undefined also after an error: the live result reports it once it has been read.
 */
export function peekDocuments(
  { core, catalogs }: Newest,
  definition: Definition,
  query: GivenQuery | undefined,
  decode = asStored,
): Fields[] | undefined {
  try {
    const entries = core.peekPage && core.peek(catalogKey)
    if (entries === undefined) return undefined
    const reader = new EntryReader(entries)
    reader.next()
    const { catalog, at } = catalogs.take(reader)
    if (collectionIn(catalog, definition.name) === undefined) return []
    const plan = knownPlan(catalogs, definition, query)
    if (plan === undefined) return undefined
    const found: Fields[] = []
    // Nothing is awaited, so all pages are of one state.
    for (const branch of plan.branches ?? [plan]) {
      const range = firstRange(branch, branch !== plan || definition.isOfGuest)
      const page = range && core.peekPage?.(range)
      const documents = page && wholeIn(page, at, definition, branch, decode)
      if (documents === undefined) return undefined
      if (found.push(...documents) >= plan.limit) break
    }
    return found.slice(0, plan.limit)
  } catch {
    return undefined
  }
}

/** The result, if the answer to a first request has all of it. */
function wholeIn(
  page: Pick<CorePage, 'entries' | 'done'>,
  at: number | undefined,
  definition: Definition,
  plan: QueryPlan,
  decode = asStored,
): Fields[] | undefined {
  const { limit, branches, reverse } = plan
  // The first entry is the catalog's. Decoding too few others would be in vain.
  const rows = page.done || page.entries.count > limit ? rowsIn(page, at) : undefined
  if (rows === undefined) return undefined
  const filter = new Filter(definition, plan, decode)
  const found: Fields[] = []
  const collect = collecting(found, limit)
  const top = branches && new TopMatches(limit, reverse)
  // No document needs a migration (`knownPlan`), so there is nothing to await.
  void filter.take({ rows }, top?.take ?? collect)
  top?.passOn(collect)
  return filter.absent === 0 && (page.done || found.length === limit) ? found : undefined
}
