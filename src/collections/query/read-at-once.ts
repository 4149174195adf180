/**
 * The short way of queries outside transactions: one message to the core, planned with the catalog
 * that is known already. The answer says whether that is still the catalog. Where this way does not
 * lead to a whole result, `read.ts` takes the long one, over a snapshot.
 */
import type { Timestamp } from '../../base/ids.ts'
import { keyText } from '../../base/key-map.ts'
import { EntryReader } from '../../core/entries.ts'
import type { CorePage, CoreReadOptions, CoreScan, Data, PeekedRange } from '../../core/ports.ts'
import { collectionIn } from '../format/catalog.ts'
import type { CatalogMemory } from '../format/known-catalog.ts'
import { catalogKey, encodeId, type Fields, prefixOf } from '../format/layout.ts'
import { storedFields } from '../format/stored-document.ts'
import type { Definition } from '../schema/definitions.ts'
import { needsLoading } from '../words/loaded.ts'
import { type GivenQuery, QueryPlan } from './plan.ts'
import { spanOf } from './ranges.ts'
import { countedAtOnce } from './read.ts'
import { entriesFor } from './read-entries.ts'

const documentsMax = 1000
/** A search may get the same long document for many of its entries. */
const searchedMax = 64

export interface ReadAtOnce {
  readonly core: Data
  readonly catalogs: CatalogMemory
  readonly definition: Definition
  readonly options: CoreReadOptions
}

/** @throws VALIDATION, and the errors of the core. */
export async function findAtOnce(read: ReadAtOnce, query: GivenQuery | undefined): Promise<Fields[] | undefined> {
  // Other calls may learn of a newer catalog during the read.
  const at = read.catalogs.newest?.at
  const plan = knownPlan(read, query)
  const first = plan?.branches?.[0] ?? plan
  const range = first && pageFor(first, read.definition.isOfGuest)
  if (plan === undefined || first === undefined || range === undefined) return undefined
  if (first === plan || plan.limit <= range.limit) {
    const found = documentsIn(await read.core.scan(scanOnce(read.options, range)), first, read.definition, at)
    if (first === plan || found === undefined || found.length === plan.limit) return found
  }
  return findInSpan(read, plan, range, at)
}

/**
 * Spellings are often neighbours in the index, so that one page has the entries of all branches.
 */
async function findInSpan(
  { core, options, definition: { name, key } }: ReadAtOnce,
  plan: QueryPlan,
  first: PeekedRange,
  at: number | undefined,
): Promise<Fields[] | undefined> {
  const { entries, done } = await core.scan(scanOnce(options, { ...first, ...spanOf(plan.ranges), limit: searchedMax }))
  const reader = new EntryReader(entries)
  reader.next()
  if (!done || reader.timestamp() !== at) return undefined
  const found = new Map<string, { readonly document: Fields; readonly place: Uint8Array }>()
  while (reader.next()) {
    if (!reader.present) return undefined
    const document = storedFields(reader, name)
    const place = plan.place(document, encodeId(document[key], key))
    if (place !== undefined) found.set(keyText(place), { document, place })
  }
  const sorted = [...found.values()].sort((a, b) => plan.compare(a.place, b.place))
  return sorted.slice(0, plan.limit).map(({ document }) => document)
}

/** The fields are written out, because two spreads cost as much as reading ten documents. */
function scanOnce(options: CoreReadOptions, range: PeekedRange): CoreScan {
  const { consistency, maxStalenessMs, timeoutMs, snapshot } = options
  const { from, to, reverse, keysOnly, limit, continuation, follow, count } = range
  return {
    consistency,
    maxStalenessMs,
    timeoutMs,
    snapshot,
    from,
    to,
    reverse,
    keysOnly,
    limit,
    continuation,
    with: range.with,
    follow,
    count,
    once: true,
  }
}

/**
 * Reads memory, without waiting. The result may be newer than what other live results show.
 * @param onRead Called with each document and its version.
 * @returns Undefined also after an error: the live result reports it once it has been read.
 */
export function peekDocuments(
  read: Omit<ReadAtOnce, 'options'>,
  query: GivenQuery | undefined,
  onRead: (document: Fields, at: Timestamp) => void,
): Fields[] | undefined {
  const { core, catalogs, definition } = read
  try {
    const entries = core.peekPage && core.peek(catalogKey)
    if (entries === undefined) return undefined
    const reader = new EntryReader(entries)
    reader.next()
    const { catalog, at } = catalogs.take(reader)
    if (collectionIn(catalog, definition.name) === undefined) return []
    const plan = knownPlan(read, query)
    if (plan === undefined) return undefined
    const found: Fields[] = []
    // Nothing is awaited, so all pages are of one state.
    for (const branch of plan.branches ?? [plan]) {
      const range = pageFor(branch, branch !== plan || definition.isOfGuest)
      const page = range && core.peekPage?.(range)
      const documents = page && documentsIn(page, branch, definition, at, onRead)
      if (documents === undefined) return undefined
      if (found.push(...documents) >= plan.limit) break
    }
    return found.slice(0, plan.limit)
  } catch {
    return undefined
  }
}

