/**
 * The plan of a query: ranges of one index, a condition, and references to follow. Without an index
 * it runs over the ids.
 *
 * Each entry in the ranges has a place, and the query returns each document at the first of its
 * places. With one range, the place is the key. With several, it is the rest of the key behind the
 * columns of `eq`, and ends with the id.
 *
 * A search with several spellings has a branch for each, which is a plan of its own. Their results
 * follow each other, so a place then begins with the number of its branch.
 */

import { compareBytes, concatBytes, isInRange, keySuccessor } from '../../base/bytes.ts'
import { keyText } from '../../base/key-map.ts'
import { partitionPoint } from '../../base/search.ts'
import { optionsOf } from '../../core/option-names.ts'
import { flag, invalid, limitOf, shown } from '../../core/options.ts'
import { originOf } from '../../database/equal-results.ts'
import type { StoredCollection, StoredIndex } from '../format/catalog.ts'
import { indexIn } from '../format/catalog.ts'
import { indexStateIn } from '../format/index-state.ts'
import { encodeId, entryKeys, type Fields, hasMissingColumn, idOfEntry, keyIn } from '../format/layout.ts'
import { copyOf } from '../format/values.ts'
import type { DeclaredIndex, Definition } from '../schema/definitions.ts'
import { type Include, includesOf, withIds } from './include.ts'
import {
  earlier,
  type GivenRanges,
  guestRangesMax,
  later,
  type QueryRange,
  type Selection,
  selectionOf,
} from './ranges.ts'
import { assertBoundsFit, assertLastFits } from './value-types.ts'
import { allOf, type Condition, conditionOf } from './where.ts'

/** A query as a caller without types may pass it. */
export interface GivenQuery extends GivenRanges {
  readonly index?: unknown
  readonly reverse?: boolean
  readonly limit?: number
  readonly after?: unknown
  readonly where?: unknown
  readonly include?: unknown
  readonly filter?: unknown
}

const queryNames: { readonly [N in keyof GivenQuery]-?: 1 } = {
  index: 1,
  eq: 1,
  gt: 1,
  gte: 1,
  lt: 1,
  lte: 1,
  startsWith: 1,
  match: 1,
  reverse: 1,
  limit: 1,
  after: 1,
  where: 1,
  include: 1,
  filter: 1,
}

/** A query is planned later, or again, when the caller may have changed its object. */
export function copyOfQuery(given: GivenQuery | undefined): GivenQuery | undefined {
  // A row has no id for an included document that is missing.
  const after = originOf(given?.after)
  return copyOf(after === given?.after ? given : { ...given, after })
}

export class QueryPlan {
  readonly collection: StoredCollection
  /** Undefined: the query runs over the ids. */
  readonly index: StoredIndex | undefined
  /**
   * What is read. Entries of a `shared index` may be outdated. Only the whole `collection` does not
   * come in the order of the query.
   */
  readonly source: 'ids' | 'index' | 'shared index' | 'collection'
  /** The entries, or documents, that are left after `after`. No range is empty. */
  readonly ranges: readonly QueryRange[]
  /** Places are not keys, also if only one range is left. */
  readonly isMerged: boolean
  readonly reverse: boolean
  readonly limit: number
  readonly condition: Condition | undefined
  /** Of `match`, the longest first. */
  readonly terms: NonNullable<Selection['terms']>
  /** Those that are left after `after`, in the order of the query. */
  readonly branches: readonly QueryPlan[] | undefined
  readonly includes: readonly Include[]
  readonly filter: ((document: unknown) => unknown) | undefined
  /** The ranges from their beginning. */
  private readonly whole: readonly QueryRange[]
  /** The place of `after`. */
  private readonly last: Uint8Array | undefined

