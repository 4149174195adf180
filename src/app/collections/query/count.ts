/**
 * Runs `count`: how many documents a query selects. It keeps no documents, and reads none if the
 * entries of the index tell enough, as when the query has no further condition.
 */

import { pageEntries } from '../../../kv/database/reads/scan.ts'
import { lastKey } from '../../../kv/ports/entries.ts'
import type { CoreReadOptions, CoreScan, PeekedRange } from '../../../kv/ports/ports.ts'
import { catalogKey, columnsIn, encodeId } from '../format/layout.ts'
import type { Definition } from '../schema/definitions.ts'
import type { GivenQuery } from './given.ts'
import { IdSet } from './id-set.ts'
import { firstPage, knownPlan, planIn } from './make-plan.ts'
import { findAtOnce } from './page.ts'
import type { QueryPlan } from './plan.ts'
import { partsIn, select, selectInOrder } from './select.ts'
import { idsIn, rowsIn } from './source.ts'
import { type Newest, type State, stateFor } from './state.ts'

/** The most entries that one message has to read for a count. A peer counts more in memory. */
const countedAtOnce = 10_000

/** With `after`, entries alone are not enough: an earlier document can also have later entries. */
const needsDocuments = ({ source, condition, filter, continues, isMerged }: QueryPlan): boolean =>
  condition !== undefined || filter !== undefined || (source === 'ids' ? isMerged : source !== 'index' || continues)

/** A document with a list has several entries in an index, but no two with the same columns. */
function hasOneEntryEach({ index, ranges, isMerged }: QueryPlan): boolean {
  if (index === undefined) return true
  const { from, shared } = ranges[0]!
  return !isMerged && !index.words && columnsIn(from, shared) === index.on.length
}

/** The value of an index entry is a document's id, so counting distinct values counts documents. */
function countedRange(plan: QueryPlan, before?: PeekedRange['with']): PeekedRange {
  const { from, to } = plan.ranges[0]!
  const count = hasOneEntryEach(plan) ? 'entries' : 'values'
  return {
    from,
    to,
    reverse: false,
    keysOnly: true,
    limit: countedAtOnce,
    continuation: undefined,
    with: before,
    count,
  }
}

/** Counts without a snapshot. Undefined if the query's first request is not enough for that. */
export async function countAtOnce(
  newest: Newest,
  options: CoreReadOptions,
  definition: Definition,
  query: GivenQuery | undefined,
): Promise<number | undefined> {
  const at = newest.catalogs.newest?.at
  const plan = knownPlan(newest.catalogs, definition, query)
  // A snapshot costs a guest more requests than a page of documents does.
  if (plan?.branches !== undefined && definition.isOfGuest)
    return (await findAtOnce(newest, options, definition, query))?.length
  if (plan === undefined || plan.isMerged || needsDocuments(plan)) return undefined
  if (plan.ranges.length === 0) return 0
  const page = await firstPage(newest, options, plan, countedRange(plan, [catalogKey]))
  return page?.done && rowsIn(page, at) !== undefined ? plan.countOf(page.count ?? 0) : undefined
}

export async function countIn(given: State, definition: Definition, query: GivenQuery | undefined): Promise<number> {
  const { plan } = await planIn(given, definition, query)
  if (plan === undefined || plan.limit === 0) return 0
  const state = await stateFor(given, plan)
  let count = 0
  for await (const part of partsIn(state, plan)) {
    count += await countOf(state, definition, part, plan.limit - count)
    if (count >= plan.limit) break
  }
  return plan.countOf(count)
}

/** May count past the limit. */
async function countOf(state: State, definition: Definition, plan: QueryPlan, limit: number): Promise<number> {
  const { source, options, counts } = state
  let count = 0
  if (plan.ranges.length === 0) return count
  if (needsDocuments(plan)) {
    // The order matters only to a `filter` function, which can observe it.
    await (plan.filter === undefined ? select : selectInOrder)(state, definition, plan, limit, () => ++count < limit)
  } else if (!hasOneEntryEach(plan)) {
    const isLongSearch = counts && plan.terms.length > 0 && !plan.isMerged && limit > pageEntries
    const page = isLongSearch ? await source.pageOf({ ...options, ...countedRange(plan) }, undefined) : undefined
    count = page?.done ? (page.count ?? 0) : (await selectIds(state, definition, plan, limit)).size
  } else if (counts) {
    for (let continuation: CoreScan['continuation']; count < limit;) {
      const page = await source.pageOf({ ...options, ...countedRange(plan), continuation }, undefined)
      count += page.count ?? 0
      if (page.done) break
      continuation = { snapshot: page.snapshot, after: page.last ?? lastKey(page.entries) }
    }
  } else {
    for await (const { length } of idsIn(state, plan, limit)) {
      count += length
      if (count >= limit) break
    }
  }
  return count
}

/**
 * The ids of any `most` matches.
 * @param readsDocuments Reads the documents even if the index entries would be enough.
 */
export async function selectIds(
  state: State,
  definition: Definition,
  plan: QueryPlan,
  most: number,
  readsDocuments = false,
): Promise<IdSet> {
  const { key } = definition
  const found = new IdSet()
  const add = (id: Uint8Array): boolean => !found.add(id) || found.size < most
  for await (const part of partsIn(state, plan)) {
    if (readsDocuments || needsDocuments(part))
      await select(state, definition, part, most, ({ document }) => add(encodeId(document[key], key)))
    else for await (const ids of idsIn(state, part, most)) if (!ids.every(add)) break
    if (found.size === most) break
  }
  return found
}
