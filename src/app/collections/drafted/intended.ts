/**
 * Encodes a direct call, such as `update` or `deleteMany`, so that a host can run it for the page.
 * On busy data, that avoids the conflicts of rows that the page computes itself
 * (`write/intent.ts`). The call takes the form of a `db.draft` write, which hosts can run already.
 */

import { unwrap } from '../../../base/errors.ts'
import { encodeDraft } from '../../../kv/database/draft-format/encode.ts'
import type { StoredArgument } from '../../../kv/database/draft-format/types.ts'
import { decodeKey } from '../../../kv/encoding/key.ts'
import { editsText } from '../../../kv/encoding/operator.ts'
import type { Fields } from '../format/layout.ts'
import { isSame } from '../format/values.ts'
import type { Definition } from '../schema/definitions.ts'
import type { QueryWrite } from '../write/by-query/query-write.ts'
import type { Edit } from '../write/edits.ts'
import { type IntendedEdit, type Intent, termsOf } from '../write/intent.ts'
import { putDraft, updateDraft } from './new-draft.ts'
import { RecentDocuments } from './recent-documents.ts'

/** Undefined if only the page can run the edit, or if it is invalid, which its run will report. */
export function intendedEdit(
  definition: Definition,
  { id: encoded, kind, change, upserted, likely, hasFallback }: Edit,
): IntendedEdit | undefined {
  const { recent = new RecentDocuments() } = definition
  try {
    const [id] = unwrap(decodeKey(encoded))
    if (kind === 'delete') return deletionOf(id)
    if (hasFallback) return undefined
    if (kind === 'put') return [kind, encodeDraft(putDraft(definition, likely!, recent))]
    if (upserted !== undefined) return ['upsert', updateArgument(definition, id, upserted, recent, 'upsert')]
    return change && [editsText(change) ? 'editText' : 'update', updateArgument(definition, id, change, recent)]
  } catch {
    return undefined
  }
}

/** Undefined as for `intendedEdit`. */
export function queryIntentOf(definition: Definition, { kind, query, change }: QueryWrite): Intent | undefined {
  if (query.filter !== undefined || typeof change === 'function') return undefined
  const intent = { collection: definition.name, terms: termsOf(definition, query), query }
  if (kind === 'deleteMany') return { ...intent, steps: [deletionOf(0)] }
  try {
    if (editsText(change as Fields)) return undefined
    const argumentOf = () => updateArgument(definition, 0, change as Fields, new RecentDocuments())
    const argument = argumentOf()
    // Two runs differ if the schema generates a value, such as the id of a new element. Each
    // document then needs its own, so one argument cannot serve all.
    return isSame(argument, argumentOf()) ? { ...intent, steps: [['update', argument]] } : undefined
  } catch {
    return undefined
  }
}

const deletionOf = (id: unknown): IntendedEdit => ['delete', encodeDraft({ kind: 'delete', id, isUnseen: true })]

function updateArgument(
  definition: Definition,
  id: unknown,
  change: Fields,
  recent: RecentDocuments,
  kind: 'update' | 'upsert' = 'update',
): StoredArgument {
  const draft = updateDraft(definition, kind, [id, change], recent, () => undefined)
  // The host declines an edit that needs a default, and the page then generates one for each
  // document.
  const notes = { ...draft.notes, objectDefaults: [], schemaEffects: undefined }
  return encodeDraft({ ...draft, notes, input: undefined })
}
