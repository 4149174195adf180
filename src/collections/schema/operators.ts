/**
 * Turns the operators of an update into values. The update then goes on as any other.
 *
 * An operator works on the schema's output, and the schema takes the result as input. So it is
 * refused where those two differ.
 */

import { HarmonyError } from '../../base/errors.ts'
import { keyText } from '../../base/key-map.ts'
import { isOperator, misplaced, type Operator, operatorOf } from '../../core-ports/encoding/operator.ts'
import { encodeWithGaps } from '../../core-ports/encoding/value-encode.ts'
import { valueDepthMax } from '../../core-ports/encoding/value-format.ts'
import { isArray, shown } from '../../core-ports/options.ts'
import type { Fields } from '../format/layout.ts'
import { copyOf, encoded, fieldOf, isRecord, isSame, withoutUndefined } from '../format/values.ts'
import type { Definition } from './definitions.ts'
import { fieldsOf } from './field-tree.ts'
import { hasTransform } from './field-types.ts'
import { listed, type Steps, validated } from './validation.ts'
import type { Place } from './watched-fields.ts'

const hasOperators = (change: Fields): boolean => Object.values(change).some(isOperator)

export const withoutOperators = (change: Fields): Fields =>
  Object.fromEntries(Object.entries(change).filter(([, value]) => !isOperator(value)))

export const mapFields = (fields: unknown, map: (value: unknown, name: string) => unknown): Fields =>
  Object.fromEntries(Object.entries(fields as Fields).map(([name, value]) => [name, map(value, name)]))

function refusal({ name }: Definition, path: Place, message: string): HarmonyError {
  const issues = [{ message, path }]
  return new HarmonyError('VALIDATION', `cannot update "${name}": ${listed(issues)}`, { issues })
}

const transformed = 'the schema transforms this field, so it takes no operator; pass its whole new value'

/**
 * A copy of the changed fields that later changes by the caller do not reach.
 * @throws VALIDATION for an operator that is wrong whatever the document is.
 */
export function takenChange(definition: Definition, change: object): Fields {
  const taken = (value: unknown, place: Place): unknown => {
    const refuse = (why: string): never => {
      throw refusal(definition, place, why)
    }
    const copy = (plain: unknown) => copyOf(plain, inner => refuse(misplaced(inner)))
    if (isCopiedPatch(definition, value, place))
      refuse('patch() does not survive JSON or a clone; call it where you update')
    if (!isOperator(value)) return copy(value)
    const { kind, operand } = value
    if (place[0] === definition.key) refuse('an update cannot change the id, so it takes no operator')
    if (place.length > valueDepthMax) refuse(`patch() is nested more than ${valueDepthMax} deep`)
    const expected = expectedOperand(value)
    if (expected !== undefined) refuse(`${kind}() takes ${expected}, not ${shown(operand)}`)
    if (hasTransform(definition.schema, place)) refuse(transformed)
    if (kind !== 'patch') return operatorOf(kind, copy(operand))
    return operatorOf(
      kind,
      mapFields(operand, (field, name) => taken(field, [...place, name])),
    )
  }
  if (isOperator(change)) throw refusal(definition, [], misplaced(change))
  return mapFields(change, (value, name) => taken(value, [name]))
}

/** The schema would strip what is left of it, and the update would store an empty object. */
const isCopiedPatch = (definition: Definition, value: unknown, place: Place): boolean =>
  fieldOf(value, 'kind') === 'patch' &&
  !isOperator(value) &&
  isRecord(fieldOf(value, 'operand')) &&
  fieldsOf(definition).insteadOf([...place, 'operand'].join('.')) !== undefined

/** Undefined if the operand fits. */
function expectedOperand({ kind, operand }: Operator): string | undefined {
  if (kind === 'patch') return isRecord(operand) ? undefined : 'an object with the changed fields'
  if (kind !== 'increment') return isArray(operand) ? undefined : 'elements'
  return Number.isFinite(operand) || typeof operand === 'bigint' ? undefined : 'a finite number or a bigint'
}

/**
 * The changed fields with values in the place of operators, without a run of the schema.
 * @throws VALIDATION if a stored value has another type.
 */
