/**
 * Defines, encodes and changes the *catalog*: the row that lists the collections, indexes and
 * totals of a space. It is one value, so that each write can name the version that it was planned
 * with. Clients with any version of the app's code maintain every index and total in it.
 *
 * It has format 2 if it has a total, or an index with `words` or `fold`, and otherwise format 1.
 * Before a catalog is written, the room must have the format level that `levelOf` returns. An
 * *earlier build* is a release up to 0.2, whose indexes a store may still have.
 */
import { HarmonyError } from '../../../base/errors.ts'
import { formatLevels } from '../../../base/levels.ts'
import { decodeValue } from '../../../kv/encoding/value-decode.ts'
import { encodeValue } from '../../../kv/encoding/value-encode.ts'
import { combined, type DeclaredTotal, distinctTotals, isSameTotal } from '../totals/declared.ts'
import { isTextual, type TextOptions } from '../words/loaded.ts'

/**
 * - `building`: writers maintain it, but documents from before may have no entry yet. Not used by
 *   queries.
 * - `ready`: it has exactly the entries that the documents say.
 * - `failed`: a unique index that two documents contradict, or one that was given up. Neither used
 *   nor maintained.
 */
export type BuildState = 'building' | 'ready' | 'failed'

/** Identified by its columns and flags. Names are aliases in the code of an app. */
export interface StoredIndex extends TextOptions {
  readonly number: number
  readonly on: readonly string[]
  readonly unique: boolean
  /** The values are ids of documents in this collection, which have to exist. */
  readonly to: string | undefined
  readonly state: BuildState
  /**
   * Only in a compound index in which an empty array counts as missing (`maintenance/repair.ts`).
   * `repairing`: documents from before may lack those entries.
   */
  readonly empties?: 'repairing' | 'kept' | undefined
  /**
   * When an earlier build's copy of this index was first seen, in milliseconds since 1970. It stays
   * until the index is repaired.
   */
  readonly sharedSince?: number
}

/** What identifies an index. */
export type IndexKey = Pick<StoredIndex, 'on' | 'unique' | 'to' | 'words' | 'fold'>

export interface StoredTotal extends DeclaredTotal {
  readonly number: number
  /** As for an index. `failed`: it was given up. */
  readonly state: BuildState
}

export interface StoredCollection {
  readonly name: string
  readonly number: number
  /** The field with the id. */
  readonly key: string
  /** The greatest schema version that any client has. */
  readonly version: number
  /** There may be documents of older versions. */
  readonly isMigrating: boolean
  /**
   * If equal to `version`, a migration has passed all documents, and indexes are usable even if it
   * has left some unmigrated.
   */
  readonly rewrittenTo?: number
  readonly indexes: readonly StoredIndex[]
  /** Absent if there are none. */
  readonly totals?: readonly StoredTotal[]
  /**
   * Never stored. A host tells a guest who may read only some documents how the keys of their index
   * entries begin. This guides the planner, and grants nothing.
   */
  readonly open?: readonly Uint8Array[]
  /**
   * Never stored. Pairs of numbers: an index that the rules open, and one that the guest may read
   * with the same values. Defined, also without pairs, if the host answers for `fitKeyOf`.
   */
  readonly alike?: readonly (readonly [number, number])[]
}

/** A collection as an app, or a backup, declares it. */
type Declared = Pick<StoredCollection, 'name' | 'key' | 'version'> & {
  readonly indexes: readonly IndexKey[]
  readonly declaredTotals?: readonly DeclaredTotal[] | undefined
}

export interface Catalog {
  /** The format in which the catalog was decoded. `encodeCatalog` chooses its own. */
  readonly format: 1 | 2
  /** The number for the next collection, index or total. A number is never used again. */
  readonly next: number
  readonly collections: readonly StoredCollection[]
}

/** Numbers below are reserved. */
const firstNumber = 16
const firstProvisional = 0xf000
const numberMax = 0xffff

export const emptyCatalog: Catalog = { format: 1, next: firstNumber, collections: [] }

/**
 * K11: an index with `empties` has 0 or 1 for `unique`. That is part of the stored format.
 */
export const encodeCatalog = (catalog: Catalog): Uint8Array =>
  encodeValue({
    ...withEachIndex(catalog, index => [index.empties ? { ...index, unique: Number(index.unique) } : index]),
    format: formatOf(catalog),
  })

const formatOf = ({ collections }: Catalog): Catalog['format'] =>
  collections.some(({ indexes, totals = [] }) => totals.length > 0 || indexes.some(isTextual)) ? 2 : 1

export const levelOf = (catalog: Catalog): number =>
  formatOf(catalog) === 2 ? formatLevels.catalogFormat2 : formatLevels.catalog