  /**
   * @param branch Plans only this part of the query.
   * @throws VALIDATION, INVALID_KEY, TOO_LARGE
   */
  constructor(definition: Definition, collection: StoredCollection, given: GivenQuery | undefined, branch?: Selection) {
    const query = optionsOf(given, queryNames, 'the query')
    const { filter, after } = query
    if (filter !== undefined && typeof filter !== 'function')
      throw invalid(`filter must be a function, not ${shown(filter)}`)
    const declared = query.index === undefined ? undefined : declaredIndex(definition, query.index)
    const { index, source } = accessOf(definition, collection, declared)
    const most = definition.isOfGuest ? guestRangesMax : undefined
    const {
      ranges,
      condition,
      terms = [],
      branches,
    } = branch ?? selectionOf(query, index?.number ?? collection.number, declared, most)
    assertBoundsFit(definition, declared?.on, query)
    this.collection = collection
    this.index = index
    this.source = source
    this.whole = ranges
    this.terms = terms
    this.isMerged = ranges.length > 1 || branches !== undefined
    this.reverse = flag(query.reverse, 'reverse')
    this.limit = limitOf(query)
    this.condition = query.where === undefined ? condition : allOf([condition, conditionOf(query.where)])
    this.includes = includesOf(definition, query.include)
    this.filter = filter as QueryPlan['filter']
    if (branches !== undefined) {
      const planOf = (one: Selection, after?: unknown) =>
        new QueryPlan(definition, collection, { ...query, after }, one)
      const plans = branches.map(one => planOf(one))
      // As in other queries, `after` need not meet `where`.
      const isOfLast = (one: Selection): boolean => one.isSpelled!(documentOfLast(definition, after))
      const at = after === undefined ? undefined : Math.max(0, branches.findIndex(isOfLast))
      if (at !== undefined) plans[at] = planOf(branches[at]!, after)
      this.branches = this.reverse ? plans.slice(0, (at ?? plans.length) + 1).reverse() : plans.slice(at)
      this.ranges = this.branches.flatMap(({ ranges }) => ranges)
      return
    }
    const last = after === undefined ? undefined : this.placeOfLast(definition, after)
    this.last = last
    const left = last === undefined ? ranges : ranges.map(range => this.restOf(range, last))
    this.ranges = left.filter(({ from, to }) => compareBytes(from, to) < 0)
  }

  get continues(): boolean {
    return this.last !== undefined
  }

  /** Equal for queries of one index that select the same documents in the same order. */
  get identity(): readonly unknown[] {
    if (this.branches !== undefined) return this.branches.map(({ identity }) => identity)
    const ranges = this.whole.map(({ from, to, shared }) => [keyText(from), keyText(to), shared])
    const includes = this.includes.map(({ column }) => column)
    return [ranges, this.last && keyText(this.last), this.reverse, `${this.limit}`, this.condition?.text, includes]
  }

  /** Where the query finds a document; undefined if it does not. */
  place(document: Fields, id: Uint8Array, keys?: readonly Uint8Array[]): Uint8Array | undefined {
    if (this.branches !== undefined) {
      for (const [i, branch] of this.branches.entries()) {
        const place = branch.place(document, id, keys)
        if (place !== undefined) return concatBytes(Uint8Array.of(this.reverse ? 0xff - i : i), place)
      }
      return undefined
    }
    const place = this.firstPlace(keys ?? this.keysOf(document, id, this.terms[0]?.[0]?.start), id)
    return place !== undefined && this.isLeft(place) && this.accepts(document) ? place : undefined
  }

  /** The keys of a document in the index, or its own key. @param term As for `entryKeys`. */
  keysOf(document: Fields, id: Uint8Array, term?: string): readonly Uint8Array[] {
    const { index, collection } = this
    return index === undefined ? [keyIn(collection.number, id)] : entryKeys(index, document, id, term)
  }

  /** False if the document has one entry at most. */
  hasSeveral(document: Fields): boolean {
    if (this.terms.length > 0) return true
    if (this.index !== undefined) for (const column of this.index.on) if (Array.isArray(document[column])) return true
    return false
  }

  accepts(document: Fields): boolean {
    return this.condition === undefined || this.condition.test(document)
  }

  placeOfEntry(key: Uint8Array, id: Uint8Array, { shared }: QueryRange): Uint8Array {
    if (!this.isMerged) return key
    return this.lacksId(key) ? concatBytes(key.subarray(shared), id) : key.subarray(shared)
  }

  /** Negative if the query returns the first place before the second. */
  compare(a: Uint8Array, b: Uint8Array): number {
    return this.reverse ? compareBytes(b, a) : compareBytes(a, b)
  }

