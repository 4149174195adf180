/**
 * Finds the edits that a mutator makes before it waits for anything, by running it on a transaction
 * that only records calls. So a text input can show an edit at once, before the asynchronous
 * preview has it (`optimistic-edits.ts`).
 */

import type { Transaction } from '../../../api/types.ts'
import type { DecodedDraft } from '../../../kv/database/draft-format/types.ts'
import type { DeclaredCollection, Fields } from '../../../kv/database/layers/collection-layer.ts'
import type { EditedCollection } from '../../../kv/database/live/equal-results.ts'
import { beginBody } from '../../../kv/database/transaction/inner-writes.ts'
import { isIdempotent, isOperator, operatorOf } from '../../../kv/encoding/operator.ts'
import type { Data } from '../../../kv/ports/ports.ts'
import { byName } from '../format/by-name.ts'
import type { AnyMutator } from '../send/sender.ts'

export interface FirstEdit {
  readonly collection: string
  readonly id: unknown
  /** What it sets in a document that exists. Undefined for an insert. */
  readonly fields: Fields | undefined
  /** Returns the document that it makes of an absent one. Undefined for an update. */
  readonly create: ((collection: EditedCollection) => Fields | undefined) | undefined
}

const never = (): Promise<never> => new Promise(() => {})

/**
 * Keeps only the changes that may be applied twice: a live result may contain the draft while its
 * optimistic edit still applies. So increments wait for the preview.
 */
const repeatable = (fields: object): Fields =>
  Object.fromEntries(
    Object.entries({ ...fields }).flatMap(([name, value]) => {
      if (!isOperator(value) || value.kind !== 'patch') return isIdempotent(value) ? [[name, value]] : []
      return [[name, operatorOf('patch', repeatable(value.operand as object))]]
    }),
  )

/** Runs the mutator with a transaction that answers no call, so the run ends at its first wait. */
export function firstEdits(
  database: Data,
  mutator: AnyMutator,
  argument: unknown,
  declared: readonly DeclaredCollection[],
  who: unknown,
): readonly FirstEdit[] {
  const edits: FirstEdit[] = []
  const silent = (known: Fields) => byName<unknown>(() => never, known)
  const recorders = declared.map(({ name, key }) => {
    const record = (id: unknown, fields: Fields | undefined, create?: FirstEdit['create']) => {
      const changed = typeof fields === 'object' ? repeatable(fields) : undefined
      if (changed || create) edits.push({ collection: name, id, fields: changed, create })
      return never()
    }
    const update = (id: unknown, fields: Fields | undefined) => record(id, fields)
    const put = (input: Fields) => record(input?.[key], input, one => one.inserted(input))
    const insert = (input: Fields) => record(input?.[key], undefined, one => one.inserted(input))
    const upsert = (id: unknown, fields: Fields) =>
      record(id, fields, one =>
        Object.values(fields).some(isOperator) ? undefined : one.inserted({ ...fields, [key]: id }),
      )
    // The schema has run at the call (D10).
    const drafted = (draft: DecodedDraft) => {
      switch (draft.kind) {
        case 'insert':
          return record(draft.document[key], undefined, () => draft.document)
        case 'put':
          return record(draft.document[key], draft.document, () => draft.document)
        case 'update':
          return record(draft.id, draft.change)
        case 'upsert':
          return record(draft.id, draft.change, () => draft.orInsert)
        case 'delete':
        case 'malformed':
          return never()
      }
    }
    return [name, silent({ update, put, insert, upsert, drafted })]
  })
  const body = beginBody(database)
  try {
    const tx = silent({ collections: Object.fromEntries(recorders), who })
    const run = () => mutator(tx as unknown as Transaction, argument)
    // The preview reports what is wrong with the draft.
    Promise.resolve(body === undefined ? run() : body.run(run)).catch(() => {})
    return edits
  } catch {
    return []
  } finally {
    body?.end()
  }
}