const withEachIndex = <I>(catalog: Catalog, change: (index: StoredIndex) => readonly I[]) => ({
  ...catalog,
  collections: catalog.collections.map(one => ({ ...one, indexes: one.indexes.flatMap(change) })),
})

/** Undoes what `encodeCatalog` does. */
export function uniqueIn({ unique }: Pick<StoredIndex, 'unique'>): boolean {
  const stored: unknown = unique
  return stored === 0 || stored === 1 ? stored === 1 : unique
}

/** @throws CORRUPT, VERSION_MISMATCH */
export function decodeCatalog(bytes: Uint8Array, from: number, to: number): Catalog {
  const decoded = decodeValue(bytes, from, to)
  if (!decoded.ok)
    throw new HarmonyError(decoded.error.code, `the catalog of the collections: ${decoded.error.message}`)
  const format = (decoded.value as Partial<Catalog> | null | undefined)?.format
  if (format === 1 || format === 2) {
    for (const collection of listIn(decoded.value, 'collections')) {
      const indexes = listIn(collection, 'indexes') as { unique: boolean }[]
      // A host of 0.10 sends its guests the indexes of format 2 in this field.
      for (const index of listIn(collection, 'later')) indexes.push(index as StoredIndex)
      for (const index of indexes) if (typeof index?.unique === 'number') index.unique = uniqueIn(index)
    }
    return decoded.value as Catalog
  }
  throw new HarmonyError(
    'VERSION_MISMATCH',
    'a newer version of HarmonyDB has written these collections; update the package, or reload the page',
  )
}

/** The catalog of a damaged backup may have any shape. */
function listIn(value: unknown, name: string): readonly unknown[] {
  const list = (value as Readonly<Record<string, unknown>> | undefined)?.[name]
  return Array.isArray(list) ? list : []
}

export const collectionIn = (catalog: Catalog, name: string): StoredCollection | undefined =>
  catalog.collections.find(one => one.name === name)

/** The stored index that has these columns and flags, and not its copy for earlier builds. */
export const indexIn = ({ indexes }: StoredCollection, wanted: IndexKey): StoredIndex | undefined =>
  indexes.find(index => index.empties !== undefined && isSameIndex(index, wanted)) ??
  indexes.find(index => isSameIndex(index, wanted))

/** The copies of an index that earlier builds have made, because they do not recognize it. */
export const copiesOf = ({ indexes }: StoredCollection, index: StoredIndex): readonly StoredIndex[] =>
  indexes.filter(other => other.number !== index.number && other.empties === undefined && isSameIndex(other, index))

/** Whether earlier builds may have left the entries of documents with empty arrays outdated. */
export const isShared = (collection: StoredCollection, index: StoredIndex): boolean =>
  index.empties !== undefined && (index.sharedSince !== undefined || copiesOf(collection, index).length > 0)

/** Removes duplicate indexes. */
export const distinctIn = <I extends IndexKey>(indexes: readonly I[]): readonly I[] =>
  indexes.filter((one, i) => indexes.findIndex(other => isSameIndex(one, other)) === i)

/** Only what identifies an index, and no field that format 1 lacks unless it is set. */
export const indexKeyOf = ({ on, unique, to, words, fold }: IndexKey): IndexKey => ({
  on,
  unique,
  to,
  ...(words ? { words } : {}),
  ...(fold ? { fold } : {}),
})

export const newIndex = (number: number, index: IndexKey, state: BuildState): StoredIndex => ({
  number,
  ...indexKeyOf(index),
  state,
  ...(index.on.length > 1 && !index.words ? { empties: 'kept' } : {}),
})

/** @param by Undefined removes the index. */
export const withReplaced = (catalog: Catalog, { number }: StoredIndex, by: StoredIndex | undefined): Catalog =>
  withEachIndex(catalog, index => (index.number !== number ? [index] : by === undefined ? [] : [by]))

export const withState = (catalog: Catalog, index: StoredIndex, state: BuildState): Catalog =>
  withEachIndex(catalog, one => [one.number === index.number ? { ...one, state } : one])

/**
 * Adds a collection that has no documents yet, so that its indexes are complete.
 * @throws TOO_LARGE
 */
export function withCollection(catalog: Catalog, { name, key, version, indexes, declaredTotals }: Declared): Catalog {
  const { next, collections } = catalog
  const distinct = distinctIn(indexes)
  const made: StoredCollection = {
    name,
    number: next,
    key,
    version,
    isMigrating: false,
    indexes: distinct.map((index, i) => newIndex(next + 1 + i, index, 'ready')),
  }
  const added: Catalog = { ...catalog, next: numbered(next + 1 + distinct.length), collections: [...collections, made] }
  return distinctTotals(declaredTotals).reduce(
    (all, total) => withTotal(all, name, { ...total, state: 'ready' }),
    added,
  )
}

