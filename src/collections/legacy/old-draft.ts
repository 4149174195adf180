/** Reads the stored draft of an update or a put whose version is older than the first steps. */
import type { Fields } from '../format/layout.ts'
import { type StoredBytes, schemaVersionOf, storedFields } from '../format/stored-document.ts'
import { fieldOf, isSame } from '../format/values.ts'
import type { DeclaredNames, NamesAt } from '../revision/declared-names.ts'
import type { DefaultsIn } from '../schema/defaults.ts'
import type { Definition } from '../schema/definitions.ts'
import { merged } from '../schema/operators.ts'
import { updateOf } from '../write/edits.ts'
import { type Doubts, hasTagsOf } from './doubted-base.ts'
import { migratedWrite, type OldWrite, type Update } from './migrated-write.ts'

export interface OldDraft {
  readonly write: 'put' | 'update'
  readonly from: number
  readonly fields: Fields
  readonly names: DeclaredNames | undefined
  readonly base: Fields | undefined
  readonly made: Fields | undefined
  readonly doubts: Doubts
  readonly defaults: DefaultsIn | undefined
  /** The tags of the base whose variant has stripped a field of the update. */
  readonly tags: readonly string[]
  /** The names that the author declares for such a document. */
  authorOf(document: Fields): NamesAt
  /** Adds the defaults that the call has drawn. */
  filled(given: Fields): Fields
}

/** Returns the document to store. @throws VALIDATION, and as `assertConfirmed`. */
export async function afterOldDraft(
  definition: Definition,
  draft: OldDraft,
  current: Fields,
  stored: StoredBytes | undefined,
): Promise<Fields> {
  const { write, from, fields, names, base, made, tags, defaults } = draft
  // A document that is not rewritten yet also has what others have written since the base.
  const former =
    stored !== undefined && schemaVersionOf(stored) === from ? storedFields(stored, definition.name) : undefined
  /** The variant of the base has stripped a field of the update, which another one would keep. */
  const isOfOtherVariant = async (): Promise<boolean> => {
    if (tags.length === 0 || former !== undefined) return tags.some(tag => !isSame(base![tag], former![tag]))
    return !(await hasTagsOf(definition, from, base!, tags, current))
  }
  const [known, output] = (await isOfOtherVariant()) ? [] : [base, made]
  // `undefined` leaves a field with a default alone, so the base's value must not be written back.
  // A base that newer code has read comes without `made`, so the author names those fields.
  const defaulted: unknown[] = [names?.['defaulted']].flat()
  const isWritten = ([field, value]: [string, unknown]): boolean =>
    write === 'put' ||
    fields[field] !== undefined ||
    (value === undefined ? !defaulted.includes(field) : !isSame(value, fieldOf(known, field)))
  const old: OldWrite = {
    write,
    from,
    fields: draft.filled(Object.fromEntries(Object.entries({ ...fields, ...output }).filter(isWritten))),
    isOutput: write === 'put' || !!known,
    author: draft.authorOf(merged(former ?? known ?? current, fields)),
    base: former ?? known,
    doubts: former ? undefined : draft.doubts,
    defaults,
  }
  // A field that the new version has dropped is no typing error.
  const quiet = { ...definition, warn: undefined }
  const update: Update = (one, change) => updateOf(quiet, current[definition.key], change, defaults).decide(one)
  return migratedWrite(quiet, old, current, update)
}
