/**
 * Chooses the index of a query by a rule: the most columns with an equality, then a range, then the
 * order. A guest first prefers the ranges that it has loaded, which also work offline, and then
 * those that the host's rules let it read (*open* to it).
 *
 * K20 The result never depends on the choice. The ranges have an entry of each match, and what they
 *     do not decide exactly is tested on the documents.
 *
 * Each branch of an `or` is a read of its own, so at most 100 branches and values use indexes. A
 * single column that may be a list serves neither an order nor `null`, because `[]` has no entry.
 * On the screen of a guest who has drafts and may read the whole collection, `where` without
 * `orderBy` loads all documents, so that any other query works offline.
 *
 * An index with further columns lacks the order of the ids. With a limit, sorting the ids of its
 * entries takes turns with a plain scan, so that a common value does not make a page slow.
 */

import { concatBytes, equalBytes, keySuccessor, startsWith } from '../../../base/bytes.ts'
import { keyOfText, keyText } from '../../../base/key-map.ts'
import { keyBytesMax } from '../../../kv/options/limits.ts'
import { isArray } from '../../../kv/options/options.ts'
import type { Data } from '../../../kv/ports/ports.ts'
import type { StoredCollection, StoredIndex } from '../format/catalog.ts'
import { encodeId, encodePart, type Fields, idBytesMax, keyIn, prefixBytes, prefixOf } from '../format/layout.ts'
import { fieldOf, isRecord } from '../format/values.ts'
import type { DeclaredIndex, Definition } from '../schema/definitions.ts'
import { hasDottedName } from '../schema/dotted-names.ts'
import { fieldsOf } from '../schema/field-tree.ts'
import { typeOf } from '../schema/field-types.ts'
import { type Access, accessOf, declaredIndex } from './access.ts'
import type { GivenQuery } from './given.ts'
import { hasSurrogates, type Order, type Position } from './order.ts'
import {
  assertUncrossed,
  boundNames,
  type GivenRanges,
  guestRangesMax,
  rangesMax,
  type Selection,
  selectionOf,
} from './ranges.ts'

/** Each range costs a guest a request, so one that may read everything gets few ranges. */
const optionalRangesMax = 8
const boundBytesMax = keyBytesMax - idBytesMax

export interface Choice extends Access {
  readonly declared: DeclaredIndex | undefined
  readonly selection: Selection
  /** The fields of `where` that every document in the ranges meets. */
  readonly decided: readonly string[]
  /** Undefined if the entries lack the `Order`. */
  readonly ordered: Ordered | undefined
  /** Whether the index has to be checked for documents that it cannot hold (`blanks.ts`). */
  readonly needsCheck?: boolean
  /** Higher is better. 0: a full scan. 1 to 3: it reads less, or as `opennessOf`. 4: loaded. */
  readonly grade?: number
}

/** How the entries in the ranges follow an order. Numbers name its columns. */
interface Ordered {
  /** A column number for each part of an entry behind the equal columns. */
  readonly parts: readonly number[]
  /** The other columns, each with the value that all matches have. */
  readonly constants: readonly (readonly [number, unknown])[]
}

/** Undefined if no key in the ranges stands for this position. */
export function orderedFrom(ordered: Ordered | undefined, after: Position): Ordered | undefined {
  const isWithin = ordered?.constants.every(([i, value]) => equalBytes(after[i]!, encodePart(value, 'eq')))
  return isWithin && concatBytes(...after).length <= idBytesMax ? ordered : undefined
}

/** What the planner must not use. Undefined stands for reading a list of ids. */
export type Avoided = (index: StoredIndex | undefined) => boolean

interface Planning {
  readonly definition: Definition
  readonly collection: StoredCollection
  /** A query whose `where` has been validated. */
  readonly query: GivenQuery
  /** Undefined for the order of the named index. */
  readonly order: Order | undefined
  readonly avoids: Avoided | undefined
  readonly hasLoaded: Data['hasLoaded']
}

