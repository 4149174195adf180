/**
 * Checks and applies the operators of an update: `increment`, `arrayUnion`, `arrayRemove`, `patch`
 * and `editText`.
 *
 * An operator describes a change relative to the stored value, so two users' updates of one field
 * can both take effect. But a schema validates only plain values. So operands are checked at the
 * call (`takenChange`), and once the stored document is known, operators are replaced by their
 * results (`operated`) and merged into it (`merged`):
 *
 *   stored   { likes: 2, tags: ['a'] }
 *   change   { likes: increment(1), tags: arrayUnion('a', 'b') }
 *   result   { likes: 3, tags: ['a', 'b'] }
 *
 * Nothing here runs the schema. `revision/changed-document.ts` does that with the result.
 */

import { unreachable } from '../../../base/assert.ts'
import { HarmonyError } from '../../../base/errors.ts'
import { keyText } from '../../../base/key-map.ts'
import { mergeText } from '../../../base/text-merge.ts'
import {
  isOperator,
  isOperatorKind,
  misplaced,
  type Operator,
  operatedTypes,
  operatorOf,
  type TextOperand,
  textEditsMax,
} from '../../../kv/encoding/operator.ts'
import { encodeWithGaps } from '../../../kv/encoding/value-encode.ts'
import { valueDepthMax } from '../../../kv/encoding/value-format.ts'
import { isArray, shown } from '../../../kv/options/options.ts'
import type { Fields } from '../format/layout.ts'
import { copyOf, encoded, fieldOf, isRecord, isSame, withoutUndefined } from '../format/values.ts'
import type { Definition } from './definitions.ts'
import { fieldsOf } from './field-tree.ts'
import { assertOwnFields } from './hidden-fields.ts'
import { listed } from './validation.ts'
import type { Place } from './watched-fields.ts'

export const isPatch = (value: unknown): value is Operator & { readonly kind: 'patch' } =>
  isOperator(value) && value.kind === 'patch'

export const withoutOperators = (change: Fields): Fields =>
  !Object.values(change).some(isOperator)
    ? change
    : Object.fromEntries(Object.entries(change).filter(([, value]) => !isOperator(value)))

function mapFields(fields: unknown, map: (value: unknown, name: string) => unknown): Fields {
  // The copy has each name as its own, so `__proto__` is assigned like any other.
  const mapped = { ...(fields as Fields) }
  for (const name of Object.keys(mapped)) mapped[name] = map(mapped[name], name)
  return mapped
}

/** Maps the values and operators of a change, also those inside its patches. */
export const mapChange = (
  change: unknown,
  map: (value: unknown, place: Place) => unknown,
  within: Place = [],
): Fields =>
  mapFields(change, (value, name) =>
    isPatch(value)
      ? operatorOf('patch', mapChange(value.operand, map, [...within, name]))
      : map(value, [...within, name]),
  )

/**
 * The document with the values and patches of a change. Other operators have no effect here.
 * @param removed Keeps a removed field as `undefined`.
 */
export function merged(stored: unknown, change: Fields, removed?: 'with removed'): Fields {
  const fields: Record<string, unknown> = { ...(isRecord(stored) && stored), ...change }
  for (const name of Object.keys(change)) {
    const [value, found] = [change[name], fieldOf(stored, name)]
    if (isOperator(value)) fields[name] = isPatch(value) ? merged(found, value.operand as Fields, removed) : found
  }
  return removed ? fields : withoutUndefined(fields)
}

export function refusal({ name }: Definition, path: Place, message: string): HarmonyError {
  const issues = [{ message, path }]
  return new HarmonyError('VALIDATION', `cannot update "${name}": ${listed(issues)}`, { issues })
}

export const transformed = 'the schema transforms this field, so it takes no operator; pass its whole new value'

/**
 * A copy of the changed fields that later changes by the caller do not reach.
 * @throws VALIDATION for an operator that is wrong whatever the document is, and for a change whose
 *   fields are not its own.
 */
export function takenChange(definition: Definition, change: object): Fields {
  let texts = 0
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
    if (!isOperatorKind(kind)) refuse(`${kind}() is of a newer copy of the package than this database`)
    const expected = expectedOperand(value)
    if (expected !== undefined) refuse(`${kind}() takes ${expected}, not ${shownOperand(value)}`)
    if (kind === 'editText' && ++texts > textEditsMax)
      refuse(`an update takes editText() at most ${textEditsMax} times; split it`)
    if (fieldsOf(definition).hasTransform(place)) refuse(transformed)
    if (kind !== 'patch') return operatorOf(kind, copy(operand))
    return operatorOf(
      kind,
      mapFields(operand, (field, name) => taken(field, [...place, name])),
    )
  }
  if (isOperator(change)) throw refusal(definition, [], misplaced(change))
  assertOwnFields(definition, change)
  return mapFields(change, (value, name) => taken(value, [name]))
}

