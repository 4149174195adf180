/** What a query selects. The model tests and sorts every document, whichever indexes exist. */
import type { App } from './app.ts'
import { leavesOf, type Shape, variantsOf } from './schema.ts'
import { contains, type Fields, isFields, known } from './values.ts'
import { type Doubt, refuse } from './verdict.ts'

export interface Query {
  readonly where?: Fields
  readonly orderBy?: Readonly<Record<string, 'asc' | 'desc'>>
  readonly index?: string
  readonly gte?: unknown
  readonly reverse?: boolean
  readonly limit?: number
  readonly offset?: number | undefined
  readonly after?: Fields | string | null | undefined
  /** The caller first reads a page of this size, and passes its cursor as `after`. */
  readonly afterPage?: number
}

const atomOf = (value: unknown): unknown => (value instanceof Date ? value.getTime() : (value ?? null))

function valuesAt(given: unknown, path: readonly string[]): readonly unknown[] {
  const value = given instanceof Set ? [...given] : known(given)
  if (Array.isArray(value)) return value.length === 0 ? [null] : value.flatMap(one => valuesAt(one, path))
  return path.length === 0 ? [atomOf(value)] : valuesAt(isFields(value) ? value[path[0]!] : null, path.slice(1))
}

/** A missing value is `null`. */
export const valuesOf = (document: Fields, name: string): readonly unknown[] => valuesAt(document, name.split('.'))

function order(a: unknown, b: unknown): number {
  const rank = (value: unknown): number => ['object', 'string', 'number', 'boolean'].indexOf(typeof value)
  return rank(a) - rank(b) || (rank(a) === 0 || a === b ? 0 : (a as number) < (b as number) ? -1 : 1)
}

function holds(values: readonly unknown[], condition: unknown): boolean {
  if (!isFields(condition)) return values.includes(atomOf(condition))
  const [operator, operand] = Object.entries(condition)[0]!
  if (operator === 'not') return !holds(values, operand)
  if (operator === 'anyOf') return (operand as unknown[]).some(one => holds(values, one))
  const bound = atomOf(operand)
  return values.some(value => typeof value === typeof bound && order(value, bound) < 0 === (operator === 'lt'))
}

const meets = (document: Fields, where: Fields): boolean =>
  Object.entries(where).every(([name, condition]) =>
    name === 'or'
      ? (condition as Fields[]).some(branch => meets(document, branch))
      : holds(valuesOf(document, name), condition),
  )

const conditionsOf = (where: Fields = {}): [string, unknown][] =>
  Object.entries(where).flatMap(entry => (entry[0] === 'or' ? (entry[1] as Fields[]).flatMap(conditionsOf) : [entry]))

const columnsOf = (app: App, { index, orderBy = {} }: Query): readonly string[] =>
  index === undefined ? Object.keys(orderBy) : app.indexes[index]!.on

/** The dotted names on which the result depends. */
export const namesOf = (app: App, query: Query): readonly string[] => [
  ...columnsOf(app, query),
  ...conditionsOf(query.where).map(([name]) => name),
]

function isRequired(shape: Shape, path: readonly string[]): boolean {
  if (shape.type === 'list') return isRequired(shape.of, path)
  if (shape.type !== 'object') return path.length === 0
  return variantsOf(shape).every(fields =>
    fields.some(one => one.name === path[0] && one.presence === 'required' && isRequired(one.shape, path.slice(1))),
  )
}

function check(app: App, query: Query, doubt: (cause: Doubt) => void): void {
  const leaves = leavesOf(app.shape)
  const assertFits = (name: string, value: unknown): void => {
    const types = leaves.filter(({ path }) => path === name).map(({ shape }) => shape.type)
    if (typeof value === 'string' && types.length > 0 && types.every(type => type === 'date' || type === 'number'))
      refuse('a bound or after has another type than its field')
  }
  if (contains(query.where ?? {}, part => part === undefined)) refuse('a condition is undefined')
  for (const [name, condition] of conditionsOf(query.where)) {
    if (!leaves.some(({ path }) => path === name)) refuse('a condition names an undeclared field')
    if (isFields(condition)) assertFits(name, condition.gte ?? condition.lt)
  }
  const [columns, { after }] = [columnsOf(app, query), query]
  assertFits(columns[0] ?? 'id', query.gte)
  if (typeof after === 'string') refuse('after is neither a cursor nor a document')
  if (!after) return
  if (query.gte !== undefined && !meets(after, { [columns[0]!]: { gte: query.gte } }))
    refuse('after lies outside the range of the index')
  for (const name of columns) {
    const [value] = valuesOf(after, name)
    assertFits(name, value)
    const { way } = leaves.find(({ path }) => path === name)!
    if (value !== null) continue
    if (isRequired(app.shape, name.split('.'))) refuse('after lacks a required field')
    if (!(way[0]!.name in after) && ['required', 'nullable'].includes(way[0]!.presence))
      doubt('after lacks a field that may be null')
  }
}

/** All documents that meet the conditions, in their order, from `after` on. */
export function matching(app: App, documents: readonly Fields[], query: Query): readonly Fields[] {
  const columns = [...columnsOf(app, query), 'id']
  const sign = Object.values(query.orderBy ?? {}).includes('desc') === (query.reverse ?? false) ? 1 : -1
  const compare = (a: Fields, b: Fields): number =>
    sign * (columns.map(name => order(valuesOf(a, name)[0], valuesOf(b, name)[0])).find(Boolean) ?? 0)
  // Unlike a range in `where`, that of an index goes on into the types that sort later.
  const isInRange = (one: Fields): boolean =>
    query.gte === undefined || valuesOf(one, columns[0]!).some(value => order(value, atomOf(query.gte)) >= 0)
  return documents
    .filter(one => meets(one, query.where ?? {}) && isInRange(one))
    .filter(one => !isFields(query.after) || compare(one, query.after) > 0)
    .sort(compare)
}

/** @throws Refusal */
export function selected(
  app: App,
  documents: readonly Fields[],
  query: Query,
  use: 'read' | 'write',
  doubt: (cause: Doubt) => void,
): readonly Fields[] {
  check(app, query, doubt)
  const all = matching(app, documents, query)
  const { afterPage = 0, offset = 0, limit = all.length } = query
  // The cursor of a page that is not full is null.
  const skipped = all.length >= afterPage ? afterPage : 0
  if (use === 'write') {
    const isEmpty = (name: 'after' | 'offset'): boolean => name in query && (query[name] ?? null) === null
    if (query.limit === undefined && (isEmpty('after') || isEmpty('offset') || skipped < afterPage))
      refuse('a write has an empty after or offset, and no limit')
  }
  return all.slice(skipped + offset, skipped + offset + limit)
}