/** Whether the query names its own index, or a range of ids. */
export const namesRanges = (query: GivenQuery): boolean =>
  query.index !== undefined ||
  query.eq !== undefined ||
  query.match !== undefined ||
  boundNames.some(name => query[name] !== undefined)

/** @throws VALIDATION, INVALID_KEY, TOO_LARGE */
export function namedChoice(planning: Planning, branch: Selection | undefined): Choice {
  const { definition, collection, query, order, avoids } = planning
  const declared = query.index === undefined ? undefined : declaredIndex(definition, query.index)
  const { index, source } = accessOf(definition, collection, declared)
  const most = definition.isOfGuest ? guestRangesMax : undefined
  const selection = branch ?? selectionOf(query, index?.number ?? collection.number, declared, most)
  assertUncrossed(query, declared)
  const isUsable = order !== undefined && source !== 'collection' && !(index && avoids?.(index))
  const ordered = isUsable ? orderedIn(planning, index, query) : undefined
  const needsCheck = ordered !== undefined && collection.open === undefined && mayHide(planning, index, query)
  return { declared, index, source, selection, decided: [], ordered, needsCheck }
}

export function plannedChoice(planning: Planning): Choice {
  const { definition, collection, query, avoids } = planning
  const { values, bounds = {} } = soughtIn(query.where, definition.key) ?? {}
  const listed = values && !avoids?.(undefined) ? selectionOfIds(collection.number, values) : undefined
  const best = listed === undefined ? bestOf(planning) : undefined
  if (best !== undefined) return (collection.open === undefined ? best : bestOf(planning, best)!).choice
  const selection =
    listed ?? fittingSelection(bounds, collection.number, undefined) ?? selectionOf({}, collection.number, undefined)
  const ordered = orderedIn(planning, undefined, {})
  const grade = listed ? 3 : Number(collection.open === undefined && Object.keys(bounds).length > 0)
  return { declared: undefined, index: undefined, source: 'ids', selection, decided: [], ordered, grade }
}

/**
 * @param named A guest's first choice. Only an index that its host lists as `alike` may replace it.
 */
function bestOf(planning: Planning, named?: Candidate): Candidate | undefined {
  let best = named
  for (const declared of planning.definition.indexes) {
    const candidate = candidateOf(planning, declared, named)
    if (candidate !== undefined && (best === undefined || isBetter(candidate.merits, best.merits))) best = candidate
  }
  return best
}

/** How many ranges a plan may have. @param isOnlyWay A guest's rules demand them. */
export const rangesMaxOf = ({ isOfGuest }: Definition, isOnlyWay: boolean): number =>
  !isOfGuest ? rangesMax : isOnlyWay ? guestRangesMax : optionalRangesMax

/** A range with one key for each. Undefined if there are too many, or if one cannot be an id. */
function selectionOfIds(number: number, ids: readonly unknown[]): Selection | undefined {
  if (ids.length > rangesMax) return undefined
  try {
    const keys = [...new Set(ids.map(id => keyText(keyIn(number, encodeId(id, 'id')))))].sort().map(keyOfText)
    return { ranges: keys.map(from => ({ from, to: keySuccessor(from), shared: prefixBytes })) }
  } catch {
    return undefined
  }
}

interface Candidate {
  readonly choice: Choice
  readonly openness: number
  /** Scores for comparing candidates. The first score that differs decides. */
  readonly merits: readonly number[]
}

const isBetter = (a: readonly number[], b: readonly number[]): boolean =>
  (a.map((merit, i) => merit - b[i]!).find(Boolean) ?? 0) > 0

