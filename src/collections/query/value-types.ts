/**
 * Refuses a bound, or an `after`, with a type that its field cannot have. Types have an order, too,
 * so a Date that JSON has made text would select all documents, or none.
 */
import { invalid, isArray, shown } from '../../core-ports/options.ts'
import type { Fields } from '../format/layout.ts'
import { fieldOf } from '../format/values.ts'
import type { Definition } from '../schema/definitions.ts'
import { fieldsOf } from '../schema/field-tree.ts'
import { typeOf, type ValueType } from '../schema/field-types.ts'
import { boundNames, type GivenRanges } from './ranges.ts'

const titles: Readonly<Record<ValueType, string>> = {
  string: 'a string',
  number: 'a number or a Date',
  bigint: 'a bigint',
  boolean: 'a boolean',
  bytes: 'bytes',
  object: 'an object',
}

/** @param columns Of the index. @throws VALIDATION */
export function assertBoundsFit(
  definition: Definition,
  columns: readonly string[] | undefined,
  query: GivenRanges,
): void {
  // As with `eq` and `get`, it is right to find nothing for one value of another type.
  if (query.gte !== undefined && query.gte === query.lte) return
  const field = columns?.[isArray(query.eq) ? query.eq.length : 0] ?? definition.key
  for (const name of boundNames) assertFits(definition, field, query[name], name)
}

/** @throws VALIDATION */
export function assertLastFits(definition: Definition, columns: readonly string[], last: Fields): void {
  for (const field of [...columns, definition.key]) {
    const value = fieldOf(last, field)
    for (const one of isArray(value) ? value : [value])
      if (!isArray(one)) assertFits(definition, field, one, `after.${field}`)
  }
}

/** @throws VALIDATION */
export function assertFits({ name, schema }: Definition, field: string, value: unknown, at: string): void {
  const type = typeOf(value)
  if (type === undefined) return
  const types = fieldsOf({ schema }).typesOf(field)
  if (types.length === 0 || types.includes(type)) return
  const wanted = types.map(one => titles[one]).join(' or ')
  throw invalid(
    `${at} is ${shown(value)}, but ${field} in "${name}" is ${wanted}; convert a value that came through JSON or a URL back to its type`,
  )
}
