/**
 * Finds the value from which an operator starts if its field is absent: the constant default, which
 * any other write would have filled in. So `increment(-1)` makes 2 of an absent field whose default
 * is 3, also in a new entry of a map.
 *
 * A generated default counts as nothing, because a preview and its commit would start from
 * different values. Most validators hide whether a default is a function, so it counts as constant
 * if several runs agree on it, and if it is not the present time.
 */
import type { StandardSchemaV1 } from '@standard-schema/spec'
import { isOperator, operatorOf } from '../../../kv/encoding/operator.ts'
import type { Fields } from '../format/layout.ts'
import { copyOf, fieldOf, isRecord, isSame, valueAt, withoutUndefined } from '../format/values.ts'
import type { Definition } from './definitions.ts'
import { fieldsOf, isUnknown } from './field-tree.ts'
import { mayHaveConstantDefault, type Shape } from './field-types.ts'
import { leavesOf } from './generated-ids.ts'
import { isPatch, merged } from './operators.ts'
import { parsed } from './parts.ts'
import { isPresentTime, unitOf } from './present-time.ts'
import { type Coroutine, carriedOut } from './validation.ts'
import type { Place } from './watched-fields.ts'

/** A default that throws a die must not pass for a constant. */
const runs = 12

/** The stored document with the constant default of each absent field that has an operator. */
export function* withStarts(definition: Definition, stored: Fields, change: Fields): Coroutine<Fields> {
  const tree = fieldsOf(definition)
  const probe = proberOf(definition, stored, change)
  function* visit(before: unknown, fields: Fields, shapes: readonly Shape[], within: Place): Coroutine<unknown> {
    // The operator refuses a value of another type.
    if (before !== undefined && before !== null && !isRecord(before)) return before
    const variants = shapes.length > 1 ? tree.fitting(shapes, merged(before, fields)) : shapes
    const starts = new Map<string, unknown>()
    for (const [name, passed] of Object.entries(fields)) {
      if (!isOperator(passed)) continue
      const [found, place] = [fieldOf(before, name), [...within, name]]
      let start = found
      if (found === undefined) {
        const declared = yield* declaredStart(definition, variants, name)
        start = declared ? declared.value : yield* probe(place, isPatch(passed))
      }
      if (isPatch(passed)) start = yield* visit(start, passed.operand as Fields, tree.inside(variants, name), place)
      if (start !== found) starts.set(name, start)
    }
    return starts.size === 0 ? before : { ...before, ...Object.fromEntries(starts) }
  }
  return (yield* visit(stored, change, tree.root, [])) as Fields
}

/** Like `withStarts`, for an estimate. An asynchronous schema adds nothing. */
export function withStartsAtOnce(definition: Definition, stored: Fields, change: Fields): Fields {
  const started = carriedOut(withStarts(definition, stored, change))
  return started instanceof Promise ? stored : started
}

/** Undefined if the variants are not known, or disagree. */
function* declaredStart(
  definition: Definition,
  variants: readonly Shape[],
  name: string,
): Coroutine<{ readonly value: unknown } | undefined> {
  if (variants.length === 0 || variants.some(isUnknown)) return undefined
  const values: unknown[] = []
  for (const { type, fields, rest, others, defaults } of variants) {
    const part = (fieldOf(fields, name) ?? rest) as StandardSchemaV1 | undefined
    if (type !== 'object' || (part === undefined && others !== 'takes')) continue
    values.push(yield* defaults ? startOfDefault(definition, fieldOf(defaults, name)) : startOfPart(definition, part))
  }
  return values.every(one => isSame(one, values[0])) ? { value: values[0] } : undefined
}

/** ArkType has the defaults in the object, and takes a list or an object only from a function. */
function* startOfDefault(definition: Definition, given: unknown): Coroutine<unknown> {
  const validate = () => ({ value: typeof given === 'function' ? given() : given })
  const schema: StandardSchemaV1 = { '~standard': { version: 1, vendor: 'arktype', validate } }
  const value = yield* constantOf(definition, () => parsed(schema, undefined))
  return typeof given === 'function' && typeof value !== 'object' ? undefined : value
}

function* startOfPart(definition: Definition, part: StandardSchemaV1 | undefined): Coroutine<unknown> {
  if (part === undefined || !mayHaveConstantDefault(definition.schema['~standard'].vendor, part)) return undefined
  return yield* constantOf(definition, () => parsed(part, undefined))
}

/**
 * Finds defaults by runs on the whole document. That works with any validator, but only if the
 * document is valid without its operators. Fields share the runs: a guest must not stall its host.
 */
function proberOf(definition: Definition, stored: Fields, change: Fields) {
  const outputs = new Map<string, unknown>()
  return (place: Place, isObject: boolean): Coroutine<unknown> =>
    constantOf(definition, function* (run) {
      const depth = isObject ? place.length : Number.POSITIVE_INFINITY
      const name = `${depth} ${run}`
      if (!outputs.has(name))
        outputs.set(name, yield* parsed(definition.schema, merged(stored, withoutNewObjects(stored, change, depth))))
      return valueAt(outputs.get(name), place)
    })
}

/** Leaves out the patches that would create an object at this depth. The top level has depth 1. */
function withoutNewObjects(stored: unknown, change: Fields, depth: number): Fields {
  const entries = Object.entries(change).flatMap(([name, value]) => {
    const found = fieldOf(stored, name)
    if (!isPatch(value)) return [[name, value]]
    if (depth <= 1 && found === undefined) return []
    return [[name, operatorOf('patch', withoutNewObjects(found, value.operand as Fields, depth - 1))]]
  })
  return Object.fromEntries(entries)
}

function* constantOf({ now }: Definition, outputOf: (run: number) => Coroutine<unknown>): Coroutine<unknown> {
  const fromMs = now?.()
  let value = yield* outputOf(0)
  for (let i = 1; i < runs && !isNothing(value); i++) {
    const [other, toMs] = [yield* outputOf(i), now?.()]
    value = constantPart(value, other, one => unitOf(one) !== undefined && isPresentTime(one, fromMs, toMs))
  }
  return isNothing(value) ? undefined : copyOf(value)
}

const isNothing = (value: unknown): boolean => !value || isSame(value, []) || isSame(value, {})

/** An object keeps its constant fields beside a generated one, such as an id. */
function constantPart(value: unknown, other: unknown, isNow: (value: unknown) => boolean): unknown {
  if (!isRecord(value))
    return isSame(value, other) && !leavesOf([[], value]).some(leaf => isNow(leaf.value)) ? value : undefined
  const fields = Object.entries(value).map(([name, one]) => [name, constantPart(one, fieldOf(other, name), isNow)])
  return withoutUndefined(Object.fromEntries(fields))
}
