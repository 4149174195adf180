/**
 * Loads the search for several words. A query can use only an index that its app declares, so a
 * page that needs this code gets it while it opens, and no other page does.
 */
import { lazyExport } from '../../../kv/database/layers/load-part.ts'
import type { Definition } from '../schema/definitions.ts'

export const lazyMatches = lazyExport(() => import('./read-matches.ts'), 'matchesIn')

/** Undefined if there is nothing to wait for. @throws TIMEOUT if the script cannot be loaded. */
export const preloadSearch = (collections: readonly Definition[]): Promise<unknown> | undefined =>
  collections.some(({ indexes }) => indexes.some(({ words }) => words)) ? lazyMatches.preload() : undefined
