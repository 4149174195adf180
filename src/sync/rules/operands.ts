/** Lists the values in a lookup, so that U17 can judge each of them. */
import { isRecord } from '../../collections/format/values.ts'
import { boundNames } from '../../collections/query/ranges.ts'
import { assertOrFits } from '../../collections/query/where.ts'
import type { Definition } from '../../collections/schema/definitions.ts'
import { isArray } from '../../core-ports/options.ts'
import type { Lookup } from '../../database/transaction/defaults.ts'

export interface Operand {
  /** Its place in the lookup, such as `where.email`. */
  readonly at: string
  /** The fields that the value applies to, as far as they are known. */
  readonly fields: readonly (string | undefined)[]
  readonly value: unknown
  /** It may select other users' documents: it is not negated, nor beside the user's id. */
  readonly isOpen: boolean
}

export const isEmpty = (value: unknown): boolean => (value ?? '') === ''

/** `org_id`, `orgId` and `https://example.com/orgId` are one name. */
export const bare = (name = ''): string => name.replace(/^.*[./:]|[_-]/g, '').toLowerCase()

export const isNamed = ({ fields }: Operand, claim: string): boolean =>
  fields.some(one => one !== undefined && bare(one) === bare(claim))

export function* operandsOf(lookup: Lookup, definition: Definition | undefined, userId: string): Iterable<Operand> {
  const isOpenWith = (values: unknown): boolean => !(isArray(values) && values.includes(userId))
  if ('total' in lookup) {
    const { by = [] } = definition?.declaredTotals?.find(({ name }) => name === lookup.total) ?? {}
    return yield* inColumns(lookup.values, 'values', by, isOpenWith(lookup.values))
  }
  const { query } = lookup
  if (typeof query !== 'object' || query === null) return
  const { index, eq, where } = query as Readonly<Record<string, unknown>>
  assertOrFits(where)
  const isOpen = isOpenWith(eq) && !requires(where, userId)
  const named = definition?.indexes.find(({ name }) => name === index)
  const columns = named?.on ?? [definition?.key]
  const bounded = [columns[isArray(eq) ? eq.length : 0]]
  // `start` and `end` are those of a scan.
  const parts: Record<string, Operand['fields']> = { where: [], filter: [], start: [], end: [], eq: columns }
  for (const name of boundNames) parts[name] = bounded
  parts['match'] = named?.words ?? []
  for (const [at, fields] of Object.entries(parts))
    if (at in query) yield { at, fields, value: Reflect.get(query, at), isOpen }
  yield* inColumns(eq, 'eq', columns, isOpen)
  yield* inWhere(where, 'where', isOpen, userId)
}

/** Whether each document that meets the condition has this id in some field. */
function requires(where: unknown, id: string): boolean {
  if (!isRecord(where)) return false
  return Object.entries(where).some(([name, test]) => {
    if (name === 'or' && isArray(test)) return test.every(branch => requires(branch, id))
    const { eq, anyOf } = isRecord(test) ? test : { eq: test, anyOf: undefined }
    return eq === id || (isArray(anyOf) && anyOf.every(one => one === id))
  })
}

function* inColumns(values: unknown, at: string, columns: Operand['fields'], isOpen: boolean): Iterable<Operand> {
  if (isArray(values))
    for (const [i, value] of values.entries()) yield* inTest(value, `${at}[${i}]`, columns[i], isOpen)
}

function* inWhere(where: unknown, at: string, isOpen: boolean, userId: string): Iterable<Operand> {
  if (!isRecord(where)) return
  for (const [name, test] of Object.entries(where)) {
    if (name !== 'or' || !isArray(test)) yield* inTest(test, `${at}.${name}`, name, isOpen)
    else
      for (const [i, branch] of test.entries())
        yield* inWhere(branch, `${at}.or[${i}]`, isOpen && !requires(branch, userId), userId)
  }
}

/** A value, or operators such as `{ not: { anyOf: [] } }`. */
function* inTest(test: unknown, at: string, field: string | undefined, isOpen: boolean, depth = 0): Iterable<Operand> {
  if (!isRecord(test) && !isArray(test)) yield { at, fields: [field], value: test, isOpen }
  else if (depth < 3)
    for (const [name, one] of Object.entries(test))
      yield* inTest(one, `${at}.${name}`, field, isOpen && name !== 'not', depth + 1)
}

/** The scopes that `read` has returned, each as the lookup that it opens. */
export function* lookupsInScopes(given: unknown, path: readonly string[] = []): Iterable<readonly [Lookup, string]> {
  const [collection, index, total] = path
  if (isRecord(given)) for (const [name, one] of Object.entries(given)) yield* lookupsInScopes(one, [...path, name])
  else if (!isArray(given)) return
  else if (collection === undefined) for (const one of given.filter(isRecord)) yield* lookupsInScopes(one)
  else yield [total === undefined ? { query: { index, eq: given } } : { total, values: given }, collection]
}
