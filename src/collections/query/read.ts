/**
 * Reads documents from one state: the catalog in it decides which indexes a query may use.
 *
 * K7  A query uses an index only if it is `ready` in the state that it reads. Until then, it reads
 *     the whole collection.
 */
import { assert } from '../../base/assert.ts'
import { compareBytes, concatBytes, keySuccessor } from '../../base/bytes.ts'
import { keyText } from '../../base/key-map.ts'
import { EntryReader, lastKey } from '../../core/entries.ts'
import { getManyKeysMax } from '../../core/limits.ts'
import { inState, invalid, isArray, shown } from '../../core/options.ts'
import type { CoreScan } from '../../core/ports.ts'
import { tooMany } from '../../database/reader.ts'
import { pageEntries } from '../../database/scan.ts'
import type { Catalog } from '../format/catalog.ts'
import { type CatalogMemory, readWithCatalog } from '../format/known-catalog.ts'
import { catalogKey, encodeId, type Fields, keyIn, prefixBytes, prefixOf, rowsOf } from '../format/layout.ts'
import { documentOf, storedFields } from '../format/stored-document.ts'
import type { Definition } from '../schema/definitions.ts'
import { loadTextRules } from '../words/loaded.ts'
import { branchesIn } from '../words/read-branches.ts'
import { matchesIn } from '../words/read-matches.ts'
import { type Include, Included, type Named } from './include.ts'
import { type GivenQuery, planWithoutCatalog, QueryPlan } from './plan.ts'
import { type QueryRange, spanOf } from './ranges.ts'
import { type EntrySource, indexEntriesIn, type Paging, pagesIn, pagingOf } from './read-entries.ts'

/** The most entries that the core counts in one message. */
export const countedAtOnce = 10_000

/** Of a page that is read ahead. Decoding it takes a few milliseconds. */
const documentsAhead = 1024

/** One state of a space, with the options of the call that reads it. */
export interface State extends EntrySource {
  readonly catalogs: CatalogMemory
  /** False: each read sees the newest state. */
  readonly isOne: boolean
  /** The source can count entries where they are. */
  readonly counts?: boolean
  /** Reads have no effect and no budget, so a page may be asked for before it is needed. */
  readonly readsAhead?: boolean
  /** Default: `documentOf`. */
  readonly decode?: (entry: EntryReader, definition: Definition) => Fields | Promise<Fields>
}

/** @throws VALIDATION, TOO_LARGE, INVALID_KEY */
export function encodeIds(ids: readonly unknown[], key: string): Uint8Array[] {
  if (!isArray(ids)) throw invalid(`getMany takes an array of ids, not ${shown(ids)}`)
  if (ids.length >= getManyKeysMax) throw tooMany('getMany takes', getManyKeysMax - 1, 'ids')
  return Array.from(ids, (id, i) => encodeId(id, ids.length === 1 ? key : `ids[${i}]`))
}

/** Reads the documents with these encoded ids, in their order. */
export async function getIn(
  given: State,
  definition: Definition,
  ids: readonly Uint8Array[],
  includes: readonly Include[] = [],
): Promise<(Fields | undefined)[]> {
  const { source, options, lock, catalogs } = given
  const { known, collection, reader } = await readWithCatalog(
    catalogs,
    definition,
    keys => source.entriesOf(keys, options, lock),
    prefix => (prefix === undefined ? [] : ids.map(id => concatBytes(prefix, id))),
  )
  if (collection === undefined) return ids.map(() => undefined)
  if (includes.length > 0 && ids.length > 0 && isMoving(given)) {
    const key = keyIn(collection.number, ids[0]!)
    return getIn(await held(given, { from: key, to: keySuccessor(key) }), definition, ids, includes)
  }
  const read = ids.map(() => (reader.next() && reader.present ? documentOf(reader, definition) : undefined))
  // Only a migration has to be awaited.
  const documents = definition.version === 1 ? (read as (Fields | undefined)[]) : await Promise.all(read)
  return includes.length === 0 ? documents : rowsFor(given, new Included(includes, known.catalog), documents)
}

export async function findIn(given: State, definition: Definition, query: GivenQuery | undefined): Promise<Fields[]> {
  const { plan, catalog } = await planIn(given, definition, query)
  const found: Fields[] = []
  if (plan === undefined || plan.limit === 0) return found
  const state = await stateFor(given, plan)
  await visitDocuments(state, definition, plan, plan.limit, document => {
    if (plan.filter === undefined || plan.filter(document)) found.push(document)
    return found.length < plan.limit
  })
  return plan.includes.length === 0 ? found : rowsFor(state, new Included(plan.includes, catalog), found)
}