function candidateOf(planning: Planning, declared: DeclaredIndex, named?: Candidate): Candidate | undefined {
  const { definition, collection, query, order, avoids } = planning
  const { on, words } = declared
  const { open, alike } = collection
  const hasLoaded = definition.isOfGuest ? planning.hasLoaded : undefined
  const isSorted = !order!.isById && order!.columns.some(one => one.field === on[0])
  if (fieldOf(query.where, on[0]!) === undefined && !isSorted && hasLoaded === undefined) return undefined
  const { index, source } = accessOf(definition, collection, declared)
  // A guest with such rules has no other way, and a document without an entry is closed to it.
  const isOnlyWay = open !== undefined && source !== 'collection' && named === undefined
  if (index === undefined || hasDottedName(declared) || avoids?.(index)) return undefined
  if (named && !alike?.some(([one, other]) => one === named.choice.index!.number && other === index.number))
    return undefined
  if (!isOnlyWay && (source !== 'index' || words !== undefined)) return undefined
  const most = Math.max(rangesMaxOf(definition, isOnlyWay), named?.choice.selection.ranges.length ?? 0)
  const { ranges, equal, hasRange, decided, present } = rangesFor(query.where, declared, most)
  const hasEntries = (column: string): boolean => present.includes(column) || isScalar(planning, column)
  if (!isOnlyWay && index.empties !== 'kept' && !on.every(hasEntries)) return undefined
  const ordered = orderedIn(planning, index, ranges)
  const isNarrow = equal > 0 || hasRange
  const isUseful = isNarrow || (ordered !== undefined && !order!.isById)
  const selection = isUseful || hasLoaded ? fittingSelection(ranges, index.number, declared) : undefined
  if (selection === undefined) return undefined
  const openness = named?.openness ?? opennessOf(open, index, selection)
  const isLoaded = (open === undefined || openness > 0) && selection.ranges.every(range => hasLoaded?.(range))
  if (!isUseful && !isLoaded) return undefined
  const needsCheck = !isOnlyWay && mayHide(planning, index, ranges)
  const grade = isLoaded ? 4 : open === undefined ? Number(isNarrow) : openness
  return {
    choice: { declared, index, source, selection, decided, ordered, needsCheck, grade },
    openness,
    merits: [
      Number(isLoaded),
      openness,
      words ? 0 : equal,
      Number(hasRange),
      Number(ordered !== undefined),
      -on.length,
    ],
  }
}

/** What `where` says about the first columns of an index. */
function rangesFor(where: unknown, { on, fold }: DeclaredIndex, most: number) {
  const eq: unknown[] = []
  const decided: string[] = []
  /** Columns in which each match has a value. */
  const present: string[] = []
  let bounds: GivenRanges | undefined
  let combinations = 1
  for (const column of on) {
    const sought = soughtIn(where, column)
    const values = sought?.values
    combinations *= values?.length ?? 1
    if (sought === undefined || combinations > most || (values === undefined && fold)) break
    if (values?.some(value => typeOf(value) === undefined) !== true) {
      present.push(column)
      if (sought.isExact && !fold) decided.push(column)
    }
    bounds = sought.bounds
    if (values === undefined) break
    eq.push(values.length === 1 ? values[0] : { anyOf: values })
  }
  return { ranges: { ...bounds, eq }, equal: eq.length, hasRange: bounds !== undefined, decided, present }
}

/** Either values or bounds. */
interface Sought {
  readonly values?: readonly unknown[]
  readonly bounds?: GivenRanges
  /** The values or bounds express the whole condition. */
  readonly isExact: boolean
}

/**
 * Bounds that span one type. A range in `where` matches only values of its own type, but an index
 * range would run on into the next type.
 */
const wholeTypes: Readonly<Record<string, GivenRanges>> = {
  number: { gte: Number.NEGATIVE_INFINITY, lte: Number.POSITIVE_INFINITY },
  string: { startsWith: '' },
}

