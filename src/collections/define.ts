/** `collection`: declares the documents and indexes of a collection. */
import type { DefineCollection } from '../api/collection-types.ts'

/**
 * Declares a collection for `open({ collections })`. Returns its argument: only the compiler learns
 * something here, the types of documents, ids and queries. `open` checks the values.
 */
export const collection = (definition => definition) as DefineCollection
