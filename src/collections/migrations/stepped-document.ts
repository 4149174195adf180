/**
 * Takes a document through the declared steps, and then through the present schema.
 *
 * K24  Each step runs once, on stored values, and yields stored values. So no transform of the
 *      schema repeats on them (K8), and a skipped release changes no result.
 */
import { HarmonyError, isHarmonyError } from '../../base/errors.ts'
import { nearestName } from '../../core-ports/option-names.ts'
import { invalid, isArray } from '../../core-ports/options.ts'
import type { Fields } from '../format/layout.ts'
import { fieldOf, isRecord } from '../format/values.ts'
import { upgraded } from '../revision/revision.ts'
import type { Definition } from '../schema/definitions.ts'
import { fallbacksIn, mayFallBack } from '../schema/fallbacks.ts'
import type { Steps } from '../schema/validation.ts'
import { adviceFor, leftoversIn, reportLeftover, withLeftovers } from './leftovers.ts'
import { afterSteps, textOf } from './run-steps.ts'
import { type Derive, type FieldStep, type StepPath, stepsAfter } from './steps.ts'
import { finalPathOf, lackIn, targetsOf } from './targets.ts'

/**
 * @param start What `migrate` has made of `fields`, or `fields` itself.
 * @throws VALIDATION, and what the schema throws.
 */
export function* stepped(definition: Definition, from: number, fields: Fields, start: unknown): Steps<Fields> {
  const steps = stepsAfter(definition, from)
  const isOfMigrate = start !== fields
  // `migrate` may return an instance of a class.
  const first = isRecord(start) ? start : { ...(start as Fields) }
  let [given, stored] = [first, fields]
  for (const step of steps) {
    if (step.kind === 'deriveFields') assertInputs(definition, step, steps, given)
    given = afterSteps([step], given)
    stored = isOfMigrate ? followed(step, stored, given) : given
  }
  const run = { definition, steps, first, isOfMigrate }
  let made: Fields
  try {
    made = yield* upgraded(definition, stored, given)
  } catch (error) {
    const [leftover] = leftoversIn(run, given)
    if (leftover === undefined || !isHarmonyError(error, 'VALIDATION')) throw error
    throw new HarmonyError('VALIDATION', `${error.message}. ${adviceFor(run, leftover)}`, { issues: error.issues })
  }
  // A wrong step makes an object or a list invalid, and its fallback would replace all of it.
  for (const { path } of mayFallBack(definition.schema) ? yield* fallbacksIn(definition.schema, given) : []) {
    const leftover = leftoversIn(run, given).find(
      ({ at }) => at.length > path.length && path.every((one, i) => one === at[i]),
    )
    if (leftover !== undefined)
      throw invalid(`a fallback would replace all of "${path.join('.')}". ${adviceFor(run, leftover)}`)
  }
  return withLeftovers(run, given, made, leftover => reportLeftover(run, leftover))
}

/**
 * What `migrate` has changed is an input of the schema, and only a comparison with the stored
 * document shows that. So that document follows each step, and takes over the function's results.
 */
function followed(step: FieldStep, stored: Fields, given: Fields): Fields {
  if (step.kind === 'dropField') return afterSteps([step], stored)
  if (step.kind === 'renameField') return afterSteps([{ kind: 'dropField', path: targetsOf(step)[0]! }, step], stored)
  return targetsOf(step).reduce((one, path) => withValuesOf(one, given, path) as Fields, stored)
}

function withValuesOf(into: unknown, from: unknown, [name, ...rest]: StepPath): unknown {
  if (name === undefined) return from
  if (isArray(from)) return name === '*' ? from.map((one, i) => withValuesOf(fieldOf(into, i), one, rest)) : into
  if (!isRecord(from)) return into
  const names = name === '*' ? Object.keys(from) : [name]
  const taken = names.map(one => [one, withValuesOf(fieldOf(into, one), fieldOf(from, one), rest)])
  return { ...(isRecord(into) && into), ...Object.fromEntries(taken) }
}

/** By step: the inputs that no later step removes, and that the schema lacks. */
const strays = new WeakMap<Derive, readonly string[]>()

/**
 * Such an input is misspelt, or its `dropField` is forgotten. If a document lacks it, and has a
 * field that may be meant instead, the outputs would be wrong, and that field perhaps dropped.
 */
function assertInputs(definition: Definition, step: Derive, steps: readonly FieldStep[], given: Fields): void {
  const finalOf = (name: string) => finalPathOf([name], steps.slice(steps.indexOf(step)))
  const isStray = (path: StepPath | undefined) => path !== undefined && lackIn(definition, path) !== undefined
  if (!strays.has(step))
    strays.set(
      step,
      step.inputs.filter(name => isStray(finalOf(name))),
    )
  for (const name of strays.get(step)!) {
    if (fieldOf(given, name) !== undefined) continue
    const others = Object.keys(given).filter(one => !step.inputs.includes(one))
    const isDropped = (one: string) =>
      steps.slice(steps.indexOf(step)).some(later => later.kind === 'dropField' && later.path.join('.') === one)
    const meant = nearestName(name, others) ?? others.find(isDropped)
    const fault = `${textOf(step)} reads "${name}", which neither the document nor the schema has`
    const drop = `add dropField('${name}') after that step`
    if (meant !== undefined) throw invalid(`${fault}; write '${meant}' if that is meant, or ${drop}`)
    definition.report?.(name, () => `a migration of "${definition.name}": ${fault}; correct the name, or ${drop}`)
  }
}
