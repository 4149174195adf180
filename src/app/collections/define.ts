/** `collection`: declares the documents and indexes of a collection. */
import type { DefineCollection } from '../../api/collection-types.ts'

/**
 * Defines a collection: a table of documents with a schema and indexes. Pass the result to
 * `openDatabase`, which checks it. TypeScript infers the types of your documents and queries from
 * it. {@link CollectionOptions} lists the options.
 * @example
 * ```ts
 * import { collection, openDatabase } from 'harmonydb'
 * import { z } from 'zod'
 *
 * const notes = collection({
 *   schema: z.object({ id: z.string(), text: z.string(), created: z.date() }),
 *   key: 'id',
 *   indexes: { byDate: ['created'] },
 * })
 * const db = await openDatabase({ name: 'notes', collections: { notes } })
 * ```
 */
export const collection = (definition => definition) as DefineCollection
