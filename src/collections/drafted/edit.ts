/** The edit that a draft of `db.draft` becomes when it runs, on this device or on a host. */

import { HarmonyError } from '../../base/errors.ts'
import { invalid } from '../../core-ports/options.ts'
import type { DraftedWrite } from '../../database/collection-layer.ts'
import { unpackOperators } from '../../database/drafted-operators.ts'
import type { Fields } from '../format/layout.ts'
import { type StoredBytes, schemaVersionOf, storedFields } from '../format/stored-document.ts'
import { fieldOf, isRecord } from '../format/values.ts'
import { type DeclaredNames, declaredNames, namesIn, withFieldsOf } from '../inference/declared-names.ts'
import { loadOverMigration } from '../inference/loaded.ts'
import { migrated } from '../inference/migrated-document.ts'
import type { OldWrite, Update } from '../inference/migrated-write.ts'
import { missingIn } from '../inference/unknown-fields.ts'
import type { DefaultsIn } from '../schema/defaults.ts'
import type { Definition } from '../schema/definitions.ts'
import { resolved } from '../schema/operators.ts'
import { awaited, carriedOut, invalidDocument, type Soon, type Steps } from '../schema/validation.ts'
import { deleteOf, type Edit, insertedOf, replacedOf, updateOf } from '../write/edits.ts'
import { namesOfDraft } from './argument.ts'

/**
 * @param packed From an outbox, or from a guest.
 * @throws VALIDATION, INVALID_KEY, and VERSION_MISMATCH for a draft of a newer schema.
 */
export function draftedEdit(
  definition: Definition,
  write: DraftedWrite,
  packed: unknown,
  defaults?: DefaultsIn,
): Soon<Edit> {
  const { name, version } = definition
  const argument = unpackOperators(packed)
  const [from, id] = [fieldOf(argument, 'version'), fieldOf(argument, 'id')]
  const [fields, names, base, made] = [write === 'update' ? 'change' : 'document', 'names', 'base', 'made']
    .map(field => fieldOf(argument, field))
    .map(value => (isRecord(value) ? value : undefined))
  if (write === 'delete') return deleteOf(definition, id)
  if (typeof from !== 'number' || !Number.isInteger(from) || from < 1 || fields === undefined)
    throw invalid(`this is no draft of db.draft.${name}.${write}`)
  if (from > version) {
    const message = `the draft is for version ${from} of "${name}", and this code has version ${version}; update it`
    throw new HarmonyError('VERSION_MISMATCH', message)
  }
  if (write === 'insert') {
    if (from === version) return insertedOf(definition, fields)
    return migrated(fields, from, definition).then(document => insertedOf(definition, document))
  }
  const editOf = (given: Fields): Edit =>
    write === 'put' ? replacedOf(definition, given) : updateOf(definition, id, given, defaults)
  const edit = editOf(fields)
  const author = namesIn(names)
  const over = (plain: Edit, decide: (current: Fields, stored?: StoredBytes) => Soon<Fields>): Edit => ({
    ...plain,
    decide: (current, stored) => (current === undefined ? plain.decide(current) : decide(current, stored)),
  })
  if (from === version) {
    return over(edit, current => carriedOut(withNames(definition, { write, fields, names, editOf }, current)))
  }
  const old: OldWrite = {
    write,
    from,
    fields: { ...fields, ...made },
    author,
    base,
    isOutput: write === 'put' || !!base,
  }
  const migrating = (plain: Edit): Edit =>
    over(plain, async (current, stored) => {
      // A document that is not rewritten yet also has what others have written since the base.
      const isOld = stored !== undefined && schemaVersionOf(stored) === from
      const based = isOld ? { ...old, base: storedFields(stored, name) } : old
      const update: Update = (one, change) =>
        updateOf(definition, current[definition.key], change, defaults).decide(one)
      return (await loadOverMigration()).migratedWrite(definition, based, current, update)
    })
  return write === 'update' ? migrating(edit) : migrated(fields, from, definition).then(one => migrating(editOf(one)))
}

/** Whether the edit would use the base of this draft. */
export const needsBase = ({ version }: Definition, argument: unknown): boolean =>
  fieldOf(unpackOperators(argument), 'version') !== version

interface NamedDraft {
  readonly write: 'put' | 'update'
  readonly fields: Fields
  readonly names: DeclaredNames | undefined
  editOf(given: Fields): Edit
}

/** D17. The result may have fields that this schema lacks, which a host then refuses (K15). */
function* withNames(definition: Definition, draft: NamedDraft, current: Fields): Steps<Fields> {
  const { write, names, editOf } = draft
  const author = namesIn(names)
  const fields = yield* resolved(
    definition,
    current,
    draft.fields,
    at => author(at.slice(0, -1))?.has(at.at(-1)) === true,
  )
  const isKnown = author([])?.has(definition.key) === true
  /** The names follow from the draft alone, and not from a document that may have changed. */
  let isExact = isKnown
  const stored = (): Fields => {
    isExact = false
    return current
  }
  const own = namesIn(namesOfDraft(definition, write, fields, stored))
  // A blind author could not learn all its names, so this schema is asked in the same way.
  const newer = names?.isBlind && !isExact ? namesIn(namesOfDraft(definition, write, fields, () => undefined)) : own
  const given = withFieldsOf(fields, current, { wider: newer, narrower: author, onlyAbsent: !isExact })
  const made = (yield* awaited(editOf(given).decide(current)))!
  if (isKnown) return withFieldsOf(made, fields, { wider: author, narrower: own })
  if (write === 'put') return made
  // The author's names are not known, so a field that this schema ignores may have been meant.
  const declared = namesIn(declaredNames(definition, { ...current, ...fields }))
  const ignored = missingIn(made, fields, true).filter(path => {
    const steps = path.filter(step => typeof step === 'string')
    return declared(steps.slice(0, -1))?.has(steps.at(-1)) === false
  })
  if (ignored.length === 0) return made
  throw invalidDocument(
    definition.name,
    ignored.map(path => ({ message: 'is not in the schema of the code that runs this draft', path })),
  )
}
