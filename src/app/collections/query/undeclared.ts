/**
 * Refuses a field in `where` or `orderBy` that the schema provably lacks. It would count as missing
 * in every document, so `{ deletdAt: null }` would match them all.
 *
 * Any name passes where the schema may allow it: in a loose object, in a map, and in a document
 * that the schema transforms as a whole.
 */

import { HarmonyError } from '../../../base/errors.ts'
import type { AuthorCheck } from '../../../kv/database/transaction/defaults.ts'
import { shown } from '../../../kv/options/options.ts'
import type { Definition } from '../schema/definitions.ts'
import { fieldsOf } from '../schema/field-tree.ts'

/** The field that each of these refusals is about. */
const refused = new WeakMap<object, string>()

/** @throws VALIDATION */
export function assertDeclared(definition: Definition, field: string, at: string): void {
  const others = fieldsOf(definition).insteadOf(field)
  if (others === undefined) return
  const error = new HarmonyError(
    'VALIDATION',
    `${at} has the field ${shown(field)}, which the schema of "${definition.name}" lacks; it has ${others.join(', ')}. Correct the name, or declare the field as optional`,
  )
  refused.set(error, field)
  throw error
}

/**
 * Passes on the field of such a refusal in a mutator. If the page that has called it declares that
 * field, its draft waits for newer code.
 */
export function tellAuthor(author: AuthorCheck | undefined, { name }: Definition, error: unknown): void {
  const field = refused.get(error as object)
  if (author === undefined || field === undefined) return
  // A field may have a dot in its own name, and the later steps of a path may be keys of a map.
  const steps = field.split('.')
  for (const place of [[field], ...steps.map((_, i) => steps.slice(0, i + 1))]) author.onUndeclared(name, place)
}
