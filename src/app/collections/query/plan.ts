/**
 * Checks a query and builds its *plan*: the ranges of one index to read, a condition to test, and
 * references to follow. Without an index it runs over the ids. The plan also says where a document
 * sorts in the result, and where `after` continues.
 *
 * Each entry in the ranges has a *place*, the bytes by which it sorts, and the query returns each
 * document at the first of its places. With one range, the place is the key. With several, it is
 * the rest of the key behind the columns of `eq`, and ends with the id.
 *
 * A search with several spellings has a branch for each, which is a plan of its own. Their results
 * follow each other, so a place then begins with the number of its branch.
 *
 * An `or` whose branches each have an index is a union. Its parts are plans of their own, and
 * their results are merged. The union itself tests and places documents as a scan of the ids does.
 *
 * Unless the query takes its order from a named index, it has an `Order`. If the places do not
 * follow that, the plan sorts.
 */

import { assert } from '../../../base/assert.ts'
import { type ByteRange, compareBytes, concatBytes, isInRange, keySuccessor } from '../../../base/bytes.ts'
import { keyText } from '../../../base/key-map.ts'
import { partitionPoint } from '../../../base/search.ts'
import { flag, invalid, isArray, shown } from '../../../kv/options/options.ts'
import type { Data } from '../../../kv/ports/ports.ts'
import { indexKeyOf, type StoredCollection } from '../format/catalog.ts'
import {
  blanksOf,
  encodeId,
  entryKeys,
  type Fields,
  hasMissingColumn,
  idOfEntry,
  keyIn,
  prefixBytes,
} from '../format/layout.ts'
import type { Definition } from '../schema/definitions.ts'
import { type Cursor, decodeCursor, encodeCursor } from './cursor.ts'
import { checkedQuery, type GivenQuery, windowOf } from './given.ts'
import { type Include, includesOf, withIds } from './include.ts'
import { columnsOf, Order, type Position } from './order.ts'
import {
  type Avoided,
  type Choice,
  namedChoice,
  namesRanges,
  orderedFrom,
  plannedChoice,
  rangesMaxOf,
} from './planner.ts'
import { earlier, later, type QueryRange, type Selection, selectionOf } from './ranges.ts'
import { assertQueryFits } from './value-types.ts'
import { allOf, type Condition, conditionsOf, type NamedCondition } from './where.ts'

interface PlanOptions {
  readonly avoids?: Avoided | undefined
  readonly hasLoaded?: Data['hasLoaded']
  /** Plans a part of a union with this condition. */
  readonly within?: Condition | undefined
  /** The `after` of that union. */
  readonly behind?: Condition | undefined
  /** Plans only this part of a search, from this cursor. */
  readonly branch?: Selection
  readonly cursor?: Cursor | undefined
}

export class QueryPlan {
  readonly definition: Definition
  readonly collection: StoredCollection
  readonly index: Choice['index']
  readonly indexName: string | undefined
  readonly source: Choice['source']
  readonly needsCheck: boolean
  /** Whether the planner has chosen the ranges. */
  readonly isPlanned: boolean
  readonly order: Order | undefined
  /** The source lacks the order of the query. */
  readonly sorts: boolean
  /** The entries, or documents, that are left after `after`. No range is empty. */
  readonly ranges: readonly QueryRange[]
  /** Places are not keys, also if only one range is left. */
  readonly isMerged: boolean
  readonly reverse: boolean
  readonly offset: number
  /** The limit, including the matches that `offset` skips. */
  readonly limit: number
  /** What a document in the ranges has to meet. */
  readonly condition: Condition | undefined
  /** The parts of `condition` whose fields are known. */
  readonly skimmed: readonly NamedCondition[]
  /** The terms of `match`, the longest first. */
  readonly terms: NonNullable<Selection['terms']>
  /** The branches that are left after `after`, in the order of the query. */
  readonly branches: readonly QueryPlan[] | undefined
  /** The parts of a union. None is a union itself. A document may be in several. */
  readonly parts: readonly QueryPlan[] | undefined
  readonly includes: readonly Include[]
  readonly filter: ((document: unknown) => unknown) | undefined
  /** The full ranges, before `after` has cut them. */
  private readonly whole: readonly QueryRange[]
  /** The place of `after`. */
  private readonly last: Uint8Array | undefined
  private readonly grade: number
  private blanks: ByteRange | undefined
  private readonly query: GivenQuery
  private readonly options: PlanOptions
  private readonly named: Choice | undefined
  private readonly where: Condition | undefined
  /** `after`, for a query with an `Order`. */
  private readonly behind: Condition | undefined