function soughtIn(where: unknown, field: string): Sought | undefined {
  const given = fieldOf(where, field)
  if (given === undefined || isArray(given)) return undefined
  if (!isRecord(given)) return { values: [given], isExact: true }
  const all = Object.keys(given).filter(name => given[name] !== undefined)
  const { eq, anyOf }: Fields = given
  if (eq !== undefined) return { values: [eq], isExact: all.length === 1 }
  if (anyOf !== undefined) return { values: Array.from(anyOf as unknown[]), isExact: all.length === 1 }
  // Half of a surrogate pair compares differently in UTF-8.
  const used = boundNames.filter(name => all.includes(name) && !hasSurrogates(given[name]))
  if (used.length === 0) return undefined
  const type = typeOf(given[used[0]!])!
  const whole = used.every(name => typeOf(given[name]) === type) ? wholeTypes[type] : undefined
  const bounds = { ...whole, ...Object.fromEntries(used.map(name => [name, given[name]])) }
  return { bounds, isExact: whole !== undefined && used.length === all.length }
}

/** Undefined for what `where` accepts and an index does not, such as a long text. */
function fittingSelection(ranges: GivenRanges, number: number, index: DeclaredIndex | undefined) {
  try {
    const selection = selectionOf(ranges, number, index)
    const fits = selection.ranges.every(({ from, to }) => Math.max(from.length, to.length) <= boundBytesMax)
    return fits ? selection : undefined
  } catch {
    return undefined
  }
}

/**
 * 3: the rules open these ranges. 2: they open too many of this index to tell. 1: they open others,
 * and a draft may add these.
 */
function opennessOf(open: StoredCollection['open'], { number }: StoredIndex, { ranges }: Selection): number {
  const own = open?.filter(one => startsWith(one, prefixOf(number))) ?? []
  if (own.length === 0 || ranges[0]?.shared === prefixBytes) return 0
  if (own[0]!.length === prefixBytes) return 2
  return ranges.every(({ from, shared }) => own.some(one => startsWith(from.subarray(0, shared), one))) ? 3 : 1
}

function orderedIn(planning: Planning, index: StoredIndex | undefined, ranges: GivenRanges): Ordered | undefined {
  const { columns, isDescending, isAlphabetical } = planning.order!
  if (isAlphabetical) return undefined
  const eq = (ranges.eq ?? []) as readonly unknown[]
  const on = index?.on ?? []
  const rest = on.slice(eq.length)
  if (index !== undefined && (index.words || hasDottedName(index) || (index.fold && rest.length > 0))) return undefined
  // A range finds a list at an element that need not be its first.
  if (rest.length > 0 && boundNames.some(name => ranges[name] !== undefined) && !isScalar(planning, rest[0]!))
    return undefined
  const parts: number[] = []
  const constants: [number, unknown][] = []
  const last = columns.length - 1
  for (let i = 0; i < last; i++) {
    const { field } = columns[i]!
    const at = on.indexOf(field)
    if (at in eq && !isRecord(eq[at]) && !index!.fold && isScalar(planning, field)) constants.push([i, eq[at]])
    else if (field === rest[parts.length] && columns[i]!.isDescending === isDescending) parts.push(i)
    else return undefined
  }
  if (rest[parts.length] === planning.definition.key) parts.push(last)
  return parts.length === rest.length ? { parts: [...parts, last], constants } : undefined
}

/** Whether the schema rules out a list. A document that could not be migrated may have anything. */
const isScalar = ({ definition, collection }: Planning, field: string): boolean =>
  !collection.isMigrating && fieldsOf(definition).isScalar(field)

/** In a compound index, a document of another schema can be blank even if every match fits ours. */
function mayHide(planning: Planning, index: StoredIndex | undefined, ranges: GivenRanges): boolean {
  if (index === undefined) return false
  if (index.on.length > 1) return true
  const equal = isArray(ranges.eq) ? ranges.eq.length : 0
  const fields = fieldsOf(planning.definition)
  const isShort = (column: string): boolean =>
    fields.typesOf(column).every(one => one === 'number' || one === 'boolean')
  return !index.on.every(column => isScalar(planning, column) && (equal > 0 || isShort(column)))
}
