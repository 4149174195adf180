/** The table of the reference: which updates a step refuses. It looks at names, and at no value. */
import { isOperator } from '../model/change.ts'
import { fieldsFor, type ObjectShape } from '../model/schema.ts'
import { type Fields, isFields, mapFields } from '../model/values.ts'
import { refuse } from '../model/verdict.ts'
import type { Step, Write } from './model.ts'

type PathStep = Exclude<Step, { kind: 'deriveFields' }>

export const causes = {
  operator: 'an operator on a converted field',
  elements: 'arrayUnion or arrayRemove, over a drop or a conversion in the elements',
  changed: 'rule D: a step changes an input or an output',
  edited: 'rule D: another user has edited an output',
} as const

function carried(step: PathStep, value: unknown, depth = 0): unknown {
  const name = step.path[depth]
  if (isOperator(value)) {
    if (name === undefined) refuse(causes.operator)
    if (value.$ === 'patch') return { ...value, fields: carried(step, value.fields, depth) }
    return step.kind === 'renameField' ? value : refuse(causes.elements)
  }
  if (name === undefined || !isFields(value)) return value
  if (step.kind === 'convertField' || depth < step.path.length - 1)
    return mapFields(value, (one, key) => (name === '*' || key === name ? carried(step, one, depth + 1) : one))
  const { [name]: moved, ...others } = value
  return step.kind === 'renameField' && name in value ? { ...others, [step.to]: moved } : others
}

/**
 * The fields that a write sets or removes. A new variant removes those of the other one. If a
 * validator passes undeclared fields, a write that names its variant can also remove them itself.
 */
function changeOf(
  shape: ObjectShape,
  stored: Fields,
  write: Exclude<Write, { method: 'delete' }>,
  passesUndeclared: boolean,
): Fields {
  const given = 'document' in write ? write.document : write.change
  const fields = fieldsFor(shape, { ...stored, ...given })!
  const isWhole = 'document' in write
  const named = fields.filter(
    ({ name, presence }) => isWhole || (name in given && (given[name] !== undefined || presence !== 'constant')),
  )
  const isSwitched = 'kind' in given && given.kind !== stored.kind
  const isRemoved = (name: string): boolean =>
    isWhole || isSwitched || (passesUndeclared && 'kind' in given && name in given && given[name] === undefined)
  const left = (shape.variants ?? []).flat().filter(one => !fields.includes(one) && isRemoved(one.name))
  return Object.fromEntries([...left.map(({ name }) => [name]), ...named.map(({ name }) => [name, given[name]])])
}

const writtenBy = (step: Step): readonly string[] =>
  step.kind === 'deriveFields'
    ? step.outputs
    : 'to' in step && !step.path[1]
      ? [...step.path, step.to]
      : [step.path[0]!]

/**
 * Returns the top-level fields that the write overwrites, by their present names.
 * @param edited The outputs that no longer follow from their inputs.
 * @throws Refusal
 */
export function reachOf(
  all: readonly Step[],
  shape: ObjectShape,
  stored: Fields,
  write: Exclude<Write, { method: 'delete' }>,
  edited: readonly string[],
  passesUndeclared: boolean,
): string[] {
  // An addition refuses nothing, and gives a write no further field.
  const steps = all.filter(({ kind }) => kind !== 'addField')
  let change = changeOf(shape, stored, write, passesUndeclared)
  for (const [at, step] of steps.entries()) {
    if (step.kind !== 'deriveFields') change = carried(step, change) as Fields
    if (step.kind !== 'deriveFields' || !step.inputs.some(name => name in change)) continue
    const { inputs, outputs } = step
    if (!inputs.every(name => name in change && !isOperator(change[name]))) {
      const later = steps.slice(at + 1).flatMap(writtenBy)
      if ([...inputs, ...outputs].some(name => later.includes(name))) refuse(causes.changed)
      if (inputs.some(name => outputs.includes(name))) refuse(causes.changed)
      if (outputs.some(name => edited.includes(name))) refuse(causes.edited)
    }
    change = { ...change, ...Object.fromEntries(outputs.map(name => [name, 'derived'])) }
  }
  return Object.keys(change)
}
