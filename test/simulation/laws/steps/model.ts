/**
 * What writes and steps mean. A pending write is applied in the version of its author, and the
 * document is migrated afterwards. So nothing here carries a write: `table.ts` only says which ones
 * are refused.
 */
import { isOperator, type Operator, setsValue } from '../model/change.ts'
import { constantOf, type Field, fieldsFor, type ObjectShape, type Shape, shift, startOf } from '../model/schema.ts'
import { type Fields, isEqual, isFields, mapFields } from '../model/values.ts'
import { refuse } from '../model/verdict.ts'

export type Step =
  | { readonly kind: 'addField'; readonly path: readonly string[]; readonly value: string }
  | { readonly kind: 'renameField'; readonly path: readonly string[]; readonly to: string }
  | { readonly kind: 'dropField'; readonly path: readonly string[] }
  | ({ readonly kind: 'convertField'; readonly path: readonly string[] } & StepFunction)
  | ({ readonly kind: 'deriveFields'; readonly inputs: string[]; readonly outputs: string[] } & StepFunction)

export interface StepFunction {
  /** All that the function reads of its argument. */
  read(argument: unknown): string
  resultOf(text: string): unknown
}

export interface Release {
  readonly shape: ObjectShape
  /** From the release before. */
  readonly steps: readonly Step[]
}

export type Write =
  | { readonly method: 'insert' | 'put'; readonly document: Fields }
  | { readonly method: 'update' | 'upsert'; readonly id: string; readonly change: Fields }
  | { readonly method: 'delete'; readonly id: string }

export const idOf = (write: Write): string => ('id' in write ? write.id : (write.document.id as string))

const defined = (fields: Fields): Fields =>
  Object.fromEntries(Object.entries(fields).filter(([, value]) => value !== undefined))

export const pick = (fields: Fields, names: readonly string[]): Fields =>
  Object.fromEntries(names.map(name => [name, fields[name]]))

/** Strips undeclared fields, and fills in defaults. `leaf` gets all other values. */
function completed(shape: Shape, value: unknown, leaf = (_: Shape, one: unknown) => one): unknown {
  if (value === undefined || value === null) return value
  if (shape.type === 'list' && Array.isArray(value)) return value.map(one => completed(shape.of, one, leaf))
  if (shape.type === 'record' && isFields(value)) return mapFields(value, one => completed(shape.of, one, leaf))
  const fields = shape.type === 'object' && isFields(value) && fieldsFor(shape, value)
  if (!fields) return leaf(shape, value)
  const outputFor = ({ name, shape: inner, presence }: Field, given = (value as Fields)[name]) =>
    given === undefined && presence === 'constant' ? constantOf(inner) : completed(inner, given, leaf)
  return defined(Object.fromEntries(fields.map(field => [field.name, outputFor(field)])))
}

function transformed(shape: Shape, value: unknown): unknown {
  if (shape.type === 'text' && typeof value === 'string')
    return shape.tidy === 'trim' ? value.trim() : shape.tidy ? value.toLowerCase() : value
  if (shape.type !== 'number') return value
  return shape.coerces ? Number(value) : shape.shifts && typeof value === 'number' ? value + shift : value
}

const parsed = (shape: Shape, input: unknown): unknown => completed(shape, input, transformed)

export function fits(shape: Shape, value: unknown): boolean {
  if (shape.type === 'list') return Array.isArray(value) && value.every(one => fits(shape.of, one))
  if (shape.type === 'record') return isFields(value) && Object.values(value).every(one => fits(shape.of, one))
  if (shape.type === 'number') return Number.isFinite(value)
  if (shape.type !== 'object') return typeof value === (shape.type === 'boolean' ? 'boolean' : 'string')
  const fitsField = ({ name, shape: inner, presence }: Field, one = (value as Fields)[name]): boolean =>
    one === undefined ? presence === 'optional' : one === null ? presence === 'nullable' : fits(inner, one)
  return isFields(value) && fieldsFor(shape, value)?.every(field => fitsField(field)) === true
}