/** Detects a `patch()` that was cloned. The schema would strip it, and store an empty object. */
const isCopiedPatch = (definition: Definition, value: unknown, place: Place): boolean =>
  fieldOf(value, 'kind') === 'patch' &&
  !isOperator(value) &&
  isRecord(fieldOf(value, 'operand')) &&
  fieldsOf(definition).insteadOf([...place, 'operand'].join('.')) !== undefined

/** Undefined if the operand fits. */
function expectedOperand({ kind, operand }: Operator): string | undefined {
  switch (operatedTypes[kind]) {
    case 'number':
      return Number.isFinite(operand) || typeof operand === 'bigint' ? undefined : 'a finite number or a bigint'
    case 'list':
      return isArray(operand) ? undefined : 'elements'
    case 'object':
      return isRecord(operand) ? undefined : 'an object with the changed fields'
    case 'text':
      return textsIn(operand).every(one => typeof one === 'string') ? undefined : 'two strings'
  }
}

const textsIn = (operand: unknown): unknown[] => [fieldOf(operand, 'from'), fieldOf(operand, 'to')]

const shownOperand = ({ kind, operand }: Operator): string =>
  shown(kind === 'editText' ? textsIn(operand).find(one => typeof one !== 'string') : operand)

/**
 * Limits the text merges of one update together, because hosts run them for guests. Beyond it, the
 * update is refused: a coarser merge would make one text's result depend on the others.
 */
const comparisonsMax = 40_000
const tooMuchText = 'has changed, and this update has too much text to merge; edit the stored text'

/**
 * The change with values in the place of its operators. Patches stay.
 * @param onValue Is called for each value, in the order of `mapChange`.
 * @throws VALIDATION if a stored value has another type, or if there is too much text to merge.
 */
export function operated(
  definition: Definition,
  stored: unknown,
  change: unknown,
  onValue?: (place: Place, passed: unknown, value: unknown) => void,
  within: Place = [],
  work = { comparisons: 0 },
): Fields {
  const resultOf = ({ kind, operand }: Operator, found: unknown, place: Place): unknown => {
    const wrongType = (type: string) =>
      refusal(definition, place, `this ${kind}() needs ${type}, but the field has ${shown(found)}`)
    const storedList = (): readonly unknown[] => {
      if (found !== undefined && !isArray(found)) throw wrongType('an array')
      return found ?? []
    }
    switch (kind) {
      case 'patch':
        if (found !== undefined && !isRecord(found)) throw wrongType('an object')
        return operatorOf(kind, operated(definition, found, operand, onValue, place, work))
      case 'editText': {
        if (found !== undefined && typeof found !== 'string') throw wrongType('a string')
        const { from, to } = operand as TextOperand
        const meter = {
          comparisons: work.comparisons,
          check() {
            if (meter.comparisons > comparisonsMax) throw refusal(definition, place, tooMuchText)
          },
        }
        const text = mergeText(from, to, found ?? from, meter)
        work.comparisons = meter.comparisons
        return text
      }
      case 'increment': {
        if (found === undefined) return operand
        if (typeof found !== typeof operand) throw wrongType(`a ${typeof operand}`)
        const sum = (found as number) + (operand as number)
        if (typeof sum === 'bigint' || Number.isFinite(sum)) return sum
        throw refusal(definition, place, `increment() would make it ${sum}`)
      }
      case 'arrayUnion': {
        const known = new ValueSet(storedList())
        return [...storedList(), ...(operand as unknown[]).filter(one => known.add(one))]
      }
      case 'arrayRemove': {
        const [list, removed] = [storedList(), new ValueSet(operand as unknown[])]
        return list.filter(one => !removed.has(one))
      }
      default:
        return unreachable(kind)
    }
  }
  return mapFields(change, (passed, name) => {
    const place = [...within, name]
    const value = isOperator(passed) ? resultOf(passed, fieldOf(stored, name) ?? undefined, place) : passed
    if (!isPatch(passed)) onValue?.(place, passed, value)
    return value
  })
}

/** Estimates the result of an update where its author's schema is not at hand. */
export const applied = (definition: Definition, stored: unknown, change: Fields): Fields =>
  merged(stored, operated(definition, stored, change))

/** Compares by content, in linear time: a long list from a guest must not stall its host. */
export class ValueSet {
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

/** A hash key: equal values have the same text. */
function textOf(value: unknown, within: readonly unknown[] = []): string {
  if (typeof value === 'string') return JSON.stringify(value)
  if (within.length > 0 && Object.is(value, -0)) return '-0'
  if (typeof value !== 'object' || value === null) return `${typeof value} ${String(value)}`
  // The encoder refuses values that are cyclic or too deep.
  if (within.length > valueDepthMax || within.includes(value)) return ''
  const path = [...within, value]
  if (isArray(value)) return `[${Array.from(value, one => textOf(one, path))}]`
  if (!isRecord(value)) return `(${textOf(keyText(encoded(value, encodeWithGaps) ?? new Uint8Array()))})`
  const names = Object.keys(withoutUndefined(value)).sort()
  return `{${names.map(name => textOf(name) + textOf(value[name], path))}}`
}