  /** Whether the place comes after that of `after`. */
  isLeft(place: Uint8Array): boolean {
    return this.last === undefined || this.compare(this.last, place) < 0
  }

  private lacksId(key: Uint8Array): boolean {
    return this.index?.unique === true && !hasMissingColumn(key, this.index)
  }

  private firstPlace(keys: readonly Uint8Array[], id: Uint8Array): Uint8Array | undefined {
    const { whole } = this
    let first: Uint8Array | undefined
    for (const key of keys) {
      const range = whole[this.isMerged ? partitionPoint(whole, ({ to }) => compareBytes(to, key) <= 0) : 0]
      if (range === undefined || !isInRange(key, range)) continue
      const place = this.placeOfEntry(key, id, range)
      if (first === undefined || this.compare(place, first) < 0) first = place
    }
    return first
  }

  private placeOfLast(definition: Definition, after: unknown): Uint8Array {
    const { name, key } = definition
    const document = documentOfLast(definition, after)
    const id = encodeId(document[key], `after.${key}`)
    assertLastFits(definition, this.index?.on ?? [], document)
    const last = this.firstPlace(this.keysOf(document, id), id)
    if (last !== undefined) return last
    throw invalid(`after must be a document of "${name}" that the same query has returned`)
  }

  private restOf({ from, to, shared }: QueryRange, last: Uint8Array): QueryRange {
    const key = this.isMerged ? concatBytes(from.subarray(0, shared), last) : last
    // An entry without an id may have the same columns as `after`, and lie on either side of it.
    const tie =
      this.isMerged && this.lacksId(key) ? key.subarray(0, key.length - idOfEntry(key, this.index!).length) : undefined
    if (this.reverse) return { from, to: earlier(to, tie === undefined ? key : keySuccessor(tie)), shared }
    return { from: later(from, tie ?? keySuccessor(key)), to, shared }
  }
}

function documentOfLast(definition: Definition, after: unknown): Fields {
  if (typeof after === 'object' && after !== null) return withIds(definition, after as Fields)
  throw invalid(`after takes the last document that is shown, not ${shown(after)}`)
}

/** Stands for an index that is not in the catalog yet. Its entries exist only in memory. */
const virtualNumber = 0xffff

/**
 * K7  A query uses an index only if it is complete in the state that it reads. Until then, it reads
 *     the whole collection.
 */
function accessOf(
  definition: Definition,
  collection: StoredCollection,
  declared: DeclaredIndex | undefined,
): Pick<QueryPlan, 'index' | 'source'> {
  if (declared === undefined) return { index: undefined, source: 'ids' }
  const stored = indexIn(collection, declared)
  const state = hasOwnValues(definition, collection) ? 'stale' : indexStateIn(collection, declared, stored)
  if (state === 'ready') return { index: stored, source: 'index' }
  if (state === 'shared') return { index: stored, source: 'shared index' }
  const empties = declared.empties ?? stored?.empties
  // Several documents may still have the same values in a unique one, and each needs its own place.
  const index = {
    ...declared,
    number: stored?.number ?? virtualNumber,
    state: 'building',
    empties,
    unique: false,
  } as const
  return { index, source: 'collection' }
}

/**
 * Whether this code may read other values than the indexes have, although the catalog says nothing
 * of it. It may be newer, or its `migrate` may be corrected. A guest relies on its host for that.
 */
const hasOwnValues = ({ version, migrated, isOfGuest, lacksCode }: Definition, collection: StoredCollection): boolean =>
  collection.version < version || (collection.isMigrating && !isOfGuest && !lacksCode && !migrated?.hasPassed)

/** For a collection that does not exist: only what the query selects matters, not the numbers. */
export const planWithoutCatalog = (definition: Definition, query: GivenQuery | undefined): QueryPlan =>
  new QueryPlan(definition, { ...definition, number: 0, isMigrating: false, indexes: [] }, query)

function declaredIndex({ name, indexes, advice = '' }: Definition, wanted: unknown): DeclaredIndex {
  const found = indexes.find(index => index.name === wanted)
  if (found !== undefined) return found
  const all = indexes.map(index => index.name).join(', ')
  throw invalid(
    `"${name}" has no index ${shown(wanted)}; ${all === '' ? 'it has none' : `its indexes are ${all}`}${advice}`,
  )
}
