/** The edit that a draft of `db.draft` becomes when it runs, on this device or on a host. */

import { HarmonyError } from '../../base/errors.ts'
import { isOperator } from '../../core-ports/encoding/operator.ts'
import { invalid } from '../../core-ports/options.ts'
import type { DraftedWrite } from '../../database/collection-layer.ts'
import { unpackOperators } from '../../database/drafted-operators.ts'
import type { Fields } from '../format/layout.ts'
import type { StoredBytes } from '../format/stored-document.ts'
import { fieldOf, isRecord, isSame, valueAt } from '../format/values.ts'
import { migrated } from '../migrations/migrated-document.ts'
import { isCarried, stepsStartAt } from '../migrations/steps.ts'
import type { Run } from '../revision/changed-document.ts'
import { type DeclaredNames, declaredNames, namesIn, withFieldsOf } from '../revision/declared-names.ts'
import { missingIn } from '../revision/unknown-fields.ts'
import { type DefaultsIn, filledIn } from '../schema/defaults.ts'
import type { Definition } from '../schema/definitions.ts'
import { fieldsOf } from '../schema/field-tree.ts'
import { withParsedKeys } from '../schema/map-keys.ts'
import { mapChange, merged, withoutOperators } from '../schema/operators.ts'
import { awaited, type Coroutine, carriedOut, invalidDocument, type Soon } from '../schema/validation.ts'
import type { Place } from '../schema/watched-fields.ts'
import { deleteOf, type Edit, insertedOf, replacedOf, updateOf } from '../write/edits.ts'
import { withFillings } from './fillings.ts'
import { lazyCarriedEdit, lazyOverMigrate } from './loaded.ts'
import { namesFor, namesOfDraft, tagsAgainst, withoutLeft } from './names.ts'
import { eitherOf } from './or-insert.ts'
import { usesBase } from './parsing.ts'
import { doubtBy } from './previewed.ts'
import { assertNotRefused } from './refusals.ts'

/**
 * @param packed From an outbox, or from a guest.
 * @param carried For an update that steps have carried to this version.
 * @throws VALIDATION, INVALID_KEY, and VERSION_MISMATCH for a draft of a newer schema.
 */
export function draftedEdit(
  definition: Definition,
  write: DraftedWrite,
  packed: unknown,
  defaults?: DefaultsIn,
  carried?: Run,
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
  const { orInsert, ...update } = argument as Fields
  if (write === 'update' && orInsert !== undefined)
    return eitherOf(
      definition,
      id,
      () => draftedEdit(definition, 'insert', { version: from, document: orInsert }),
      () => draftedEdit(definition, 'update', update, defaults),
    )
  if (write === 'insert') {
    if (from === version) return insertedOf(definition, fields)
    return migrated(fields, from, definition).then(document => insertedOf(definition, document))
  }
  if (isCarried(definition, from)) {
    const carriedEdit = lazyCarriedEdit.loaded
    if (carriedEdit === undefined)
      return lazyCarriedEdit.load().then(() => draftedEdit(definition, write, packed, defaults))
    return carriedEdit(definition, write, update, (quiet, one, run) => draftedEdit(quiet, 'update', one, defaults, run))
  }
  const editOf = (given: Fields, run?: Run, ofRun = defaults): Edit =>
    write === 'put' ? replacedOf(definition, given) : updateOf(definition, id, given, ofRun, { ...run, ...carried })
  const edit = editOf(fields)
  const over = (plain: Edit, decide: (current: Fields, stored?: StoredBytes) => Soon<Fields>): Edit => ({
    ...plain,
    decide: (current, stored) => (current === undefined ? plain.decide(current) : decide(current, stored)),
  })
  const isDeclared = (current: Fields, place: Place, field: string): boolean =>
    !fieldsOf(definition).strips(place, field, merged(current, fields), 'every')
  if (from === version) {
    return over(edit, current => {
      // The call may have drawn a default for another variant than the stored one.
      const isOfVariant = (place: Place, field: string): boolean =>
        isDeclared(current, place, field) || namesFor(names, merged(current, fields))(place)?.has(field) === true
      const filledEditOf = (given: Fields, run: Run): Edit => {
        // Under its unparsed key, a stored entry would look new, and get the call's defaults.
        const parsed = withParsedKeys(definition, given, () => current)
        const filled = withFillings(names?.['filled'], current, parsed, isOfVariant)
        const ofCall = filled === parsed ? [] : filledIn(merged(current, filled), merged(current, parsed))
        return editOf(filled, run, defaults && { ...defaults, ofCall })
      }
      return carriedOut(withNames(definition, { write, fields, names, editOf: filledEditOf }, current))
    })
  }
  const migrating = (plain: Edit): Edit =>
    over(plain, async (current, stored) => {
      // Only a patched field is certain to be the same in both versions.
      const isKept = (place: Place, field: string) => place.length > 0 && isDeclared(current, place, field)
      const { afterOldDraft } = await lazyOverMigrate.load()
      return afterOldDraft(
        definition,
        {
          ...{ write, from, fields, names, base, made, defaults },
          doubts: { refused: fieldOf(argument, 'refused'), undecided: fieldOf(argument, 'undecided') },
          tags: base === undefined ? [] : tagsAgainst(names, base, fields),
          authorOf: document => namesFor(names, document),
          filled: given => withFillings(names?.['filled'], current, given, isKept),
          async overSteps(part) {
            const stepped = { ...part, version: stepsStartAt(definition), id: current[definition.key] }
            return (await (await draftedEdit(definition, 'update', stepped, defaults)).decide(current))!
          },
        },
        current,
        stored,
      )
    })
  return write === 'update' ? migrating(edit) : migrated(fields, from, definition).then(one => migrating(editOf(one)))
}

