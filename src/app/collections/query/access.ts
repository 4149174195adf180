/**
 * Decides whether a query can read the index that it wants. The catalog, the stored list of
 * indexes, may lack that index, or it may not be complete yet. The query then reads the whole
 * collection, and computes the entries in memory, so the result is the same.
 */
import { invalid, shown } from '../../../kv/options/options.ts'
import { indexIn, newIndex, type StoredCollection, type StoredIndex } from '../format/catalog.ts'
import { indexStateIn } from '../format/index-state.ts'
import type { DeclaredIndex, Definition } from '../schema/definitions.ts'

export interface Access {
  /** Undefined: the query runs over the ids. */
  readonly index: StoredIndex | undefined
  /**
   * What is read. Entries of a `shared index` may be outdated. The whole `collection` is read in
   * the place of an index. A `union` reads the sources of its parts.
   */
  readonly source: 'ids' | 'index' | 'shared index' | 'collection' | 'union'
}

/** Stands for an index that is not in the catalog yet. Its entries exist only in memory. */
const virtualNumber = 0xffff

/**
 * K7  A query uses an index only if it is complete in the state that it reads. Until then, it reads
 *     the whole collection.
 */
export function accessOf(
  definition: Definition,
  collection: StoredCollection,
  declared: DeclaredIndex | undefined,
): Access {
  if (declared === undefined) return { index: undefined, source: 'ids' }
  const stored = indexIn(collection, declared)
  const state = hasOwnValues(definition, collection) ? 'stale' : indexStateIn(collection, declared, stored)
  if (state === 'ready') return { index: stored, source: 'index' }
  if (state === 'shared') return { index: stored, source: 'shared index' }
  const empties = declared.empties ?? (stored ?? newIndex(virtualNumber, declared, 'building')).empties
  // Several documents may still share the values of a unique index, and each needs its own key.
  const index = {
    ...declared,
    number: stored?.number ?? virtualNumber,
    state: 'building',
    empties,
    unique: false,
  } as const
  return { index, source: 'collection' }
}

/**
 * Whether this code may read other values than the indexes have, although the catalog says nothing
 * of it. The code may be newer, or its steps may be corrected. A guest relies on its host for that.
 */
const hasOwnValues = ({ version, migrated, isOfGuest, lacksCode }: Definition, collection: StoredCollection): boolean =>
  collection.version < version || (collection.isMigrating && !isOfGuest && !lacksCode && !migrated?.hasPassed)

/** @throws VALIDATION */
export function declaredIndex({ name, indexes, advice = '' }: Definition, wanted: unknown): DeclaredIndex {
  const found = indexes.find(index => index.name === wanted)
  if (found !== undefined) return found
  const all = indexes.map(index => index.name).join(', ')
  throw invalid(
    `"${name}" has no index ${shown(wanted)}; ${all === '' ? 'it has none' : `its indexes are ${all}`}${advice}`,
  )
}
