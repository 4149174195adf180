/**
 * What a step makes of a document. A change of a pending write takes the same walk, with its
 * operators and its removed fields, so the two cannot disagree.
 */
import { isOperator, type Operator, operatorOf } from '../../core-ports/encoding/operator.ts'
import { invalid, isArray } from '../../core-ports/options.ts'
import type { Fields } from '../format/layout.ts'
import { copyOf, fieldOf, isRecord, withoutUndefined } from '../format/values.ts'
import type { Derive, FieldStep, PathStep, StepPath } from './steps.ts'

/** Returns a document after these steps. @throws VALIDATION, and what a function throws. */
export const afterSteps = (steps: readonly FieldStep[], document: Fields): Fields => steps.reduce(afterStep, document)

function afterStep(document: Fields, step: FieldStep): Fields {
  if (step.kind !== 'deriveFields') return walked(step, document) as Fields
  assertFree(step, document)
  return withoutUndefined({ ...document, ...outputsOf(step, document) })
}

/**
 * Applies a step to a document or a change. It leaves the argument as it is.
 * @throws VALIDATION, and what a function throws.
 */
export function walked(step: PathStep, value: unknown, path: StepPath = step.path): unknown {
  if (value === undefined || value === null) return value
  if (isOperator(value)) return walkedOperator(step, value, path)
  if (path.length === 0) return (step as Extract<PathStep, { kind: 'convertField' }>).convert(copyOf(value))
  const [name, ...rest] = path as [string, ...string[]]
  if (isArray(value)) {
    if (name !== '*') throw refusal(step, `meets a list at "${name}"; write * for its elements`)
    return value.map(one => walked(step, one, rest))
  }
  if (!isRecord(value)) return value
  const entries = Object.entries(value)
  if (rest.length > 0 || step.kind === 'convertField')
    return Object.fromEntries(
      entries.map(([key, one]) => [key, name === '*' || key === name ? walked(step, one, rest) : one]),
    )
  if (step.kind === 'dropField') return Object.fromEntries(entries.filter(([key]) => key !== name))
  if (Object.hasOwn(value, step.to)) throw taken(step, step.to)
  return Object.fromEntries(entries.map(([key, one]) => [key === name ? step.to : key, one]))
}

function walkedOperator(step: PathStep, { kind, operand }: Operator, path: StepPath): Operator {
  // Only a rename keeps different elements different.
  if (path.length === 0 || (kind !== 'patch' && step.kind !== 'renameField'))
    throw refusal(step, `cannot be applied to ${kind}()`)
  return operatorOf(kind, walked(step, operand, path))
}

/** Has each output, also one that the function omits. */
export function outputsOf({ inputs, outputs, derive }: Derive, fields: Fields): Fields {
  const result = derive(copyOf(withoutUndefined(picked(fields, inputs))))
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
  refusal(step, `finds "${name}" taken; drop or rename that field in an earlier step`)