export async function countIn(given: State, definition: Definition, query: GivenQuery | undefined): Promise<number> {
  const { plan } = await planIn(given, definition, query)
  if (plan === undefined || plan.limit === 0 || plan.ranges.length === 0) return 0
  return countOf(await stateFor(given, plan), definition, plan, plan.limit)
}

async function countOf(state: State, definition: Definition, plan: QueryPlan, limit: number): Promise<number> {
  const { index, continues, filter, condition, branches } = plan
  let count = 0
  if (branches !== undefined && index?.state === 'ready') {
    for await (const branch of branchesIn(state, branches)) {
      count += await countOf(state, definition, branch, limit - count)
      if (count === limit) break
    }
    return count
  }
  if ((index !== undefined && index.state !== 'ready') || plan.verifies || continues || filter || condition) {
    await visitDocuments(state, definition, plan, limit, document => {
      if (filter === undefined || filter(document)) count++
      return count < limit
    })
    return count
  }
  const paging = pagingOf(plan, limit)
  if (index === undefined) {
    const range = plan.ranges[0]!
    if (state.counts) return countEntries(state, range, limit)
    for await (const { page } of pagesIn(state, range, { ...paging, keysOnly: true }))
      while (page.next()) if (++count >= limit) return limit
    return count
  }
  if (state.counts && plan.terms.length > 0 && !plan.isMerged && limit > pageEntries) {
    const request = { ...state.options, ...spanOf(plan.ranges), reverse: false, keysOnly: true, limit: countedAtOnce }
    const page = await state.source.pageOf({ ...request, continuation: undefined, count: 'values' }, undefined)
    if (page.done) return Math.min(limit, page.count ?? 0)
  }
  // A document can have several entries in an index over an array, also in different pages.
  const ids = new Set<string>()
  for await (const { entries } of indexEntriesIn(state, plan, paging))
    for (const { id } of entries) if (ids.add(keyText(id)).size >= limit) return limit
  return ids.size
}

async function countEntries({ source, options }: State, { from, to }: QueryRange, limit: number): Promise<number> {
  let count = 0
  let continuation: CoreScan['continuation']
  for (;;) {
    const request = { ...options, from, to, reverse: false, keysOnly: true, limit: countedAtOnce, continuation }
    const page = await source.pageOf({ ...request, count: 'entries' }, undefined)
    count += page.count ?? 0
    if (page.done || count >= limit) return Math.min(limit, count)
    continuation = { snapshot: page.snapshot, after: page.last ?? lastKey(page.entries) }
  }
}

/** There is no plan if there is no such collection in this state, and therefore no document. */
export async function planIn(
  { source, options, lock, catalogs }: State,
  definition: Definition,
  query: GivenQuery | undefined,
): Promise<{ readonly plan: QueryPlan | undefined; readonly catalog: Catalog }> {
  const entry = new EntryReader(await source.entriesOf([catalogKey], options, lock))
  entry.next()
  const { catalog } = catalogs.take(entry)
  const loading = loadTextRules(definition)
  if (loading !== undefined) await loading
  const collection = catalogs.collectionFor(catalog, definition)
  if (collection === undefined) {
    // Mistakes are reported even if there is nothing to find.
    planWithoutCatalog(definition, query)
    return { plan: undefined, catalog }
  }
  return { plan: new QueryPlan(definition, collection, query), catalog }
}

/** Others may change a document between two reads. Under a lock, the newest one is wanted. */
const isMoving = ({ isOne, lock, options }: State): boolean =>
  !isOne && lock === undefined && options.snapshot === undefined

/** Holds the newest state for all further reads. @param range Any that the caller may read. */
async function held(state: State, range: Pick<QueryRange, 'from' | 'to'>): Promise<State> {
  const { value } = await pagesIn(state, range, { reverse: false, size: 1, keysOnly: true, stepwise: true }).next()
  return { ...state, options: inState(state.options, value!.snapshot) }
}

/** One range stays in its state by itself. */
function stateFor(state: State, plan: QueryPlan): State | Promise<State> {
  const { ranges, index, collection } = plan
  const readsOneRange = !plan.isMerged && plan.includes.length === 0 && plan.terms.length < 2
  if (!isMoving(state) || ranges.length === 0 || readsOneRange) return state
  return held(state, index === undefined || index.state === 'ready' ? ranges[0]! : rowsOf(collection.number))
}

/** Adds these documents to `included`. */
export async function readIncluded(state: State, included: Included, named: readonly Named[]): Promise<void> {
  for (let at = 0; at < named.length; at += pageEntries) {
    const some = named.slice(at, at + pageEntries)
    const keys = some.map(({ key }) => key)
    const reader = new EntryReader(await state.source.entriesOf(keys, state.options, state.lock))
    for (const { key, target } of some) {
      const document = reader.next() && reader.present ? await documentAt(state, reader, target) : undefined
      included.documents.set(keyText(key), document)
    }
  }
}

