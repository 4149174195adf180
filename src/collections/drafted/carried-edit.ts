/** An update or put that steps carry to the present version. It then runs like any other update. */

import { HarmonyError, isHarmonyError, messageOf } from '../../base/errors.ts'
import { isArray } from '../../core-ports/options.ts'
import { encodeId, type Fields } from '../format/layout.ts'
import { fieldOf, withoutFieldAt } from '../format/values.ts'
import { migrated } from '../migrations/migrated-document.ts'
import { picked } from '../migrations/run-steps.ts'
import { stepsAfter } from '../migrations/steps.ts'
import type { Run } from '../revision/changed-document.ts'
import { agree } from '../revision/list-pairs.ts'
import { upgraded } from '../revision/revision.ts'
import type { Definition } from '../schema/definitions.ts'
import { digestOf } from '../schema/drawn-ids.ts'
import { fieldsOf } from '../schema/field-tree.ts'
import { mapChange, merged, withoutOperators } from '../schema/operators.ts'
import { awaited, type Coroutine, carriedOut, type Soon } from '../schema/validation.ts'
import type { Place } from '../schema/watched-fields.ts'
import { type Edit, replacedOf, updateOf } from '../write/edits.ts'
import { type AuthorsChange, authorsChange, type OldDraft } from './authors-change.ts'
import { carried } from './carry.ts'
import { defaultsAt } from './names.ts'

/** Makes the edit for an update of the present version. */
type Present = (definition: Definition, argument: Fields, run: Run) => Soon<Edit>

/**
 * @param argument Unpacked, with a version from which steps lead here, and with its fields.
 * @throws INVALID_KEY. The edit throws ABSENT and VALIDATION.
 */
export function carriedEdit(definition: Definition, write: 'put' | 'update', argument: Fields, present: Present): Edit {
  const { key, version } = definition
  const from = argument['version'] as number
  const fields = argument[write === 'put' ? 'document' : 'change'] as Fields
  const id = write === 'put' ? fieldOf(fields, key) : argument['id']
  const draft = { write, argument, fields, steps: stepsAfter(definition, from) }
  // The author's page has warned of its typing errors.
  const quiet = { ...definition, warn: undefined }
  function* deciding(current: Fields | undefined): Coroutine<Fields | undefined> {
    if (current === undefined) {
      const document = write === 'put' && (yield* awaited(migrated(fields, from, definition)))
      return yield* awaited((document ? replacedOf(quiet, document) : updateOf(quiet, id, {})).decide(current))
    }
    let after: AuthorsChange
    try {
      after = yield* carried(quiet, draft.steps, authorsChange(quiet, draft, current), current)
    } catch (cause) {
      throw notCarried(definition, from, cause)
    }
    const update = { version, id, change: after.change, names: namesOf(definition, draft, after, current) }
    const edit = yield* awaited(present(quiet, update, { once: onceFor(definition, after) }))
    return yield* awaited(edit.decide(withoutRemoved(definition, draft, after, current)))
  }
  return { id: encodeId(id, key), kind: write, decide: current => carriedOut(deciding(current)) }
}

function notCarried({ name }: Definition, from: number, cause: unknown): HarmonyError {
  const { issues } = isHarmonyError(cause) ? cause : { issues: undefined }
  const message = `this edit was made for version ${from} of "${name}", and cannot be migrated: ${messageOf(cause)}. Make it again; the draft's args have its values`
  return new HarmonyError('VALIDATION', message, { issues, cause })
}

/** The `names` of the carried draft. */
function namesOf(definition: Definition, { argument }: OldDraft, after: AuthorsChange, current: Fields): Fields {
  const previewed: number[] = []
  mapChange(after.previewed, operands => isArray(operands) && operands.map(one => previewed.push(digestOf(one))))
  const notes = argument['names']
  const tagged = merged(current, after.change)
  // If a step hides the stored tag, the names are those of all variants, so this schema chooses.
  const isOfOtherVariant = (place: Place, name: unknown): boolean =>
    fieldOf(notes, 'variants') !== undefined &&
    fieldsOf(definition).strips(place, `${name}`, tagged, 'every') &&
    !fieldsOf(definition).strips(place, `${name}`, {}, 'every')
  const lists = [...after.names].map(([text, names]) => {
    const place = JSON.parse(text) as Place
    return [text, names.filter(name => !isOfOtherVariant(place, name))]
  })
  // Without `variants`, the run would not look up its own names in a union whose tag is not given.
  return { ...Object.fromEntries(lists), variants: [], previewed, isBlind: fieldOf(notes, 'isBlind') }
}

/**
 * An update leaves a field with a default alone. If only a later version has given it that default,
 * the author has removed the value.
 */
function withoutRemoved(definition: Definition, draft: OldDraft, after: AuthorsChange, current: Fields): Fields {
  const isNoted = draft.write === 'put' || draft.argument['parsing'] !== undefined
  const tagged = merged(current, after.change)
  let document = current
  mapChange(after.change, (value, place) => {
    const isRemoved = value === undefined && (isNoted || (place.length === 1 && !after.unparsed.has(place[0]!)))
    if (isRemoved && defaultsAt(definition, tagged, place).includes(true)) document = withoutFieldAt(document, place)
  })
  return document
}

/** K8. The author's schema has transformed the values, so they pass this one as stored ones do. */
const onceFor = (definition: Definition, { change, unparsed, unproven }: AuthorsChange): NonNullable<Run['once']> =>
  function* (input, made) {
    const changed = Object.keys(withoutOperators(change)).filter(name => !agree(input[name], fieldOf(made, name)))
    const inputs = changed.filter(name => unparsed.has(name) || unproven.has(name))
    if (inputs.length === changed.length) return made
    const stored = inputs.map(name => [name]).reduce(withoutFieldAt, input)
    return { ...made, ...picked(yield* upgraded(definition, stored, input), changed) }
  }
