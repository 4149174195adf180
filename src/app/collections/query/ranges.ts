/**
 * Turns the `eq`, the bounds and the `match` of a query into ranges of index keys.
 *
 * The store can only scan from one key to another. An index key is the encoded columns in their
 * order, so values for the first columns make a prefix, and bounds on the next column cut a range
 * out of it. With an index on `owner` and `due`:
 *
 *   eq: ['ada']                          all keys that begin with 'ada'
 *   eq: ['ada'], gte: 5, lt: 9           from ('ada', 5) up to, but without, ('ada', 9)
 *   eq: [anyOf(['ada', 'bob'])], gt: 5   two ranges, one for each owner
 *
 * There is a range for each combination of the values in `eq`. Each costs a request, so their
 * number is limited. Without an index, the bounds apply to the ids.
 */
import { compareBytes, concatBytes, keySuccessor } from '../../../base/bytes.ts'
import { HarmonyError } from '../../../base/errors.ts'
import { keyText } from '../../../base/key-map.ts'
import { invalid, isArray, shown } from '../../../kv/options/options.ts'
import { behindAll, behindMissing, encodeColumn, prefixOf } from '../format/layout.ts'
import { isRecord } from '../format/values.ts'
import type { DeclaredIndex } from '../schema/definitions.ts'
import { rangeOfTerm, searchesOf, type TermSearch } from '../words/terms.ts'

/** Each range is read with a request of its own, and a guest has 100 of them in a burst. */
export const rangesMax = 1000
export const guestRangesMax = 100

/** The parts of a query that select entries, as a caller without types may pass them. */
export interface GivenRanges {
  readonly eq?: unknown
  readonly gt?: unknown
  readonly gte?: unknown
  readonly lt?: unknown
  readonly lte?: unknown
  readonly startsWith?: unknown
  readonly match?: unknown
}

/** from ≤ key < to */
export interface QueryRange {
  readonly from: Uint8Array
  readonly to: Uint8Array
  /** How many bytes all its keys begin with. Ranges are merged by the bytes behind those. */
  readonly shared: number
}

export interface Selection extends Partial<TermSearch> {
  /** In the order of their keys. None overlaps another. */
  readonly ranges: readonly QueryRange[]
  /** If `match` has several spellings, a selection for each. The ranges are then theirs alone. */
  readonly branches?: readonly Selection[]
}

/**
 * @param number The number of the index, or of the collection if the query runs over the ids.
 * @throws VALIDATION, INVALID_KEY, TOO_LARGE
 */
export function selectionOf(
  query: GivenRanges,
  number: number,
  index: DeclaredIndex | undefined,
  most = rangesMax,
): Selection {
  const columnOf = (value: unknown, name: string): Uint8Array => encodeColumn(index, value, name)
  const equal = equalValues(query.eq, index)
  let prefixes = [prefixOf(number)]
  for (const [i, value] of equal.entries()) {
    const choices = isRecord(value) ? choicesOf(value, `eq[${i}]`, columnOf) : [columnOf(value, `eq[${i}]`)]
    if (prefixes.length * choices.length > most) throw tooManyRanges(most)
    // `flatMap` would add a tenth to the time of a small query.
    const longer: Uint8Array[] = []
    for (const prefix of prefixes) for (const choice of choices) longer.push(concatBytes(prefix, choice))
    prefixes = longer
  }
  if (index?.words !== undefined) {
    assertSearch(query, index, equal.length)
    const branches = searchesOf(index.words, query.match).map(search => ({
      ...search,
      ranges: prefixes.map(prefix => rangeOfTerm(prefix, search.terms[0]?.[0])),
    }))
    return branches.length === 1 ? branches[0]! : { ranges: [], branches }
  }
  if (query.match !== undefined) throw invalid("match needs an index with words, such as text: { words: ['title'] }")
  const bound = (name: (typeof boundNames)[number]): Uint8Array | undefined => {
    const value = query[name]
    if (value === undefined) return undefined
    if (value === null) throw invalid(`${name} needs a value; eq: [null] finds the documents without one`)
    if (name === 'startsWith' && typeof value !== 'string')
      throw invalid(`startsWith must be a string, not ${shown(value)}`)
    if (index !== undefined && equal.length === index.on.length)
      throw invalid(`${name} needs a column after those of eq, but "${index.name}" has only ${index.on.length}`)
    return columnOf(value, name)
  }
  const lower: Uint8Array[] = []
  const upper: Uint8Array[] = []
  const gt = bound('gt')
  const gte = bound('gte')
  const lt = bound('lt')
  const lte = bound('lte')
  const start = bound('startsWith')
  if (gt !== undefined) lower.push(concatBytes(gt, behindAll))
  if (gte !== undefined) lower.push(gte)
  if (lt !== undefined) upper.push(lt)
  if (lte !== undefined) upper.push(concatBytes(lte, behindAll))
  const spans = start === undefined ? [undefined] : spansBeginning(start, query.startsWith as string)
  if (prefixes.length * spans.length > most) throw tooManyRanges(most)
  const ranges: QueryRange[] = []
  for (const prefix of prefixes)
    for (const span of spans) {
      const from =
        span || lower.length + upper.length > 0 ? lower.reduce(later, span?.from ?? behindMissing) : undefined
      ranges.push({
        // Under its prefix alone, an index keeps the progress of its build.
        from: from !== undefined ? concatBytes(prefix, from) : equal.length === 0 ? keySuccessor(prefix) : prefix,
        to: concatBytes(prefix, upper.reduce(earlier, span?.to ?? behindAll)),
        shared: prefix.length,
      })
    }
  return { ranges }
}