function changed(shape: ObjectShape, stored: Fields, change: Fields, isPatch = false): Fields {
  const fields = fieldsFor(shape, { ...stored, ...change }) ?? refuse('the result is invalid')
  const next = { ...stored }
  for (const [name, value] of Object.entries(change)) {
    const field = fields.find(one => one.name === name)
    if (field === undefined) {
      if ((isOperator(value) || isPatch) && setsValue(value)) refuse('the variant lacks a field')
    } else if (isOperator(value)) next[name] = operated(field.shape, startOf(field, stored[name]), value)
    else if (value !== undefined || field.presence !== 'constant') next[name] = parsed(field.shape, value)
  }
  return completed(shape, next) as Fields
}

function operated(shape: Shape, stored: unknown, operator: Operator): unknown {
  if (operator.$ === 'increment') return ((stored ?? 0) as number) + operator.by
  if (operator.$ === 'patch') {
    if (shape.type !== 'record') return changed(shape as ObjectShape, (stored ?? {}) as Fields, operator.fields, true)
    const names = Object.keys({ ...(stored as Fields), ...operator.fields })
    const fields = names.map((name): Field => ({ name, shape: shape.of, presence: 'optional' }))
    return changed({ type: 'object', fields }, (stored ?? {}) as Fields, operator.fields, true)
  }
  const [list, elements] = [(stored ?? []) as unknown[], parsed(shape, operator.elements) as unknown[]]
  const has = (some: readonly unknown[], element: unknown) => some.some(one => isEqual(one, element))
  if (operator.$ === 'arrayRemove') return list.filter(one => !has(elements, one))
  return [...list, ...elements.filter((one, at) => !has([...list, ...elements.slice(0, at)], one))]
}

/** The result is not validated, because the present schema runs last. @throws Refusal */
export function written(shape: ObjectShape, stored: Fields | undefined, write: Write): Fields | undefined {
  if (write.method === 'delete') return undefined
  if ('document' in write) return parsed(shape, write.document) as Fields
  if (stored === undefined && write.method === 'update') refuse('the document is gone', ['ABSENT'])
  // The operators of an upsert meet the defaults of its new document.
  const plain = mapFields(write.change, value => (isOperator(value) ? undefined : value))
  return changed(shape, stored ?? changed(shape, { id: write.id }, plain), write.change)
}

/** Hears of each call of a step's function. */
export type OnCall = (step: Step, argument: string) => void

export function resultOf(step: Step & StepFunction, argument: unknown, onCall: OnCall): unknown {
  const text = step.read(argument)
  onCall(step, text)
  return step.resultOf(text)
}

function stepped(step: Step, value: unknown, onCall: OnCall, depth = 0): unknown {
  if (value === undefined || value === null) return value
  const fields = value as Fields
  if (step.kind === 'addField') return { [step.path[0]!]: step.value, ...defined(fields) }
  if (step.kind === 'deriveFields') {
    const outputs = resultOf(step, pick(fields, step.inputs), onCall) as Fields
    return defined({ ...fields, ...pick(outputs, step.outputs) })
  }
  const name = step.path[depth]
  if (name === undefined) return resultOf(step as Step & StepFunction, value, onCall)
  const inner = (one: unknown) => stepped(step, one, onCall, depth + 1)
  if (Array.isArray(value)) return value.map(inner)
  if (step.kind === 'convertField' || depth < step.path.length - 1)
    return mapFields(fields, (one, key) => (name === '*' || key === name ? inner(one) : one))
  return defined({ ...fields, [name]: undefined, ...(step.kind === 'renameField' && { [step.to]: fields[name] }) })
}

/** The releases are counted from 0. */
export const stepsOf = (releases: readonly Release[], from: number, to: number): Step[] =>
  releases.slice(from + 1, to + 1).flatMap(({ steps }) => steps)

export function migrated(releases: readonly Release[], document: Fields, from: number, to: number, onCall: OnCall) {
  const result = stepsOf(releases, from, to).reduce<unknown>((one, step) => stepped(step, one, onCall), document)
  return completed(releases[to]!.shape, result) as Fields
}
