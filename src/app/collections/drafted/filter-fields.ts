/** Leaves fields out of a document or a change, also inside its operators. */
import { isOperator, operatorOf } from '../../../kv/encoding/operator.ts'
import { valueDepthMax } from '../../../kv/encoding/value-format.ts'
import { isArray } from '../../../kv/options/options.ts'
import type { Fields } from '../format/layout.ts'
import { isRecord, type Path } from '../format/values.ts'

/** Keeps the fields that pass the test, in objects, lists and patches down to this depth. */
export function filterFields(
  fields: Fields,
  isKept: (path: Path, value: unknown) => boolean,
  depthMax = valueDepthMax,
): Fields {
  const visit = (value: unknown, path: Path): unknown => {
    if (path.length >= depthMax) return value
    if (isOperator(value)) return value.kind === 'patch' ? operatorOf('patch', visit(value.operand, path)) : value
    if (isArray(value)) return value.map((one, i) => visit(one, [...path, i]))
    if (!isRecord(value)) return value
    const kept = Object.entries(value).filter(([name, one]) => isKept([...path, name], one))
    return Object.fromEntries(kept.map(([name, one]) => [name, visit(one, [...path, name])]))
  }
  return visit(fields, []) as Fields
}