/**
 * The values of a column that begin with a text. If that ends in the first half of a surrogate
 * pair, as `name[0]` may, the characters with that half lie apart from the half itself.
 * @param column The encoded text.
 */
function spansBeginning(column: Uint8Array, text: string): readonly Pick<QueryRange, 'from' | 'to'>[] {
  // Without the byte that ends a string.
  const open = column.subarray(0, -1)
  const plain = { from: open, to: concatBytes(open, behindAll) }
  const half = text.slice(-1)
  if (half < '\ud800' || half > '\udbff') return [plain]
  const before = open.subarray(0, -bytesOf(half).length)
  const from = concatBytes(before, bytesOf(`${half}\udc00`))
  return [plain, { from, to: concatBytes(before, bytesOf(`${half}\udfff`), behindAll) }]
}

/** Without the bytes that begin and end a string. */
const bytesOf = (text: string): Uint8Array => encodeColumn(undefined, text, 'startsWith').subarray(1, -1)

/**
 * Refuses a range that is written from high to low, as other stores have it for a reverse scan. It
 * would select nothing. Conditions in `where` may contradict each other.
 * @param query Its bounds are valid.
 * @throws VALIDATION
 */
export function assertUncrossed(query: GivenRanges, index: DeclaredIndex | undefined): void {
  for (const lower of ['gt', 'gte'] as const)
    for (const upper of ['lt', 'lte'] as const) {
      if (query[lower] === undefined || query[upper] === undefined) continue
      if (compareBytes(encodeColumn(index, query[lower], lower), encodeColumn(index, query[upper], upper)) > 0)
        throw invalid(
          `${lower} lies above ${upper}: swap their values, also with reverse: true. Bounds that may cross belong in where`,
        )
    }
}

export const boundNames = ['gt', 'gte', 'lt', 'lte', 'startsWith'] as const

function assertSearch(query: GivenRanges, { name, on }: DeclaredIndex, equal: number): void {
  const bound = boundNames.find(one => query[one] !== undefined)
  if (bound !== undefined) throw invalid(`the index "${name}" has words, so it takes no ${bound}; use match, or where`)
  if (equal < on.length) throw invalid(`eq needs a value for ${on.join(' and ')} to search the index "${name}"`)
}

export const later = (a: Uint8Array, b: Uint8Array): Uint8Array => (compareBytes(a, b) >= 0 ? a : b)
export const earlier = (a: Uint8Array, b: Uint8Array): Uint8Array => (compareBytes(a, b) <= 0 ? a : b)

/** From the first of these ranges to the last. */
export const spanOf = (ranges: readonly QueryRange[]) => ({
  from: ranges.map(({ from }) => from).reduce(earlier),
  to: ranges.map(({ to }) => to).reduce(later),
})

function equalValues(eq: unknown, index: DeclaredIndex | undefined): readonly unknown[] {
  if (eq === undefined) return []
  if (index === undefined) throw invalid('eq needs an index; to read a document by its id, use get')
  if (isRecord(eq) && 'anyOf' in eq) throw invalid('eq has a value for each column: write eq: [anyOf(…)]')
  if (!isArray(eq)) throw invalid(`eq must be an array of values for the first columns, not ${shown(eq)}`)
  if (eq.length <= index.on.length) return eq
  throw invalid(
    `eq has ${eq.length} values, but "${index.name}" has only ${index.on.length} columns; put the other conditions in where`,
  )
}

/** The encoded values of an `anyOf`, in their order, and each once. */
function choicesOf(
  given: Readonly<Record<string, unknown>>,
  name: string,
  columnOf: (value: unknown, name: string) => Uint8Array,
): readonly Uint8Array[] {
  // Any other object is refused as a value.
  if (!Object.hasOwn(given, 'anyOf') || Object.keys(given).length > 1) return [columnOf(given, name)]
  const { anyOf } = given
  if (!isArray(anyOf)) throw invalid(`${name}.anyOf must be an array, not ${shown(anyOf)}`)
  const choices = new Map<string, Uint8Array>()
  for (const [i, value] of anyOf.entries()) {
    const choice = columnOf(value, `${name}.anyOf[${i}]`)
    if (choices.set(keyText(choice), choice).size > rangesMax) break
  }
  return [...choices.values()].sort(compareBytes)
}

function tooManyRanges(most: number): HarmonyError {
  const whose = most === rangesMax ? 'a query' : 'the query of a guest'
  const message = `the anyOf in eq make more than ${most} combinations of values, the limit for ${whose}; move one of them to where`
  return new HarmonyError('TOO_LARGE', message)
}
