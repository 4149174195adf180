/**
 * Runs a schema on one part of a document: the value of a field, or some elements of a list. An
 * update needs this to learn how a value would be stored, for example to compare the operand of
 * `arrayRemove` with the stored elements.
 */
import type { StandardSchemaV1 } from '@standard-schema/spec'
import { isArray } from '../../../kv/options/options.ts'
import type { Fields } from '../format/layout.ts'
import { areTimesInOrder, copyOf, fieldOf, isRecord, isSame, valueAt, withValueAt } from '../format/values.ts'
import { filledIn } from './defaults.ts'
import type { Definition } from './definitions.ts'
import { type Fallback, fallbacksIn, mayFallBack } from './fallbacks.ts'
import { fieldsOf } from './field-tree.ts'
import { type Filled, leavesOf } from './generated-ids.ts'
import { awaited, type Coroutine } from './validation.ts'
import type { Place } from './watched-fields.ts'

/** Returns the output for each value, or `undefined` for one that the schema refuses. */
export type Parser = (values: readonly unknown[]) => Coroutine<readonly unknown[]>

/** Undefined if the schema refuses the input. */
export function* parsed(schema: StandardSchemaV1, input: unknown): Coroutine<unknown> {
  try {
    const result = yield* awaited(schema['~standard'].validate(copyOf(input)))
    return result.issues === undefined ? result.value : undefined
  } catch {
    // The validation of the whole document reports this error.
    return undefined
  }
}

/**
 * One parser for each union variant that the discriminating fields of the document `known` allow.
 * @param whole The document in which the part is parsed if it has no schema of its own.
 */
export function parsersAt(
  definition: Definition,
  place: Place,
  part: 'value' | 'elements',
  known: Fields,
  whole = () => known,
): Parser[] {
  const parserOf = (schema: StandardSchemaV1): Parser =>
    function* (values) {
      const outputs = []
      for (const value of values) outputs.push(yield* parsed(schema, value))
      return outputs
    }
  function* inDocument(values: readonly unknown[]): Coroutine<readonly unknown[]> {
    const document = whole()
    const stored = valueAt(document, place)
    // A list may have a minimum or a maximum length.
    for (const input of part === 'value' ? values : [values, [...(isArray(stored) ? stored : []), ...values]]) {
      const output = valueAt(yield* parsed(definition.schema, withValueAt(document, place, input)), place)
      if (part === 'value') return [output]
      if (isArray(output) && output.length === fieldOf(input, 'length')) return output.slice(-values.length)
    }
    return []
  }
  const schemas = fieldsOf(definition).schemasAt(part === 'value' ? place : [...place, -1], known)
  return schemas.length === 0 ? [inDocument] : schemas.map(parserOf)
}

/** The fallbacks that fire in each of these values, if the parsers of `parsersAt` get it. */
export function* fallbacksAt(
  definition: Definition,
  place: Place,
  part: 'value' | 'elements',
  values: readonly unknown[],
  known: Fields,
  whole = () => known,
): Coroutine<Fallback[][]> {
  const found = values.map((): Fallback[] => [])
  if (!mayFallBack(definition.schema)) return found
  const schemas = fieldsOf(definition).schemasAt(part === 'value' ? place : [...place, -1], known)
  for (const schema of schemas)
    for (const [i, value] of values.entries()) found[i] = [...found[i]!, ...(yield* fallbacksIn(schema, value))]
  if (schemas.length > 0) return found
  const document = withValueAt(whole(), place, part === 'value' ? values[0] : values)
  for (const one of yield* fallbacksIn(definition.schema, document, place)) {
    const [i, ...path] = [...(part === 'value' ? [0] : []), ...one.path.slice(place.length)]
    if (one.path.length >= place.length && typeof i === 'number') found[i]?.push({ ...one, path })
  }
  return found
}

const [earliestMs, latestMs] = [Date.UTC(2001, 0), Date.UTC(2200, 0)]

/** Whether a value may be the current time, in any unit. Two runs may fall into one tick. */
function mayBeNow(value: unknown): boolean {
  if (!areTimesInOrder(value)) return false
  const times = typeof value === 'number' ? [value * 1000, value, value / 1000] : [Number(new Date(value as string))]
  return times.some(ms => !(ms < earliestMs || ms > latestMs))
}

/** The defaults in an output that are random or come from the clock, as a second run shows. */
export const drawnIn = (input: unknown, output: unknown, second: unknown): Filled =>
  filledIn(output, input).filter(
    one => !isSame(one[1], valueAt(second, one[0])) || leavesOf(one).some(({ value }) => mayBeNow(value)),
  )

/** Whether the output has a value that other inputs would get too, as from `catch` or a clamp. */
export function* hasFallback(parse: Parser, input: unknown, output: unknown): Coroutine<boolean> {
  for (const { path, value } of leavesOf([[], input])) {
    const made = valueAt(output, path)
    if (value === undefined || made === undefined || isSame(made, value)) continue
    const other = typeof value === 'number' ? 2 * value + Math.sign(value) : `x1${value}`
    const [again] = yield* parse([withValueAt(input, path, other)])
    if (value === null || (other !== value && isSame(valueAt(again, path), made))) return true
  }
  return false
}

/** Whether the schema of this place also makes that output of a value that cannot be valid. */
export function* isFallbackAt(
  definition: Definition,
  place: Place,
  input: Fields,
  output: unknown,
): Coroutine<boolean> {
  for (const schema of fieldsOf(definition).schemasAt(place, input)) {
    try {
      const result = yield* awaited(schema['~standard'].validate(Symbol()))
      if (result.issues === undefined && isSame(result.value, output)) return true
    } catch {
      // A function of the app has refused the value.
    }
  }
  return false
}

/** The output with the fields that the schema has stripped. A newer schema may declare them. */
export function withStripped(made: unknown, given: unknown): unknown {
  if (isArray(made) && isArray(given) && made.length === given.length)
    return made.map((element, i) => withStripped(element, given[i]))
  if (!isRecord(made) || !isRecord(given)) return made === undefined ? given : made
  const names = Object.keys({ ...given, ...made })
  return Object.fromEntries(names.map(name => [name, withStripped(fieldOf(made, name), fieldOf(given, name))]))
}