  /** @throws VALIDATION, INVALID_KEY, TOO_LARGE */
  constructor(
    definition: Definition,
    collection: StoredCollection,
    given: GivenQuery | undefined,
    options: PlanOptions = {},
  ) {
    const query = checkedQuery(given)
    const { filter } = query
    const after = query.after ?? undefined
    if (filter !== undefined && typeof filter !== 'function')
      throw invalid(`filter must be a function, not ${shown(filter)}`)
    const { offset, end } = windowOf(query)
    const reverse = flag(query.reverse, 'reverse')
    const conditions = conditionsOf(query.where)
    const columns = columnsOf(definition, query)
    this.isPlanned = !namesRanges(query)
    const order = this.isPlanned || columns.length > 0 ? new Order(columns, definition.key, reverse) : undefined
    const planning = { definition, collection, query, order, avoids: options.avoids, hasLoaded: options.hasLoaded }
    this.definition = definition
    this.collection = collection
    this.query = query
    this.options = options
    this.order = order
    this.reverse = order?.isDescending ?? reverse
    this.offset = offset
    this.limit = end
    this.where = options.within ?? allOf(conditions)
    this.named = this.isPlanned ? undefined : namedChoice(planning, options.branch)
    this.includes = includesOf(definition, query.include)
    this.filter = filter as QueryPlan['filter']

    const cursor = options.cursor ?? this.cursorIn(after)
    const lastDocument = typeof after === 'object' ? documentOfLast(definition, after) : undefined
    assertQueryFits(definition, query, this.named?.declared?.on, order, lastDocument)
    this.behind =
      options.behind ?? (cursor ? order?.behind(cursor.position) : lastDocument && order?.behindDocument(lastDocument))
    const single = this.named ?? plannedChoice(planning)
    const parts = this.isPlanned
      ? this.partsBeyond(single.grade!, { ...options, cursor, behind: this.behind })
      : undefined
    const choice = parts === undefined ? single : unionOf(collection, parts)
    this.parts = parts
    this.grade = single.grade ?? 0
    const { ranges, condition, terms = [], branches } = choice.selection
    const ordered = cursor === undefined ? choice.ordered : orderedFrom(choice.ordered, cursor.position)
    this.index = choice.index
    this.indexName = choice.declared?.name ?? parts?.find(part => part.indexName)?.indexName
    this.source = choice.source
    this.needsCheck = choice.needsCheck === true
    this.whole = ranges
    this.terms = terms
    this.sorts = order === undefined ? choice.source === 'collection' : ordered === undefined
    const seeks = cursor !== undefined && (order === undefined || ordered !== undefined)
    // Another document may have taken the unique values of a cursor, so its id has to decide.
    this.isMerged = ranges.length > 1 || branches !== undefined || (seeks && choice.index?.unique === true)
    const undecided = conditions.filter(({ name }) => !choice.decided.includes(name))
    this.skimmed = options.within ? [] : undecided
    this.condition = allOf([
      condition,
      ...(options.within ? [options.within] : undecided),
      seeks ? undefined : this.behind,
    ])
    if (branches !== undefined) {
      this.branches = this.branchesFrom(branches, after, cursor)
      this.ranges = this.branches.flatMap(({ ranges }) => ranges)
      return
    }
    if (seeks) this.last = this.placeAt(ordered?.parts.map(i => cursor.position[i]!) ?? cursor.position)
    else if (order === undefined && after !== undefined) this.last = this.placeOfLast(after)
    const { last } = this
    const left = last === undefined ? ranges : ranges.map(range => this.restOf(range, last))
    this.ranges = left.filter(({ from, to }) => compareBytes(from, to) < 0)
  }

  get continues(): boolean {
    return this.last !== undefined
  }

  /** The ranges in which each result document has an entry, even if the index cannot hold it. */
  get concerning(): readonly ByteRange[] {
    if (!this.isPlanned || this.index === undefined) return this.ranges
    this.blanks ??= blanksOf(this.index)
    return [...this.ranges, this.blanks]
  }

  /** Equal for queries of one index that select the same documents in the same order. */
  get identity(): readonly unknown[] {
    if (this.branches !== undefined) return this.branches.map(({ identity }) => identity)
    const ranges = this.whole.map(({ from, to, shared }) => [keyText(from), keyText(to), shared])
    const includes = this.includes.map(({ column }) => column)
    const window = [this.last && keyText(this.last), this.offset, `${this.limit}`]
    return [ranges, window, this.order?.columns ?? this.reverse, this.condition?.text, includes]
  }

  /** The size of the result, given the number of matches. */
  countOf(matches: number): number {
    return Math.max(0, Math.min(matches, this.limit) - this.offset)
  }

  withoutIndex(): QueryPlan {
    return new QueryPlan(this.definition, this.collection, this.query, { ...this.options, avoids: () => true })
  }

  /** For a plan without `after`, and a row that its query has returned. */
  cursorOf(row: unknown): string {
    const document = documentOfLast(this.definition, row)
    if (this.order !== undefined)
      return encodeCursor(this.text, { branch: 0, position: this.order.positionOf(document) })
    const branch = this.branchOf(document)
    const plan = this.branches?.at(this.reverse ? -1 - branch : branch) ?? this
    const place = plan.placeOfLast(document)
    assert(plan.index?.unique !== true, 'the place ends with the id')
    return encodeCursor(this.text, {
      branch,
      position: [plan.isMerged ? place : place.subarray(plan.whole[0]!.shared)],
    })
  }

