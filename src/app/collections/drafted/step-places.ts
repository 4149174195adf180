/**
 * Finds and replaces the parts of a document or a change that a path such as `items.*.qty`
 * leads to, also inside operators. Translating a pending write over the steps of a migration needs
 * that, because each step names its fields by such a path.
 */
import { isOperator, isTextEdit, operatorOf } from '../../../kv/encoding/operator.ts'
import { isArray } from '../../../kv/options/options.ts'
import type { Fields } from '../format/layout.ts'
import { isRecord } from '../format/values.ts'
import type { StepPath } from '../migrations/steps.ts'
import type { Place } from '../schema/watched-fields.ts'

/** Replaces each value at this path. An operator stands for its operand, except `editText`. */
export function mapAt<T>(
  value: T,
  path: StepPath,
  map: (part: unknown, place: Place) => unknown,
  place: Place = [],
): T {
  if (value === undefined || isTextEdit(value)) return value
  if (isOperator(value)) return operatorOf(value.kind, mapAt(value.operand, path, map, place)) as T
  if (path.length === 0) return map(value, place) as T
  const [name, ...rest] = path
  if (isArray(value)) return (name === '*' ? value.map(one => mapAt(one, rest, map, place)) : value) as T
  if (!isRecord(value)) return value
  const entries = Object.entries(value).map(([key, one]) => [
    key,
    name === '*' || key === name ? mapAt(one, rest, map, [...place, key]) : one,
  ])
  return Object.fromEntries(entries)
}

/**
 * The concrete paths in `change` that match `path`, each as JSON. A `*` becomes the key of a map,
 * and is left out for an array.
 */
export function placesAt(change: Fields, path: StepPath): ReadonlySet<string> {
  const places = new Set<string>()
  mapAt(change, path, (_, place) => places.add(JSON.stringify(place)))
  return places
}
