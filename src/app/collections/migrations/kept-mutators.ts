/**
 * Decides whether a pending call of a mutator may still run after a migration. It would run new
 * code with an old argument. No run can show whether that argument still means the same, so the app
 * says it with `keepMutators`.
 *
 * D38  The draft of a mutator that crosses a version with a rename, a conversion or a derivation
 *      runs only if that version keeps it. Otherwise it is refused before it runs.
 *
 * A draft that does not show its author's version counts as of version 1. That is the safe guess:
 * it runs only if every version keeps its mutator. A guest's page only previews the refusal,
 * because its host may still have the former version.
 */
import type { HarmonyError } from '../../../base/errors.ts'
import { invalid } from '../../../kv/options/options.ts'
import type { Definition } from '../schema/definitions.ts'
import { DeclaredFields } from '../schema/read-fields.ts'
import { carries, type Migration } from './steps.ts'

const changesMeaning = ({ steps }: Migration): boolean =>
  steps.some(({ kind }) => kind !== 'addField' && kind !== 'dropField')

/**
 * A kept name need not be among the functions: a later release may have removed it, and a page has
 * other functions than its host.
 * @param functions The mutators of a page, or the calls of a host.
 * @throws VALIDATION if a version has to say which of them it keeps, and does not.
 */
export function assertKeepMutators(definitions: readonly Definition[], functions: object | undefined): void {
  const names = Object.keys(functions ?? {}).map(name => `'${name}'`)
  if (names.length === 0) return
  for (const { name, migrations } of definitions) {
    const open = migrations.find(one => changesMeaning(one) && one.keptMutators === undefined)
    if (open === undefined) continue
    const change = open.steps.every(carries) ? 'renames, converts or derives a field' : 'converts whole documents'
    throw invalid(
      `collections.${name}.migrations.${open.version} ${change}, so it needs the step keepMutators. Of the mutators ${names.join(', ')}, keep those whose arguments mean the same as before, as in keepMutators(${names[0]}). Pending calls of the others are refused; keepMutators() keeps none`,
    )
  }
}

/**
 * Why a draft of this mutator must not run. Undefined if it may.
 * @param fields The fields that the page which made the draft declares. Undefined for a draft from
 *   before release 0.6.
 */
export function refusalOfMutator(
  definitions: readonly Definition[],
  mutator: string,
  fields: Uint8Array | undefined,
): HarmonyError | undefined {
  const declared = fields && new DeclaredFields(fields)
  for (const definition of definitions) {
    const last = definition.migrations.filter(one => changesMeaning(one) && !one.keptMutators?.has(mutator)).at(-1)
    if (last === undefined) continue
    const from = declared === undefined ? 1 : declared.versionOf(definition)
    if (from !== undefined && from < last.version)
      return invalid(
        `this call of "${mutator}" was made before version ${last.version} of "${definition.name}", whose keepMutators does not name it, so its argument may mean something else now; make it again`,
      )
  }
  return undefined
}
