/**
 * Refuses an argument that keeps its content out of a write's sight, such as a FormData or a
 * promise. A schema takes it for an empty object, so the write would be confirmed without it.
 */

import { HarmonyError } from '../../../base/errors.ts'
import { builtInName, isRecord } from '../../../kv/encoding/intrinsics.ts'
import type { Definition } from './definitions.ts'
import { fieldsOf } from './field-tree.ts'
import { listed } from './validation.ts'

function refuse({ name }: Definition, path: readonly string[], message: string): never {
  const issues = [{ message, path }]
  throw new HarmonyError('VALIDATION', `cannot write to "${name}": ${listed(issues)}`, { issues })
}

function assertNoContainer(definition: Definition, given: object): void {
  if ('then' in given && typeof given.then === 'function') refuse(definition, [], 'this is a promise; await it first')
  // Other libraries have containers, too, such as their own FormData.
  const kind = builtInName(given) ?? (Symbol.iterator in given && Object.keys(given).length === 0 && 'container')
  if (kind) refuse(definition, [], `this ${kind} has no fields; pass a plain object, as from Object.fromEntries`)
}

/** For a whole document. A schema that converts its input may take anything. @throws VALIDATION */
export function assertHasFields(definition: Definition, given: unknown): void {
  if (typeof given !== 'object' || given === null || isRecord(given) || Array.isArray(given)) return
  if (fieldsOf(definition).root.every(({ type }) => type === 'object')) assertNoContainer(definition, given)
}

/** For the change of an update, which takes only its enumerable own fields. @throws VALIDATION */
export function assertOwnFields(definition: Definition, change: object): void {
  if (isRecord(change)) return
  assertNoContainer(definition, change)
  const tree = fieldsOf(definition)
  const taken = new Set(['__proto__', ...Object.keys(change)])
  for (let owner = change; owner !== null; owner = Object.getPrototypeOf(owner)) {
    for (const [name, { get, enumerable, value }] of Object.entries(Object.getOwnPropertyDescriptors(owner))) {
      const isField = get !== undefined || (enumerable && typeof value !== 'function')
      if (isField && !taken.has(name) && !tree.noneKeeps(tree.root, name))
        refuse(definition, [name], 'is a getter, or is inherited; pass the changed fields as a plain object')
    }
  }
}