async function rowsFor<D extends Fields | undefined>(state: State, included: Included, documents: D[]): Promise<D[]> {
  await readIncluded(state, included, included.missingFor(documents))
  return documents.map(document => document && included.rowOf(document)) as D[]
}

/** Returns whether the caller wants more. */
type Visit = (document: Fields) => boolean

/**
 * Visits the documents in the order of the query, without its limit and filter. Not a generator,
 * whose promises for each document would cost as much as decoding it.
 * @param wanted How many the caller takes at least, if there are so many.
 */
export async function visitDocuments(
  state: State,
  definition: Definition,
  plan: QueryPlan,
  wanted: number,
  visit: Visit,
): Promise<void> {
  const { index, ranges } = plan
  if (ranges.length === 0) return
  const paging = { ...pagingOf(plan, wanted), ahead: state.readsAhead ? wanted : 0 }
  if (index === undefined) {
    const size = Math.max(paging.size, Math.min(paging.ahead, documentsAhead))
    for await (const { page } of pagesIn(state, ranges[0]!, { ...paging, size })) {
      while (page.next()) {
        const read = documentAt(state, page, definition)
        const document = read instanceof Promise ? await read : read
        if (plan.accepts(document) && !visit(document)) return
      }
    }
  } else if (index.state !== 'ready') await visitSorted(state, definition, plan, visit)
  else if (plan.branches !== undefined) {
    let wantsMore = true
    for await (const branch of branchesIn(state, plan.branches)) {
      await visitDocuments(state, definition, branch, wanted, document => {
        wantsMore = visit(document)
        return wantsMore
      })
      if (!wantsMore) return
    }
  } else if (plan.terms.length < 2 || state.lock !== undefined)
    await visitByIndex(state, definition, plan, paging, visit)
  else
    for await (const document of matchesIn(state, plan, wanted, entry => documentAt(state, entry, definition)))
      if (!visit(document)) return
}

const documentAt = ({ decode }: State, entry: EntryReader, definition: Definition): Fields | Promise<Fields> =>
  decode?.(entry, definition) ?? documentOf(entry, definition)

async function visitByIndex(
  state: State,
  definition: Definition,
  plan: QueryPlan,
  paging: Paging,
  visit: Visit,
): Promise<void> {
  const { collection } = plan
  const prefix = prefixOf(collection.number)
  const stepwise = isMoving(state)
  // A long text has many words with the same beginning, and only the first of them can count.
  const seen = new Set<string>()
  const isNew = ({ id }: { readonly id: Uint8Array }): boolean => seen.size < seen.add(keyText(id)).size
  for await (const { entries: all, snapshot } of indexEntriesIn(state, plan, { ...paging, stepwise })) {
    const entries = plan.terms.length === 0 ? all : all.filter(isNew)
    if (entries.length === 0) continue
    const keys = entries.map(({ id }) => concatBytes(prefix, id))
    const options = stepwise && snapshot !== undefined ? inState(state.options, snapshot) : state.options
    const documents = new EntryReader(await state.source.entriesOf(keys, options, state.lock))
    for (const { id, place } of entries) {
      documents.next()
      // An earlier build may have deleted the document before it has made its copy of the index.
      const isExact = state.isOne && plan.index?.empties === undefined
      assert(documents.present || !isExact, 'a ready index has entries of existing documents only')
      if (!documents.present) continue
      const read = state.decode?.(documents, definition) ?? storedFields(documents, collection.name)
      const document = read instanceof Promise ? await read : read
      const isHere =
        plan.verifies || plan.hasSeveral(document)
          ? compareBytes(plan.place(document, id) ?? prefix, place) === 0
          : plan.accepts(document)
      if (isHere && !visit(document)) return
    }
  }
}

/** Reads the whole collection, and puts what the query selects in the order of its index. */
async function visitSorted(state: State, definition: Definition, plan: QueryPlan, visit: Visit): Promise<void> {
  const found: { readonly document: Fields; readonly place: Uint8Array }[] = []
  const paging = { reverse: false, size: pageEntries }
  for await (const { page } of pagesIn(state, rowsOf(plan.collection.number), paging)) {
    while (page.next()) {
      const id = page.bytes.slice(page.keyFrom + prefixBytes, page.keyTo)
      const document = await documentAt(state, page, definition)
      const place = plan.place(document, id)
      if (place !== undefined) found.push({ document, place })
    }
  }
  found.sort((a, b) => plan.compare(a.place, b.place))
  for (const { document } of found) if (!visit(document)) return
}
