/**
 * Refuses a value that keeps its content out of a write's sight, such as a FormData or a promise. A
 * schema takes it for an empty object, so the write would be confirmed without that content.
 */

import { HarmonyError } from '../../../base/errors.ts'
import { builtInName, isRecord } from '../../../kv/encoding/intrinsics.ts'
import { isOperator } from '../../../kv/encoding/operator.ts'
import { valueDepthMax } from '../../../kv/encoding/value-format.ts'
import type { Path } from '../format/values.ts'
import type { Definition } from './definitions.ts'
import { fieldsOf, isUnknown } from './field-tree.ts'
import { listed } from './validation.ts'

function refuse({ name }: Definition, path: Path, message: string): never {
  const issues = [{ message, path: [...path] }]
  throw new HarmonyError('VALIDATION', `cannot write to "${name}": ${listed(issues)}`, { issues })
}

/** @param names The fields that would be read from it. A File, for example, has `name`. */
function assertNoContainer(definition: Definition, given: object, path: Path, names: readonly string[]): void {
  if ('then' in given && typeof given.then === 'function') refuse(definition, path, 'this is a promise; await it first')
  const kind = builtInName(given)
  // Other libraries have containers, too, such as their own FormData.
  const hasEntries = Symbol.iterator in given && Object.keys(given).length === 0
  if (kind === undefined && !hasEntries) return
  if ((kind !== undefined && hasEntries) || !names.some(name => name in given)) {
    const advice = `pass a plain object${hasEntries ? ', as from Object.fromEntries' : ''}`
    refuse(definition, path, `the fields of this ${kind ?? 'container'} would be lost; ${advice}`)
  }
}

/** Only where the schema expects an object. One that converts its input may take anything. */
function assertInstance(definition: Definition, given: object, path: Path): void {
  const tree = fieldsOf(definition)
  let shapes = tree.root
  for (const step of path) shapes = shapes.some(isUnknown) ? [] : tree.inside(shapes, step)
  if (shapes.length === 0 || shapes.some(({ type, rest }) => type !== 'object' || rest !== undefined)) return
  const names = shapes.flatMap(({ fields }) => Object.keys(fields ?? {}))
  assertNoContainer(definition, given, path, names)
}

function assertPart(definition: Definition, given: object, path: Path[0][], within: object[]): void {
  if (isOperator(given)) {
    const { kind, operand } = given
    const hasValues = kind === 'arrayUnion' ? Array.isArray(operand) : kind === 'patch' && isRecord(operand)
    return hasValues ? assertPart(definition, operand as object, path, within) : undefined
  }
  const isList = Array.isArray(given)
  if (!isList && !isRecord(given)) return assertInstance(definition, given, path)
  // The encoder refuses values that are cyclic or too deep.
  if (within.length >= valueDepthMax || within.includes(given)) return
  for (const step of isList ? given.keys() : Object.keys(given)) {
    const value = (given as Record<Path[0], unknown>)[step]
    if (typeof value !== 'object' || value === null) continue
    within.push(given)
    path.push(step)
    assertPart(definition, value, path, within)
    path.pop()
    within.pop()
  }
}

/** For a whole document. @throws VALIDATION */
export function assertHasFields(definition: Definition, given: unknown): void {
  if (typeof given === 'object' && given !== null) assertPart(definition, given, [], [])
}

/** For the change of an update, which takes only its enumerable own fields. @throws VALIDATION */
export function assertOwnFields(definition: Definition, change: object): void {
  if (isRecord(change)) return assertHasFields(definition, change)
  assertNoContainer(definition, change, [], [])
  const tree = fieldsOf(definition)
  const taken = new Set(['__proto__', ...Object.keys(change)])
  for (let owner = change; owner !== null; owner = Object.getPrototypeOf(owner)) {
    for (const [name, { get, enumerable, value }] of Object.entries(Object.getOwnPropertyDescriptors(owner))) {
      const isField = get !== undefined || (enumerable && typeof value !== 'function')
      if (isField && !taken.has(name) && !tree.noneKeeps(tree.root, name))
        refuse(definition, [name], 'is a getter, or is inherited; pass the changed fields as a plain object')
    }
  }
  assertHasFields(definition, { ...change })
}
