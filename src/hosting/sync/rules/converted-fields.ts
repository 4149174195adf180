/**
 * Lets an older draft create its document although `convertDocument` passes a former field on, as
 * `{ ...old, title: old.name }` does. A host stores no new value that its schema lacks (K15), or
 * guests could set any field by claiming an older version. So it leaves such a field out, but only
 * if the conversion has used it. Any other one would be lost, and refuses the draft.
 */
import type { Fields } from '../../../app/collections/format/layout.ts'
import { isSame, withoutFieldAt } from '../../../app/collections/format/values.ts'
import { migrated } from '../../../app/collections/migrations/migrated-document.ts'
import { carries, stepsAfter } from '../../../app/collections/migrations/steps.ts'
import { missingIn } from '../../../app/collections/revision/unknown-fields.ts'
import type { Definition } from '../../../app/collections/schema/definitions.ts'
import { placeOf } from '../../../app/collections/schema/field-tree.ts'
import { carriedOut, probed } from '../../../app/collections/schema/validation.ts'
import type { DecodedDraft } from '../../../kv/database/draft-format/types.ts'

/** A guest chooses the fields, and each costs a migration. The elements of a list count as one. */
const placesMax = 16

/** @param document What the draft creates. It is returned as it is if a field would be lost. */
export async function withoutConvertedFields(definition: Definition, draft: DecodedDraft, document: Fields) {
  if (draft.kind !== 'insert' && draft.kind !== 'put' && draft.kind !== 'upsert') return document
  if (stepsAfter(definition, draft.version).every(carries)) return document
  const given = draft.kind === 'upsert' ? draft.orInsert : draft.document
  const { made } = await carriedOut(probed(definition, document))
  const leftovers = missingIn(made, document)
  const places = new Set(leftovers.map(path => placeOf(path).join('.')))
  if (places.size === 0 || places.size > placesMax) return document
  const declaredIn = (one: Fields): Fields => leftovers.reduce(withoutFieldAt, one)
  const resultOf = (input: Fields) => migrated(input, draft.version, definition).then(declaredIn, (): Fields => ({}))
  const result = declaredIn(document)
  const others: Fields[] = []
  for (const place of places)
    others.push(
      await resultOf(leftovers.filter(path => placeOf(path).join('.') === place).reduce(withoutFieldAt, given)),
    )
  // A generated value differs in any case, so it shows nothing.
  const again = await resultOf(given)
  const steady = Object.keys(result).filter(name => isSame(result[name], again[name]))
  return others.every(other => steady.some(name => !isSame(result[name], other[name]))) ? result : document
}
