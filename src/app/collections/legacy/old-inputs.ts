/** Finds the former fields that a pending mutator writes, if it is older than the first steps. */
import type { Fields } from '../format/layout.ts'
import { isRecord, type Path, valueAt, withoutFieldAt, withValueAt } from '../format/values.ts'
import type { OldInput } from '../migrations/former-writes.ts'
import { missingIn } from '../revision/unknown-fields.ts'
import type { DeclaredFields } from '../schema/declared-fields.ts'
import { formerDocument, type Stripped } from './former-document.ts'
import { assertConverted } from './former-fields.ts'
import { common, differences, Probes } from './probes.ts'
import { StepFields } from './step-fields.ts'

/** The fields that an update removes. */
const removedIn = (given: unknown, path: Path = []): Path[] =>
  given === undefined
    ? [path]
    : isRecord(given)
      ? Object.keys(given).flatMap(name => removedIn(given[name], [...path, name]))
      : []

/** @throws VALIDATION for a lost value, if `migrate` would have kept it. */
export async function assertOldInputs(inputs: readonly OldInput[], declared: DeclaredFields): Promise<void> {
  const all = inputs.flatMap(input => strippedIn(input, declared) ?? [])
  for (const stripped of all) await assertNotForSteps(stripped)
  await assertConverted(all)
}

/** The result of `migrate` cannot be compared with a field that a step has changed since. */
async function assertNotForSteps(stripped: Stripped): Promise<void> {
  const { definition, version } = stripped
  const { names } = new StepFields(definition, version)
  if (names.size === 0) return
  const { input, paths } = await formerDocument(stripped)
  const probes = new Probes(definition, version)
  const [sample] = await probes.samples([input])
  // Without a sample, `assertConverted` refuses every field that `migrate` does not discard.
  for (const path of sample === undefined ? [] : paths)
    for (const other of probes.othersThan(valueAt(input, path))) {
      const result = await probes.run(withValueAt(input, path, other))
      if (result === undefined) continue
      // A field that `migrate` passes on is judged by its name (`assertNoFormerField`).
      const steady = withoutFieldAt(common([sample!.steady, (await probes.run(input))!]), path)
      if (differences(steady, withoutFieldAt(result, path)).some(([name]) => names.has(name!)))
        throw probes.refusal(`writes the former field "${path.join('.')}"; make it again`)
    }
}

function strippedIn(input: OldInput, declared: DeclaredFields): Stripped | undefined {
  const { definition, from, given, stored, lost, results, isWrite } = input
  const among = [...lost]
  if (isWrite && declared.versionAt(definition, [definition.key]) !== undefined) {
    if (stored !== undefined) among.push(...removedIn(given))
    // A loose schema stores the value under its former name, where the app no longer looks.
    among.push(...missingIn(stored ?? {}, given, true))
  }
  const isFormer = (path: Path): boolean => declared.isUnknownTo(definition, path)
  const isNew = (path: Path): boolean => declared.isNewIn(definition, path)
  const paths = among.filter(isFormer)
  if (paths.length === 0) return undefined
  return { definition, version: from, given: given as Fields, stored, paths, results, isNew, isFormer }
}