/** Undefined if one page is not enough. */
function pageFor(plan: QueryPlan, triesLeadTerm = false): PeekedRange | undefined {
  const { ranges, reverse, limit, index, collection, filter, includes, terms } = plan
  const range = ranges[0]
  if (range === undefined || plan.isMerged || limit === 0 || filter !== undefined || includes.length > 0)
    return undefined
  // The longest term may be a poor choice. But a guest has few requests, and tries it first.
  if (terms.length > 1 && !triesLeadTerm) return undefined
  return {
    from: range.from,
    to: range.to,
    reverse,
    keysOnly: false,
    limit: Math.min(entriesFor(plan, limit), terms.length === 0 ? documentsMax : searchedMax),
    continuation: undefined,
    with: [catalogKey],
    follow: index && prefixOf(collection.number),
  }
}

/** Undefined if the catalog is another one, or if there are more documents. */
function documentsIn(
  { entries, done }: Pick<CorePage, 'entries' | 'done'>,
  plan: QueryPlan,
  definition: Definition,
  at: number | undefined,
  onRead: (document: Fields, at: Timestamp) => void = () => {},
): Fields[] | undefined {
  const { collection, limit } = plan
  // The first entry is the catalog's. Decoding the others would be in vain.
  if (!done && entries.count - 1 < limit) return undefined
  const reader = new EntryReader(entries)
  reader.next()
  if (reader.timestamp() !== at) return undefined
  const found: Fields[] = []
  const seen = new Set<string>()
  while (found.length < limit && reader.next()) {
    if (!reader.present) return undefined
    const document = storedFields(reader, collection.name)
    onRead(document, reader.timestamp())
    if (isHere(plan, document, definition.key, seen)) found.push(document)
  }
  return done || found.length === limit ? found : undefined
}

/** @throws VALIDATION, and the errors of the core. */
export async function countAtOnce(read: ReadAtOnce, query: GivenQuery | undefined): Promise<number | undefined> {
  const at = read.catalogs.newest?.at
  const plan = knownPlan(read, query)
  // A snapshot costs a guest more requests than a page of documents does.
  if (plan?.branches !== undefined && read.definition.isOfGuest) return (await findAtOnce(read, query))?.length
  if (plan === undefined || plan.isMerged || plan.filter !== undefined || plan.condition !== undefined) return undefined
  const { ranges, limit, index, continues } = plan
  // Documents before `after` can have entries behind it.
  if (index !== undefined && continues) return undefined
  if (ranges[0] === undefined) return 0
  const { from, to } = ranges[0]
  // A document can have several entries in an index over an array.
  const count = index === undefined ? 'entries' : 'values'
  const range = { from, to, reverse: false, keysOnly: true, limit: countedAtOnce, continuation: undefined }
  const page = await read.core.scan(scanOnce(read.options, { ...range, with: [catalogKey], count }))
  const reader = new EntryReader(page.entries)
  reader.next()
  if (reader.timestamp() !== at || !page.done) return undefined
  return Math.min(limit, page.count ?? 0)
}

/** Undefined if the catalog is unknown, or does not allow the query to use its index. */
function knownPlan(
  { catalogs, definition }: Pick<ReadAtOnce, 'catalogs' | 'definition'>,
  query: GivenQuery | undefined,
): QueryPlan | undefined {
  const collection = catalogs.newest && collectionIn(catalogs.newest.catalog, definition.name)
  const isKnown = collection?.version === definition.version && collection.key === definition.key
  if (!isKnown || collection.isMigrating) return undefined
  // The long way waits for the Unicode tables.
  if (needsLoading(definition)) return undefined
  const plan = new QueryPlan(definition, collection, query)
  return plan.index === undefined || (plan.index.state === 'ready' && !plan.verifies) ? plan : undefined
}

/** Whether the query returns the document here, and not at another one of its entries. */
function isHere(plan: QueryPlan, document: Fields, key: string, seen: Set<string>): boolean {
  if (!plan.hasSeveral(document)) return plan.accepts(document)
  const id = encodeId(document[key], key)
  const text = keyText(id)
  if (seen.has(text)) return false
  seen.add(text)
  return plan.place(document, id) !== undefined
}
