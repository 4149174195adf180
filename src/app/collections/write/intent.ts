/**
 * Defines the *intent*: a call, such as an update with `increment`, that a guest or a member asks
 * its host to run. Otherwise the page sends rows that it has computed itself. Those are valid only
 * if nothing has changed during a round trip, so on busy data they never commit.
 *
 * K32 A host that declines an intent has written nothing, and never will. The page then computes
 *     the rows itself. So the errors of the schema and of the query are always those of the page.
 *
 * The page also computes these calls itself: transactions, calls with a function or a
 * Blob, a write by query of a guest who may read only a part of the collection, an update or
 * upsert that leaves out a new field with a default, an `updateMany` with a value that the schema
 * draws, and all calls if the host has another version of the collection.
 *
 * These calls become intents:
 *
 * - An `update` with operators, at once, unless the document is known to have more than 16 KiB.
 * - Any other `update` without a function, an `upsert`, a `put` and a `delete`, after a conflict.
 * - A write by query without functions, or one batch of it, at once, unless the catalog shows that
 *   the user reads only a part of the collection.
 */

import type { DraftedWrite, StoredArgument } from '../../../kv/database/draft-format/types.ts'
import { isOperator } from '../../../kv/encoding/operator.ts'
import type { Intended } from '../../../kv/ports/ports.ts'
import { indexKeyOf } from '../format/catalog.ts'
import type { GivenQuery } from '../query/given.ts'
import type { Definition } from '../schema/definitions.ts'
import type { Edit } from './edits.ts'

/**
 * A call in the form of its draft. An upsert has a name of its own, so that a host of 0.11 declines
 * it. That host would not notice if its own schema fills in a default.
 */
export type IntendedEdit = readonly [write: DraftedWrite | 'editText' | 'upsert', argument: StoredArgument]

/**
 * Without a query, `steps` has edits of one document, and the result lists the document after
 * each, encoded. The host may leave out the last ones. With a query, its only edit applies to each
 * match, and the result is `Matches`.
 */
export interface Intent {
  readonly collection: string
  /** From `termsOf`. */
  readonly terms: string
  readonly steps: readonly IntendedEdit[]
  readonly query?: GivenQuery
  /** The encoded ids of an earlier selection. Without them, the host selects the documents. */
  readonly ids?: readonly Uint8Array[] | undefined
}

export interface IntentTarget {
  /** Undefined if the edit is not for a host. */
  intendedEdit(definition: Definition, edit: Edit): IntendedEdit | undefined
  /** Undefined: the host has declined. */
  intend(intent: Intent): Promise<Intended | undefined>
}

export type Matches = readonly [count: number, bytes: number]

/** What has to be equal in the definitions of the page and of the host. */
export function termsOf({ version, key, indexes }: Definition, query: GivenQuery = {}): string {
  const named = indexes.filter(one => one.name === query.index || (one.words && query.match !== undefined))
  return JSON.stringify([version, key, named.map(indexKeyOf)])
}

export const hasOperators = ({ change = {} }: Edit): boolean => Object.values(change).some(isOperator)
