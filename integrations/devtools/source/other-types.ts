/**
 * Notices a query that compares a field with a value of another type, such as a date that was typed
 * as text. The database cannot refuse it: a field may have several types, and an index orders them.
 */

import { type Fields, timeOf } from '../../../src/app/collections/format/layout.ts'
import { fieldOf, isRecord } from '../../../src/app/collections/format/values.ts'
import type { Definition } from '../../../src/app/collections/schema/definitions.ts'
import { isHarmonyError } from '../../../src/base/errors.ts'
import { valueToText } from '../../../src/kv/database/text/tagged-json.ts'

/** Documents that are read at each end of the collection. */
const sampled = 20

const types = {
  string: { one: 'text', many: 'text', example: '"7"' },
  number: { one: 'a number', many: 'numbers', example: '7' },
  date: { one: 'a date', many: 'dates', example: '{"$date": "2026-11-23T00:00:00Z"}' },
  bigint: { one: 'a bigint', many: 'bigints', example: '{"$bigint": "7"}' },
  boolean: { one: 'a boolean', many: 'booleans', example: 'true or false' },
  bytes: { one: 'bytes', many: 'bytes', example: '{"$bytes": "base64"}' },
}
type Type = keyof typeof types

/**
 * Undefined unless a value of the query has another type than all that were seen in its field.
 * @param query One that `find` has taken.
 * @param found Its result. Other documents are read only if these leave a doubt.
 */
export async function typeWarningOf(
  definition: Pick<Definition, 'key' | 'indexes'>,
  query: Fields,
  found: readonly Fields[],
  find: (query: Fields) => Promise<readonly Fields[]>,
): Promise<string | undefined> {
  const isAmong = (value: unknown, seen: readonly Type[]) => seen.some(type => compare(type, typeOf(value)))
  const doubted = comparedIn(definition, query).filter(([field, value]) => !isAmong(value, typesIn(found, field)))
  if (doubted.length === 0) return undefined
  const ends = [false, true].map(reverse =>
    find({ reverse, limit: sampled }).catch(error => {
      // The rules may not let a guest list the collection. The result stands without a warning.
      if (isHarmonyError(error)) return []
      throw error
    }),
  )
  const documents = [found, ...(await Promise.all(ends))].flat()
  for (const [field, value] of doubted) {
    const seen = typesIn(documents, field)
    if (seen[0] === undefined || isAmong(value, seen)) continue
    const { many, example } = types[seen[0]]
    const isDate = seen[0] === 'date' && typeof value === 'string' && /^\d{4}-\d\d-\d\d(T.+Z)?$/.test(value)
    const advice = isDate ? `write {"$date": ${valueToText(value)}}` : `write it like ${example}`
    return `${field} has ${many}, but ${valueToText(value)} is ${types[typeOf(value)!].one}; ${advice}`
  }
  return undefined
}

/** A date compares as its time. */
const compare = (a: Type, b: Type | undefined): boolean =>
  a === b || [a, b].every(type => type === 'date' || type === 'number')

function typeOf(value: unknown): Type | undefined {
  if (value instanceof Uint8Array) return 'bytes'
  if (timeOf(value) !== undefined) return 'date'
  return Object.hasOwn(types, typeof value) ? (typeof value as Type) : undefined
}

/** Each value in a query, with the field that it is compared with. */
function comparedIn({ key, indexes }: Pick<Definition, 'key' | 'indexes'>, query: Fields) {
  const columns = indexes.find(({ name }) => name === query.index)?.on ?? [key]
  const equal: readonly unknown[] = Array.isArray(query.eq) ? query.eq : []
  const { gt, gte, lt, lte, startsWith } = query
  const parts = [...equal, [gt, gte, lt, lte, startsWith]]
  const conditions = [...columns.map((column, i) => [column, parts[i]] as const), ...conditionsIn(query.where)]
  return conditions.flatMap(([field, condition]) => valuesIn(condition).map(value => [field, value] as const))
}

function conditionsIn(where: unknown): readonly (readonly [field: string, condition: unknown])[] {
  return Object.entries(isRecord(where) ? where : {}).flatMap(([field, condition]) =>
    field === 'or' && Array.isArray(condition) ? condition.flatMap(conditionsIn) : [[field, condition] as const],
  )
}

function valuesIn(condition: unknown): readonly unknown[] {
  if (Array.isArray(condition) || isRecord(condition)) return Object.values(condition).flatMap(valuesIn)
  return typeOf(condition) === undefined ? [] : [condition]
}

/** @param field As in `where`: its own name, or else a path, which also leads through lists. */
function typesIn(documents: readonly Fields[], field: string): readonly Type[] {
  const values = documents.flatMap(document =>
    (Object.hasOwn(document, field) ? [field] : field.split('.')).reduce<readonly unknown[]>(
      (parts, step) => parts.flatMap(part => fieldOf(part, step)),
      [document],
    ),
  )
  return [...new Set(values.map(typeOf))].filter(type => type !== undefined)
}
