/** What the author's schema says of the operands of a draft, without the document. */
import type { StandardSchemaV1 } from '@standard-schema/spec'
import { isOperator, operatorOf } from '../../core-ports/encoding/operator.ts'
import type { Fields } from '../format/layout.ts'
import { fieldOf, isRecord, type Path } from '../format/values.ts'
import type { Definition } from '../schema/definitions.ts'
import { assertUntransformed, mapFields } from '../schema/operators.ts'
import type { Place } from '../schema/watched-fields.ts'

const valibotTypes: readonly unknown[] = ['string', 'number', 'bigint', 'boolean', 'array', 'object']

/** Standard Schema has no kinds of issues. These are those of zod, ArkType and Valibot. */
function isOfType(issue: StandardSchemaV1.Issue): boolean {
  const { code, type } = issue as { code?: unknown; type?: unknown }
  return code === undefined ? valibotTypes.includes(type) : code === 'invalid_type' || code === 'domain'
}

/** Whether an issue of an operand holds for any stored value. A bound, for example, does not. */
export function isCertain(issue: StandardSchemaV1.Issue, value: unknown, [step, ...rest]: Path): boolean {
  if (step === undefined || !isOperator(value)) return value !== undefined && isOfType(issue)
  return value.kind === 'patch'
    ? isCertain(issue, fieldOf(value.operand, step), rest)
    : value.kind === 'arrayUnion' && isOfType(issue)
}

/**
 * The operators with the defaults of their new elements and objects (D10).
 * @param outputOf Returns the fields whose output differs from their input.
 * @throws VALIDATION if the schema transforms an operand.
 */
export function withDefaults(
  definition: Definition,
  operators: Fields,
  seen: () => Fields | undefined,
  outputOf: (fields: Fields) => Fields,
): Fields {
  const filled = (value: unknown, made: unknown, place: Place): unknown => {
    if (made === undefined || value === undefined) return value
    if (!isOperator(value)) {
      assertUntransformed(definition, place, value, made)
      return made
    }
    const { kind, operand } = value
    if (kind === 'arrayUnion') return operatorOf(kind, filled(operand, made, place))
    if (kind !== 'patch') return value
    return operatorOf(
      kind,
      mapFields(operand, (field, name) => filled(field, fieldOf(made, name), [...place, name])),
    )
  }
  return mapFields(operators, (value, name) => {
    if (!isOperator(value) || value.kind === 'increment' || value.kind === 'arrayRemove') return value
    const input = inputOf(value, value.kind === 'patch' && fieldOf(seen(), name))
    return filled(value, fieldOf(outputOf({ [name]: input }), name), [name])
  })
}

/** A value that the schema is likely to accept, with the operands in their places. */
function inputOf(value: unknown, seen: unknown): unknown {
  if (!isOperator(value)) return value
  const { kind, operand } = value
  if (kind !== 'patch') return kind === 'arrayUnion' ? operand : (seen ?? operand)
  return { ...(isRecord(seen) && seen), ...mapFields(operand, (field, name) => inputOf(field, fieldOf(seen, name))) }
}
