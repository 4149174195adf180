/**
 * What a step makes of a document. A change of a pending write takes the same walk, with its
 * operators and its removed fields, so the two cannot disagree.
 */
import { HarmonyError, messageOf } from '../../base/errors.ts'
import { isOperator, type Operator, operatorOf } from '../../core-ports/encoding/operator.ts'
import { invalid, isArray, shown } from '../../core-ports/options.ts'
import type { Fields } from '../format/layout.ts'
import { copyOf, fieldOf, isRecord, isSame, withoutUndefined } from '../format/values.ts'
import type { Convert, Derive, FieldStep, PathStep, Rename, StepPath } from './steps.ts'

/** Returns a document after these steps. @throws VALIDATION */
export const afterSteps = (steps: readonly FieldStep[], document: Fields): Fields => steps.reduce(afterStep, document)

function afterStep(document: Fields, step: FieldStep): Fields {
  if (step.kind !== 'deriveFields') return walk(step, document, 0, 'value') as Fields
  assertFree(step, withoutUndefined(document))
  return withoutUndefined({ ...document, ...outputsOf(step, document) })
}

/**
 * Applies a step to a change. It leaves the argument as it is.
 * @param path The end of the step's path that is left at this value.
 * @throws VALIDATION
 */
export const walked = (step: PathStep, value: unknown, path: StepPath = step.path): unknown =>
  walk(step, value, step.path.length - path.length, 'change')

/** In a change, `undefined` removes a field. A value lacks the field instead. */
type Form = 'change' | 'value'

/** A value of another kind than the path expects is of another variant, and stays. */
function walk(step: PathStep, value: unknown, depth: number, form: Form): unknown {
  if (value === undefined || value === null) return value
  if (isOperator(value)) return walkedOperator(step, value, depth)
  const name = step.path[depth]
  if (name === undefined) return resultOf(step, (step as Convert).convert, value)
  if (typeof value !== 'object') return value
  const inner = (part: unknown): unknown => walk(step, part, depth + 1, 'value')
  if (!isRecord(value)) return name === '*' ? mapElements(value, inner) : value
  const isLast = depth === step.path.length - 1
  if (isLast && step.kind === 'renameField') return renamed(step, value, name)
  if (name !== '*' && !Object.hasOwn(value, name)) return value
  if (isLast && step.kind === 'dropField') return without(value, name)
  const result: Record<string, unknown> = { ...value }
  for (const key of name === '*' ? Object.keys(value) : [name]) {
    result[key] = inner(value[key])
    if (result[key] === undefined && value[key] !== undefined && form === 'value') delete result[key]
  }
  return result
}

function mapElements(value: object, map: (element: unknown) => unknown): unknown {
  if (isArray(value)) return value.map(element => map(element))
  if (value instanceof Set) return new Set([...value].map(element => map(element)))
  return value instanceof Map ? new Map([...value].map(([key, entry]) => [key, map(entry)])) : value
}

function without(fields: Fields, name: string): Fields {
  const { [name]: _, ...rest } = fields
  return rest
}

function renamed(step: Rename, fields: Fields, name: string): Fields {
  if (fieldOf(fields, step.to) !== undefined) throw taken(step, step.to)
  const result: Record<string, unknown> = without(
    Object.hasOwn(fields, step.to) ? without(fields, step.to) : fields,
    name,
  )
  if (Object.hasOwn(fields, name)) result[step.to] = fields[name]
  return result
}

function walkedOperator(step: PathStep, operator: Operator, depth: number): Operator {
  const { kind, operand } = operator
  const name = step.path[depth]
  if (name !== undefined && kind === 'patch') return operatorOf(kind, walk(step, operand, depth, 'change'))
  if (name !== undefined && (kind === 'increment' || name !== '*')) return operator
  // Only a rename keeps different elements different.
  if (step.kind !== 'renameField') throw refusal(step, `cannot be applied to ${kind}()`)
  return operatorOf(kind, walk(step, operand, depth, 'value'))
}

/** The function may change its argument, and may return the same object to each caller. */
function resultOf<T>(step: FieldStep, run: (argument: T) => unknown, argument: T): unknown {
  let result: unknown
  try {
    result = run(copyOf(argument))
  } catch (cause) {
    throw new HarmonyError('VALIDATION', `${textOf(step)} has thrown: ${messageOf(cause)}`, { cause })
  }
  if (typeof result !== 'object' || result === null) return result
  if (typeof (result as Partial<PromiseLike<unknown>>).then === 'function') {
    Promise.resolve(result).catch(() => {})
    throw refusal(step, 'has returned a promise; make its function synchronous')
  }
  return copyOf(result, ({ kind }) => {
    throw refusal(step, `has returned ${kind}(); return the new value`)
  })
}

/** Has each output, also one that the function omits. @throws VALIDATION */
export function outputsOf(step: Derive, fields: Fields): Fields {
  const { inputs, outputs, derive } = step
  const given: Record<string, unknown> = {}
  for (const name of inputs) if (fieldOf(fields, name) !== undefined) given[name] = fields[name]
  const result = resultOf(step, derive, given)
  // Either mistake would clear the outputs.
  if (!isRecord(result)) throw refusal(step, `has returned ${shown(result)}; return an object with the outputs`)
  const other = Object.keys(result).find(name => !outputs.includes(name) && !isSame(result[name], fieldOf(given, name)))
  if (other !== undefined) throw refusal(step, `has returned "${other}"; correct that name, or add it to the outputs`)
  return picked(result, outputs)
}

export const picked = (fields: unknown, names: readonly string[]): Fields =>
  Object.fromEntries(names.map(name => [name, fieldOf(fields, name)]))

/** @throws VALIDATION if an output would replace a field that is no input. */
export function assertFree(step: Derive, fields: Fields): void {
  const name = step.outputs.find(one => Object.hasOwn(fields, one) && !step.inputs.includes(one))
  if (name !== undefined) throw taken(step, name)
}

/** A step as the app has written it, without its function. */
export function textOf(step: FieldStep): string {
  const quoted = (text: string): string => `'${text}'`
  if (step.kind === 'deriveFields')
    return `deriveFields([${step.inputs.map(quoted).join(', ')}], [${step.outputs.map(quoted).join(', ')}])`
  return `${step.kind}(${[step.path.join('.'), ...(step.kind === 'renameField' ? [step.to] : [])].map(quoted).join(', ')})`
}

const refusal = (step: FieldStep, why: string) => invalid(`${textOf(step)} ${why}`)

const taken = (step: FieldStep, name: string) =>
  refusal(
    step,
    `finds "${name}" taken; drop or rename that field in an earlier step, or make it an input of deriveFields`,
  )
