/**
 * A document with a value that an index cannot hold has one blank entry there: all its columns
 * count as missing (`format/layout.ts`). Only code that does not declare the index can write one.
 * The ranges of a planned query would miss it, so the planner then avoids that index (K20).
 */
import { isHarmonyError } from '../../base/errors.ts'
import type { CoreReadOptions, Data, PeekedRange } from '../../core-ports/ports.ts'
import { pageEntries } from '../../database/scan.ts'
import type { StoredIndex } from '../format/catalog.ts'
import type { CatalogMemory } from '../format/known-catalog.ts'
import { assertEntriesFit, blanksOf, catalogKey, type Fields } from '../format/layout.ts'
import { storedFields } from '../format/stored-document.ts'
import { pagesIn } from './entries.ts'
import type { QueryPlan } from './plan.ts'
import { firstRequest, idAt, rowsAt } from './source.ts'
import type { Newest, State } from './state.ts'

export const needsCheck = ({ checked }: CatalogMemory, { check, index }: QueryPlan): boolean =>
  check === 'always' || (check === 'once' && !checked.has(index!))

export async function hidesDocuments(state: State, plan: QueryPlan): Promise<boolean> {
  const index = plan.index!
  try {
    for await (const { page } of pagesIn(state, blanksOf(index), { reverse: false, size: pageEntries })) {
      const entries = []
      while (page.next()) entries.push({ id: page.bytes.slice(page.valueFrom, page.valueTo) })
      if (entries.length === 0) continue
      for (const rows = await rowsAt(state, plan, entries); rows.next(); )
        if (rows.present && !fits(index, storedFields(rows, plan.collection.name), idAt(rows))) return true
    }
  } catch (error) {
    // A host of 0.4 does not tell a guest that such documents are closed to it.
    if (!isHarmonyError(error, 'FORBIDDEN')) throw error
  }
  state.catalogs.checked.add(index)
  return false
}

/** Sent beside a first request. If this cannot tell, `hidesDocuments` does. */
export async function hasNoBlanks(
  { core, catalogs }: Newest,
  options: CoreReadOptions,
  { index }: QueryPlan,
): Promise<boolean> {
  try {
    const { entries } = await core.scan(firstRequest(options, firstBlankOf(index!)))
    if (entries.count > 1) return false
  } catch {
    return false
  }
  catalogs.checked.add(index!)
  return true
}

export const peekNoBlanks = (core: Data, { index }: QueryPlan): boolean =>
  core.peekPage?.(firstBlankOf(index!))?.entries.count === 1

/** The answer begins with the entry of the catalog, as that of each first request does. */
function firstBlankOf(index: StoredIndex): PeekedRange {
  const { from, to } = blanksOf(index)
  return { from, to, reverse: false, keysOnly: true, limit: 1, continuation: undefined, with: [catalogKey] }
}

function fits(index: StoredIndex, document: Fields, id: Uint8Array): boolean {
  try {
    assertEntriesFit(index, document, id)
    return true
  } catch {
    return false
  }
}