/** Whether the edit would use the base of this draft. */
export function needsBase(definition: Definition, packed: unknown): boolean {
  const argument = unpackOperators(packed)
  const from = fieldOf(argument, 'version')
  return isCarried(definition, from) ? usesBase(argument) : from !== definition.version
}

interface NamedDraft {
  readonly write: 'put' | 'update'
  readonly fields: Fields
  readonly names: DeclaredNames | undefined
  editOf(given: Fields, run: Run): Edit
}

/** D17. The result may have fields that this schema lacks, which a host then refuses (K15). */
function* withNames(definition: Definition, draft: NamedDraft, current: Fields): Coroutine<Fields> {
  const { write, fields, names, editOf } = draft
  const { isBlind, previewed, left, refused, defaulted: _, filled: __, ...recorded } = names ?? {}
  const doubtOf = doubtBy(previewed, current)
  /** The names follow from the draft alone, and not from a document that may have changed. */
  let isExact = true
  const namesWith = (seen: () => Fields | undefined) =>
    namesOfDraft(definition, write, fields, seen, 'variants' in recorded)
  const ownNames = namesWith(() => {
    isExact = false
    return current
  })
  const tagged = merged(current, fields)
  const author = namesFor(recorded, tagged)
  const isKnown = author([])?.has(definition.key) === true
  // The usual case: both schemas declare the same, so the draft runs like a direct call.
  if (isKnown && isSame(recorded, ownNames))
    return withoutLeft(definition, left, current, (yield* awaited(editOf(fields, { doubtOf }).decide(current)))!)
  assertNotRefused(definition, refused, tagged)
  isExact &&= isKnown
  const own = namesFor(ownNames, tagged)
  // An author that had not seen the document knew only some names, so probe this schema alike.
  const newer =
    isBlind && !isExact
      ? namesFor(
          namesWith(() => undefined),
          tagged,
        )
      : own
  const schemas = { wider: newer, narrower: author, onlyAbsent: !isExact }
  // Only a plain value replaces stored fields, or passes on those that its author does not know.
  const given =
    write === 'put'
      ? withFieldsOf(fields, current, schemas)
      : mapChange(fields, (value, place) => {
          if (isOperator(value)) return value
          const found = valueAt(current, place)
          const isPassedOn = isExact && place.length === 1 && own([])?.has(place[0]) && !author([])?.has(place[0])
          return isPassedOn ? found : withFieldsOf(value, found, schemas, place)
        })
  const withAuthors = (output: Fields, input: Fields): Fields =>
    isKnown ? withFieldsOf(output, input, { wider: author, narrower: own, isParsed: true }) : output
  const made = (yield* awaited(editOf(given, { withAuthors, doubtOf }).decide(current)))!
  if (write === 'put') return withoutLeft(definition, left, current, withAuthors(made, fields))
  if (isKnown) return withoutLeft(definition, left, current, made)
  // The author's names are not known, so a field that this schema ignores may have been meant.
  const declared = namesIn(declaredNames(definition, tagged))
  const ignored = missingIn(made, withoutOperators(fields), true).filter(path => {
    const steps = path.filter(step => typeof step === 'string')
    return declared(steps.slice(0, -1))?.has(steps.at(-1)) === false
  })
  if (ignored.length === 0) return made
  throw invalidDocument(
    definition.name,
    ignored.map(path => ({ message: 'is not in the schema of the code that runs this draft', path })),
  )
}
