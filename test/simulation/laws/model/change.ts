/** What the change of an update means: a function from the stored document to the new one. */
import {
  type Field,
  fieldsFor,
  hasDefault,
  type ObjectShape,
  type Parsing,
  parse,
  parseObject,
  type Shape,
  startOf,
} from './schema.ts'
import { contains, type Fields, isEqual, isFields, Unknown } from './values.ts'
import { attempt, Refusal, refuse } from './verdict.ts'

/** An operator as plain data, which can be the argument of a mutator. */
export type Operator =
  | { readonly $: 'increment'; readonly by: number }
  | { readonly $: 'arrayUnion' | 'arrayRemove'; readonly elements: readonly unknown[] }
  | { readonly $: 'patch'; readonly fields: Fields }

export const isOperator = (value: unknown): value is Operator => isFields(value) && '$' in value

export const setsValue = (value: unknown): boolean =>
  isOperator(value) && value.$ === 'patch' ? Object.values(value.fields).some(setsValue) : value !== undefined

export const replacesObject = (change: Fields): boolean =>
  Object.values(change).some(value =>
    isOperator(value) ? value.$ === 'patch' && replacesObject(value.fields) : contains(value, isFields),
  )

/** Such a change may switch a variant, and so drop the fields of the former one. */
export const namesTag = (change: Fields): boolean => contains(change, part => isFields(part) && 'kind' in part)

export interface Changing extends Parsing {
  /** Called with an element of `arrayRemove` that the list lacks. */
  onAbsent(element: unknown): void
}

/** @throws Refusal */
export function changed(shape: ObjectShape, stored: Fields, change: Fields, run: Changing, isPatch = false): Fields {
  const fields = fieldsFor(shape, { ...stored, ...change }) ?? refuse('the schema refuses a value')
  const next = { ...stored }
  for (const [name, value] of Object.entries(change)) {
    const field = fields.find(one => one.name === name)
    if (field !== undefined) next[name] = valueFor(field, stored[name], value, run)
    else if ((isOperator(value) || isPatch) && setsValue(value)) refuse('an operator names an undeclared field')
    else if (shape.variants?.flat().some(one => one.name === name)) run.doubt('a field belongs to another variant')
    // The mutator of an older version may name a field that only its own schema has.
    else if (value !== undefined && run.later === undefined) refuse('a change names an undeclared field')
  }
  // A new variant may also add defaults to the objects that are stored already.
  const generate: Changing['generate'] = (input, field, isOfChange) =>
    run.generate(input, field, isOfChange || contains(stored, part => part === input))
  return parseObject(shape, next, { ...run, generate }, stored, change)
}

function valueFor(field: Field, stored: unknown, value: unknown, run: Changing): unknown {
  if (isOperator(value)) return operated(field.shape, startOf(field, stored, run.library), value, run)
  if (value !== undefined || !hasDefault(field)) return value
  return attempt(() => parse(field.shape, stored, run)) instanceof Refusal ? undefined : stored
}

function operated(shape: Shape, stored: unknown, operator: Operator, run: Changing): unknown {
  const misfit = (): never => refuse('an operator meets a value of another type')
  if (operator.$ === 'increment') {
    if ('coerces' in shape && run.library !== 'zod') run.doubt('an operator meets a custom transform')
    const number = stored ?? 0
    return typeof number === 'number' ? number + operator.by : misfit()
  }
  if (operator.$ === 'patch') {
    const object = stored ?? {}
    if (!isFields(object)) return misfit()
    // The call fixes the defaults of an object that its patch creates.
    const creating: Changing = { ...run, generate: (input, field) => run.generate(input, field, false) }
    if (shape.type === 'object')
      return changed(shape, object, operator.fields, object === stored ? run : creating, true)
    if (shape.type !== 'record') return misfit()
    const names = Object.keys({ ...object, ...operator.fields })
    const fields = names.map((name): Field => ({ name, shape: shape.of, presence: 'optional' }))
    return changed({ type: 'object', fields }, object, operator.fields, run, true)
  }
  const list = stored ?? []
  if (shape.type !== 'list' || !Array.isArray(list)) return misfit()
  const result = (operator.$ === 'arrayRemove' ? without : united)(shape.of, list, operator.elements, run)
  // The fallback of the whole list would replace the elements that the operator does not name.
  if (shape.catches && !isEqual(result, list)) parse({ ...shape, catches: false }, result, run, list)
  return result
}

function united(shape: Shape, list: readonly unknown[], elements: readonly unknown[], run: Changing): unknown[] {
  const result = [...list]
  const operands = elements.filter((one, at) => ![...list, ...elements.slice(0, at)].some(other => isEqual(one, other)))
  for (const element of operands.map(one => parse(shape, one, run)))
    if (!result.some(one => isEqual(one, element))) result.push(element)
  return result
}

function without(shape: Shape, list: readonly unknown[], elements: readonly unknown[], run: Changing): unknown[] {
  const matches = elements.map(element => matchesOf(shape, list, element, run))
  const rest = list.filter(one => !matches.flat().includes(one))
  // Each drawn `id` of an element is generated.
  const remains = (element: unknown): boolean =>
    isFields(element) && 'id' in element && rest.some(one => isFields(one) && isEqual(one.id, element.id))
  if (elements.some((element, at) => matches[at]!.length === 0 && remains(element)))
    refuse('an element to remove has changed')
  return rest
}

/** Whether a stored element has the parsed form of all that the caller has passed. */
function has(stored: unknown, parsed: unknown, passed: unknown): boolean {
  if (stored === undefined || parsed === undefined || passed === undefined) return true
  if (Array.isArray(stored) && Array.isArray(parsed))
    return stored.length === parsed.length && stored.every((one, at) => has(one, parsed[at], (passed as [])[at]))
  if (!isFields(stored) || !isFields(parsed)) return isEqual(stored, parsed)
  return Object.keys(parsed).every(name => has(stored[name], parsed[name], (passed as Fields)[name]))
}

function matchesOf(shape: Shape, list: readonly unknown[], element: unknown, run: Changing): readonly unknown[] {
  const parsed = attempt(() => parse(shape, element, run))
  // An app may show the fallbacks inside an element.
  const shown = (one: unknown) => attempt(() => parse({ ...shape, catches: false }, one, run))
  const equal = list.filter(one => isEqual(one, element))
  if (equal.length > 0) return equal
  const withoutFallbacks = attempt(() => parse(shape, element, run, element))
  const found = list.filter(one => isEqual(one, parsed) || isEqual(shown(one), parsed))
  if (found.length > 0 && isEqual(parsed, withoutFallbacks)) return found
  if (found.length > 0 && isFields(parsed)) refuse('an element to remove matches only by a fallback')
  if (parsed instanceof Refusal) run.doubt('an element to remove is invalid')
  const mayBeMeant = (one: unknown) => has(one, parsed, element) || has(one, withoutFallbacks, element)
  if (contains(parsed, part => part instanceof Unknown) && list.some(mayBeMeant))
    refuse('an element to remove lacks a generated default')
  run.onAbsent(element)
  return []
}