export function applied(definition: Definition, stored: unknown, change: unknown, within: Place = []): Fields {
  return mapFields(change, (value, name) => {
    if (!isOperator(value)) return value
    const { kind, operand } = value
    const [found, place] = [fieldOf(stored, name) ?? undefined, [...within, name]]
    const wrongType = (type: string) =>
      refusal(definition, place, `this ${kind}() needs ${type}, but the field has ${shown(found)}`)
    if (kind === 'patch') {
      if (found !== undefined && !isRecord(found)) throw wrongType('an object')
      return withoutUndefined({ ...found, ...applied(definition, found, operand, place) })
    }
    if (kind === 'increment') {
      if (found === undefined) return operand
      if (typeof found !== typeof operand) throw wrongType(`a ${typeof operand}`)
      const sum = (found as number) + (operand as number)
      if (typeof sum === 'bigint' || Number.isFinite(sum)) return sum
      throw refusal(definition, place, `increment() would make it ${sum}`)
    }
    const [list, elements] = [found ?? [], operand as readonly unknown[]]
    if (!isArray(list)) throw wrongType('an array')
    const known = new ValueSet(kind === 'arrayUnion' ? list : elements)
    return kind === 'arrayUnion'
      ? [...list, ...elements.filter(one => known.add(one))]
      : list.filter(one => !known.has(one))
  })
}

/**
 * Like `applied`, and checks the result with the schema.
 * @param isDeclared Whether the author of a draft knows a field that this schema may lack (D17).
 * @throws VALIDATION
 */
export function* resolved(
  definition: Definition,
  stored: Fields,
  change: Fields,
  isDeclared?: (place: Place) => boolean,
): Steps<Fields> {
  if (!hasOperators(change)) return change
  const values = applied(definition, stored, change)
  const document = yield* validated(definition, withoutUndefined({ ...stored, ...values }))
  const settled = (value: unknown, outer: readonly unknown[], place: Place): unknown => {
    const sides = outer.map(side => fieldOf(side, place.at(-1)!))
    const [before, given, made] = sides
    // As in `update` itself, `undefined` leaves a field with a default as it is.
    if (value === undefined) return made === undefined ? undefined : before
    if (made === undefined) {
      if (isDeclared?.(place)) return given
      throw refusal(definition, place, 'is not in the schema; check the name, and reach a nested field with patch()')
    }
    assertUntransformed(definition, place, given, made)
    if (!isOperator(value)) return given
    if (value.kind === 'patch') {
      const fields = mapFields(value.operand, (field, name) => settled(field, sides, [...place, name]))
      return withoutUndefined({ ...(given as Fields), ...fields })
    }
    if (value.kind !== 'arrayUnion' || isSame(given, made)) return given
    // With its defaults, a new element may equal a stored one.
    const [known, count] = [new ValueSet([]), isArray(before) ? before.length : 0]
    return (given as unknown[]).filter((_, i) => known.add(fieldOf(made, i)) || i < count)
  }
  return mapFields(change, (value, name) =>
    isOperator(value) ? settled(value, [stored, values, document], [name]) : value,
  )
}

/** Defaults and stripped fields are no transform. @throws VALIDATION */
export function assertUntransformed(definition: Definition, place: Place, given: unknown, made: unknown): void {
  const isKept = (input: unknown, output: unknown): boolean => {
    if (input === undefined || output === undefined) return true
    if (isArray(input) && isArray(output))
      return input.length === output.length && input.every((one, i) => isKept(one, output[i]))
    if (!isRecord(input) || !isRecord(output)) return isSame(input, output)
    return Object.keys(input).every(name => isKept(input[name], fieldOf(output, name)))
  }
  if (!isKept(given, made)) throw refusal(definition, place, transformed)
}

/** Compares by content, in linear time: a long list from a guest must not stall its host. */
class ValueSet {
  private readonly buckets = new Map<string, unknown[]>()

  constructor(values: readonly unknown[]) {
    for (const value of values) this.add(value)
  }

  has(value: unknown, text = textOf(value)): boolean {
    return this.buckets.get(text)?.some(one => one === value || isSame(one, value)) === true
  }

  /** Returns whether the value is new. */
  add(value: unknown): boolean {
    const text = textOf(value)
    if (this.has(value, text)) return false
    this.buckets.set(text, [...(this.buckets.get(text) ?? []), value])
    return true
  }
}

/** Equal for values that are the same. */
function textOf(value: unknown, within: readonly unknown[] = []): string {
  if (typeof value === 'string') return JSON.stringify(value)
  if (within.length > 0 && Object.is(value, -0)) return '-0'
  if (typeof value !== 'object' || value === null) return `${typeof value} ${String(value)}`
  // The encoder refuses these.
  if (within.length > valueDepthMax || within.includes(value)) return ''
  const path = [...within, value]
  if (isArray(value)) return `[${Array.from(value, one => textOf(one, path))}]`
  if (!isRecord(value)) return `(${textOf(keyText(encoded(value, encodeWithGaps) ?? new Uint8Array()))})`
  const names = Object.keys(withoutUndefined(value)).sort()
  return `{${names.map(name => textOf(name) + textOf(value[name], path))}}`
}
