/** Finds the former fields that a pending mutator writes, if it is older than the first steps. */
import type { Fields } from '../format/layout.ts'
import { isRecord, type Path } from '../format/values.ts'
import type { OldInput } from '../migrations/former-writes.ts'
import { missingIn } from '../revision/unknown-fields.ts'
import type { DeclaredFields } from '../schema/declared-fields.ts'
import type { Stripped } from './former-document.ts'
import { assertConverted } from './former-fields.ts'

/** The fields that an update removes. */
const removedIn = (given: unknown, path: Path = []): Path[] =>
  given === undefined
    ? [path]
    : isRecord(given)
      ? Object.keys(given).flatMap(name => removedIn(given[name], [...path, name]))
      : []

/** @throws VALIDATION for a lost value, if `migrate` would have kept it. */
export async function assertOldInputs(inputs: readonly OldInput[], declared: DeclaredFields): Promise<void> {
  await assertConverted(inputs.flatMap(input => strippedIn(input, declared) ?? []))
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