  /** Orders the documents of the result, as `compare` says. Undefined for other documents. */
  rank(document: Fields, id: Uint8Array, keys?: readonly Uint8Array[]): Uint8Array | undefined {
    if (this.order === undefined) return this.place(document, id, keys)
    const isSelected = this.isPlanned ? this.where?.test(document) !== false : this.place(document, id, keys)
    return isSelected && this.behind?.test(document) !== false ? this.order.placeOf(document) : undefined
  }

  /** Where the source finds a document; undefined if it does not. */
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

  /** Plans each branch of `or`. Undefined unless each beats `grade`, that of the single plan. */
  private partsBeyond(grade: number, options: PlanOptions): readonly QueryPlan[] | undefined {
    const { definition, collection, query } = this
    const { or, ...others } = (query.where ?? {}) as Fields
    if (!isArray(or) || or.length === 0) return undefined
    const parts: QueryPlan[] = []
    let left = Math.min(partsMax, rangesMaxOf(definition, collection.open !== undefined))
    for (const branch of or) {
      const ofBranch = { ...query, where: { ...others, ...(branch as Fields) }, after: undefined, include: undefined }
      const part = new QueryPlan(definition, collection, ofBranch, { ...options, within: this.where })
      for (const one of part.parts ?? [part]) {
        left -= one.index === undefined ? 1 : one.whole.length
        if (one.grade <= grade || left < 0) return undefined
        parts.push(one)
      }
    }
    return parts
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

  /** What binds a cursor to its query. Neither the catalog nor the planner changes it. */
  private get text(): string {
    const { declared, selection } = this.named ?? {}
    const { ranges = [] } = selection?.branches?.[0] ?? selection ?? {}
    const bounds = ranges.map(({ from, to }) => [from, to].map(key => keyText(key.subarray(prefixBytes))))
    const selected = [declared && indexKeyOf(declared), bounds, this.query.match ?? '', this.where?.text]
    return JSON.stringify([this.definition.name, selected, this.order?.columns ?? this.reverse])
  }

  /**
   * Turns `after` into a cursor. A document gets none in the order of a named index, where its
   * entries place it, or in an alphabetical order, where there is nothing to seek.
   */
  private cursorIn(after: unknown): Cursor | undefined {
    const { definition, order, named, query } = this
    if (typeof after === 'string') {
      const { on = [], words } = named?.declared ?? {}
      const unequal = on.length - ((query.eq as unknown[] | undefined)?.length ?? 0) + (words ? 1 : 0)
      return decodeCursor(this.text, after, order?.columns.length ?? unequal + 1)
    }
    if (after === undefined || order === undefined) return undefined
    const document = documentOfLast(definition, after)
    encodeId(document[definition.key], `after.${definition.key}`)
    return order.isAlphabetical ? undefined : { branch: 0, position: order.positionOf(document) }
  }

  /** As in other queries, `after` need not meet `where`. */
  private branchOf(document: Fields): number {
    return Math.max(0, this.named?.selection.branches?.findIndex(one => one.isSpelled!(document)) ?? 0)
  }

  private branchesFrom(all: readonly Selection[], after: unknown, cursor: Cursor | undefined): readonly QueryPlan[] {
    const { definition, collection, query, order } = this
    const continuing = (branch: Selection) => new QueryPlan(definition, collection, query, { branch, cursor })
    if (order !== undefined) return all.map(continuing)
    const at = after === undefined ? undefined : (cursor?.branch ?? this.branchOf(documentOfLast(definition, after)))
    const plans = all.map((branch, i) =>
      i === at ? continuing(branch) : new QueryPlan(definition, collection, { ...query, after: undefined }, { branch }),
    )
    return this.reverse ? plans.slice(0, (at ?? plans.length) + 1).reverse() : plans.slice(at)
  }

  private placeAt(position: Position): Uint8Array {
    const [range] = this.whole
    return concatBytes(
      ...(this.isMerged || range === undefined ? [] : [range.from.subarray(0, range.shared)]),
      ...position,
    )
  }

  private placeOfLast(after: unknown): Uint8Array {
    const { definition } = this
    const { name, key } = definition
    const document = documentOfLast(definition, after)
    const id = encodeId(document[key], `after.${key}`)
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

/** Limits the parts of a union, because each may read as many documents as the query returns. */
const partsMax = 100

function unionOf({ number }: StoredCollection, parts: readonly QueryPlan[]): Choice {
  const isEmpty = parts.every(({ ranges }) => ranges.length === 0)
  const selection = isEmpty ? { ranges: [] } : selectionOf({}, number, undefined)
  return { declared: undefined, index: undefined, source: 'union', selection, decided: [], ordered: undefined }
}

function documentOfLast(definition: Definition, after: unknown): Fields {
  if (typeof after === 'object' && after !== null) return withIds(definition, after as Fields)
  throw invalid(`after takes the last document that is shown, not ${shown(after)}`)
}

/** For a collection that does not exist: only what the query selects matters, not the numbers. */
export const planWithoutCatalog = (definition: Definition, query: GivenQuery | undefined): QueryPlan =>
  new QueryPlan(definition, { ...definition, number: 0, isMigrating: false, indexes: [] }, query)
