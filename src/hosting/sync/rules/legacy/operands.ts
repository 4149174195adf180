/** Lists the values in a lookup, so that U17 can judge each of them. */
import { isRecord, type Path } from '../../../../app/collections/format/values.ts'
import { boundNames } from '../../../../app/collections/query/ranges.ts'
import { assertOrFits } from '../../../../app/collections/query/where.ts'
import type { Definition } from '../../../../app/collections/schema/definitions.ts'
import type { Lookup } from '../../../../kv/database/transaction/defaults.ts'
import { isArray } from '../../../../kv/options/options.ts'

/** A branch of `or`, an element of `anyOf` that is not negated, or a scope of `read`. */
export interface Alternative {
  /** One object for all alternatives of a list, with the place of that list in the query. */
  readonly list: { readonly path: Path }
  readonly position: number
  readonly value: unknown
}

export interface Operand {
  /** Its place in the lookup, such as `where.email`. */
  readonly at: string
  /** The fields that the value applies to, as far as they are known. */
  readonly fields: readonly (string | undefined)[]
  readonly value: unknown
  /** It may select other users' documents: it is not negated, nor beside the user's id. */
  readonly isOpen: boolean
  /** The innermost one that it is a part of. */
  readonly alternative: Alternative | undefined
}

/** A part of a lookup, which may have several operands. */
interface Part extends Omit<Operand, 'value'> {
  readonly path: Path
  readonly isNegated?: boolean
}

export const isEmpty = (value: unknown): boolean => (value ?? '') === ''

/** `org_id`, `orgId` and `https://example.com/orgId` are one name. */
export const bare = (name = ''): string => name.replace(/^.*[./:]|[_-]/g, '').toLowerCase()

export const isNamed = ({ fields }: Operand, claim: string): boolean =>
  fields.some(one => one !== undefined && bare(one) === bare(claim))

/** @param alternative For the lookup of a scope: that scope. */
export function* operandsOf(
  lookup: Lookup,
  definition: Definition | undefined,
  userId: string,
  alternative?: Alternative,
): Iterable<Operand> {
  const isOpenWith = (values: unknown): boolean => !(isArray(values) && values.includes(userId))
  const partOf = (at: string, fields: Operand['fields'], isOpen: boolean) => ({
    at,
    path: [at],
    fields,
    isOpen,
    alternative,
  })
  if ('total' in lookup) {
    const { by = [] } = definition?.declaredTotals?.find(({ name }) => name === lookup.total) ?? {}
    return yield* inColumns(lookup.values, partOf('values', by, isOpenWith(lookup.values)))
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
    if (at in query) yield { at, fields, value: Reflect.get(query, at), isOpen, alternative }
  yield* inColumns(eq, partOf('eq', columns, isOpen))
  yield* inWhere(where, partOf('where', [], isOpen), userId)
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

function inner(part: Part, step: string | number, at = `.${step}`): Part {
  return { ...part, at: part.at + at, path: [...part.path, step] }
}

function* inColumns(values: unknown, part: Part): Iterable<Operand> {
  if (isArray(values))
    for (const [i, value] of values.entries())
      yield* inTest(value, { ...inner(part, i, `[${i}]`), fields: [part.fields[i]] })
}

function* inWhere(where: unknown, part: Part, userId: string): Iterable<Operand> {
  if (!isRecord(where)) return
  for (const [name, test] of Object.entries(where)) {
    const list = inner(part, name)
    if (name !== 'or' || !isArray(test)) yield* inTest(test, { ...list, fields: [name] })
    else
      for (const [position, value] of test.entries()) {
        const branch = { ...inner(list, position, `[${position}]`), alternative: { list, position, value } }
        yield* inWhere(value, { ...branch, isOpen: part.isOpen && !requires(value, userId) }, userId)
      }
  }
}

/** A value, or operators such as `{ not: { anyOf: [] } }`. */
function* inTest(test: unknown, part: Part, depth = 0): Iterable<Operand> {
  const { at, path, fields, isOpen, alternative, isNegated } = part
  if (!isRecord(test) && !isArray(test)) return yield { at, fields, value: test, isOpen, alternative }
  if (depth === 3) return
  const isAnyOf = isArray(test) && path.at(-1) === 'anyOf' && !isNegated
  for (const [name, value] of Object.entries(test)) {
    const own = isAnyOf ? { alternative: { list: part, position: Number(name), value } } : undefined
    const negated = name === 'not' ? { isOpen: false, isNegated: true } : undefined
    yield* inTest(value, { ...inner(part, name), ...own, ...negated }, depth + 1)
  }
}

type Scope = readonly [lookup: Lookup, collection: string, values: readonly unknown[]]

/** The scopes that `read` has returned, each as the lookup that it opens. */
export function* lookupsInScopes(given: unknown, path: readonly string[] = []): Iterable<Scope> {
  const [collection, index, total] = path
  if (isRecord(given)) for (const [name, one] of Object.entries(given)) yield* lookupsInScopes(one, [...path, name])
  else if (!isArray(given)) return
  else if (collection === undefined) for (const one of given.filter(isRecord)) yield* lookupsInScopes(one)
  else yield [total === undefined ? { query: { index, eq: given } } : { total, values: given }, collection, given]
}
