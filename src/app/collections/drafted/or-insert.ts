/**
 * Builds and runs the insert branch of `db.draft.NAME.upsert`. The call cannot know whether the
 * document will exist at the commit. So its draft holds both an update and the document to insert
 * (`orInsert`), and the run chooses by what is stored (D37).
 */

import { equalBytes } from '../../../base/bytes.ts'
import type { ObjectDefaults } from '../../../kv/database/draft-format/types.ts'
import { invalid } from '../../../kv/options/options.ts'
import { encodeId, type Fields } from '../format/layout.ts'
import { fieldOf, isSame, valueAt } from '../format/values.ts'
import type { Definition } from '../schema/definitions.ts'
import { withStartsAtOnce } from '../schema/operator-starts.ts'
import { merged, withoutOperators } from '../schema/operators.ts'
import { awaited, type Coroutine, carriedOut, type Soon } from '../schema/validation.ts'
import type { Place } from '../schema/watched-fields.ts'
import type { Edit } from '../write/edits.ts'
import { newDocument } from '../write/upsert.ts'
import { isDeclaredIn } from './names.ts'
import { withObjectDefaults } from './object-defaults.ts'

/**
 * Returns `orInsert`. Both branches get the ids and times that the call has generated.
 * @param change With the output of the schema.
 * @throws VALIDATION
 */
export function orInsertOf(
  definition: Definition,
  id: unknown,
  change: Fields,
  defaults: readonly ObjectDefaults[],
): Fields {
  const documentOf = (fields: Fields): Fields => {
    const made = carriedOut(newDocument(definition, id, fields))
    if (!(made instanceof Promise)) return made
    made.catch(() => {})
    throw invalid(
      `db.draft.${definition.name}.upsert returns at once, but this schema is asynchronous; write a mutator`,
    )
  }
  const completed = (plain: Fields): Fields => {
    const start = withStartsAtOnce(definition, plain, change)
    const isWanted = (place: Place, name: string): boolean =>
      valueAt(start, [...place, name]) === undefined && isDeclaredIn(definition, merged(start, change), place, name)
    return withObjectDefaults(defaults, plain, change, isWanted)
  }
  const document = documentOf(defaults.length === 0 ? change : completed(documentOf(withoutOperators(change))))
  // The draft's encoder stores a value once if the document and the change share it by identity.
  return Object.fromEntries(
    Object.entries(document).map(([name, value]) => [
      name,
      isSame(value, fieldOf(change, name)) ? fieldOf(change, name) : value,
    ]),
  )
}

/**
 * Makes only the edit that the stored document needs, so the other one cannot fail the draft.
 * @throws INVALID_KEY
 */
export function eitherOf(
  definition: Definition,
  id: unknown,
  insert: () => Soon<Edit>,
  update: () => Soon<Edit>,
): Edit {
  const encoded = encodeId(id, definition.key)
  let inserting: Soon<Edit> | undefined
  let updating: Soon<Edit> | undefined
  function* deciding(current: Fields | undefined): Coroutine<Fields | undefined> {
    if (current === undefined) inserting ??= insert()
    else updating ??= update()
    const edit = yield* awaited((current === undefined ? inserting : updating)!)
    if (!equalBytes(edit.id, encoded)) throw invalid(`this is no draft of db.draft.${definition.name}.upsert`)
    return yield* awaited(edit.decide(current))
  }
  return { id: encoded, kind: 'update', decide: current => carriedOut(deciding(current)) }
}