/**
 * For a member's write into a collection that its copy lacks. Only the host creates collections, so
 * the numbers serve a preview. They avoid the rows that an import stores before its catalog.
 */
export const withProvisional = (catalog: Catalog, declared: Declared): Catalog =>
  withCollection({ ...catalog, next: Math.max(catalog.next, firstProvisional) }, declared)

/**
 * Replaces the total with this number. Without a number, it adds one, by default as `building`.
 * @throws TOO_LARGE
 */
export function withTotal(catalog: Catalog, name: string, given: DeclaredTotal & Partial<StoredTotal>): Catalog {
  const total: StoredTotal = { number: catalog.next, state: 'building', ...given }
  const isNew = given.number === undefined
  const changed = (totals: readonly StoredTotal[] = []): readonly StoredTotal[] =>
    isNew ? [...totals, total] : totals.map(one => (one.number === total.number ? total : one))
  return {
    ...catalog,
    next: isNew ? numbered(catalog.next + 1) : catalog.next,
    collections: catalog.collections.map(one => (one.name === name ? { ...one, totals: changed(one.totals) } : one)),
  }
}

/** The stored total with these fields, unless it was given up. */
export const totalIn = ({ totals }: StoredCollection, wanted: DeclaredTotal): StoredTotal | undefined =>
  totals?.find(total => total.state !== 'failed' && isSameTotal(total, wanted))

/** Whether the total's sums are those of the documents, as the newest schema has them. */
export const isComplete = ({ isMigrating }: StoredCollection, total: StoredTotal | undefined): boolean =>
  total?.state === 'ready' && !isMigrating

/**
 * Adds an index that has yet to be built. It gets the number `catalog.next`.
 * @throws TOO_LARGE
 */
export function withIndex({ next, collections }: Catalog, name: string, index: IndexKey): Catalog {
  const added = newIndex(next, index, 'building')
  return {
    format: 1,
    next: numbered(next + 1),
    collections: collections.map(one => (one.name === name ? { ...one, indexes: [...one.indexes, added] } : one)),
  }
}

/**
 * Gives a collection the schema version of newer code. Its documents have yet to be migrated. Older
 * code cannot use it any more, so indexes and totals that only such code declares are given up.
 * New unique indexes are added at once: a value may have been unique under another name.
 */
export function withNewerSchema(catalog: Catalog, definition: Declared): Catalog {
  const { name, version, indexes } = definition
  const before = collectionIn(catalog, name)!
  const collections = catalog.collections.map(one => (one === before ? { ...one, version, isMigrating: true } : one))
  let newer: Catalog = { ...catalog, collections }
  for (const index of unusedIn(before, definition)) newer = withState(newer, index, 'failed')
  for (const total of before.totals ?? [])
    if (combined(definition.declaredTotals, total) === undefined)
      newer = withTotal(newer, name, { ...total, state: 'failed' })
  for (const index of distinctIn(indexes))
    if (index.unique && indexIn(before, index) === undefined) newer = withIndex(newer, name, index)
  return newer
}

/** Sets or removes `rewrittenTo`. */
export function withRewritten(catalog: Catalog, name: string, isSo: boolean): Catalog {
  const changed = ({ rewrittenTo: _, ...rest }: StoredCollection) =>
    isSo ? { ...rest, rewrittenTo: rest.version } : rest
  return { ...catalog, collections: catalog.collections.map(one => (one.name === name ? changed(one) : one)) }
}

/**
 * Marks all documents as migrated, and removes the indexes and totals in `gone`, which are empty.
 */
export function withMigrated(catalog: Catalog, name: string, gone: readonly (StoredIndex | StoredTotal)[]): Catalog {
  const collections = catalog.collections.map(one => {
    if (one.name !== name) return one
    const { totals = [], rewrittenTo: _, ...rest } = one
    const kept = totals.filter(total => !gone.includes(total))
    const indexes = one.indexes.filter(index => !gone.includes(index))
    return { ...rest, isMigrating: false, indexes, ...(kept.length > 0 && { totals: kept }) }
  })
  return { ...catalog, collections }
}

/** The stored indexes that this code does not declare. */
export const unusedIn = ({ indexes }: StoredCollection, declared: Declared): readonly StoredIndex[] =>
  indexes.filter(index => !declared.indexes.some(one => isSameIndex(one, index)))

export const isSameIndex = (a: IndexKey, b: IndexKey): boolean =>
  a.unique === b.unique &&
  a.to === b.to &&
  a.words?.join('\0') === b.words?.join('\0') &&
  a.fold === b.fold &&
  a.on.join('\0') === b.on.join('\0')

function numbered(next: number): number {
  if (next <= numberMax) return next
  throw new HarmonyError(
    'TOO_LARGE',
    `a database has at most ${numberMax - firstNumber} collections, indexes and totals, ever`,
  )
}
