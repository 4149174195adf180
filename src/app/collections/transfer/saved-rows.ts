/**
 * Checks the catalog and the documents in a backup, before an import depends on them. It refuses a
 * damaged file, and one that this app could not read, such as one with a newer schema version.
 */
import { equalBytes } from '../../../base/bytes.ts'
import { HarmonyError } from '../../../base/errors.ts'
import type { DeclaredCollection } from '../../../kv/database/layers/collection-layer.ts'
import { collectionsTag } from '../../../kv/encoding/range.ts'
import { isArray } from '../../../kv/options/options.ts'
import type { CoreOp } from '../../../kv/ports/ports.ts'
import {
  decodeCatalog,
  emptyCatalog,
  levelOf,
  type StoredCollection,
  type StoredIndex,
  type StoredTotal,
} from '../format/catalog.ts'
import { catalogKey } from '../format/layout.ts'
import { schemaVersionOf, storedFields } from '../format/stored-document.ts'
import { isInteger } from '../totals/declared.ts'

/**
 * Checks the rows of one space in the file's order, in which the catalog precedes its documents.
 */
export class SavedRows {
  private readonly declared: readonly DeclaredCollection[]
  private byNumber = new Map<number, StoredCollection>()

  /** @param declared The collections of the app that will use the data. */
  constructor(declared: readonly DeclaredCollection[]) {
    this.declared = declared
  }

  /** @throws CORRUPT, VERSION_MISMATCH, VALIDATION */
  check(op: CoreOp): void {
    const { key } = op
    if (op.type !== 'put' || key[0] !== collectionsTag) return
    if (equalBytes(key, catalogKey)) {
      this.byNumber = new Map(usableCollections(op.value, this.declared).map(one => [one.number, one]))
      return
    }
    const collection = this.byNumber.get(((key[1] ?? 0) << 8) | (key[2] ?? 0))
    if (collection === undefined) return
    const stored = { bytes: op.value, valueFrom: 0, valueTo: op.value.length }
    storedFields(stored, collection.name)
    const version = schemaVersionOf(stored)
    if (version <= collection.version) return
    assertUsable({ ...collection, version }, this.declared)
    throw damaged(`a document of "${collection.name}" has version ${version}, and its definition ${collection.version}`)
  }
}

/**
 * Decodes the catalog of a file.
 * @throws CORRUPT; VERSION_MISMATCH or VALIDATION if the app could not read one of its collections.
 */
function usableCollections(catalog: Uint8Array, declared: readonly DeclaredCollection[]): readonly StoredCollection[] {
  const { collections, next } = decodeCatalog(catalog, 0, catalog.length)
  if (!Number.isInteger(next) || !isArray(collections) || !collections.every(isCollection))
    throw damaged('the definition of a collection is not valid')
  for (const collection of collections) assertUsable(collection, declared)
  return collections
}

/** The format level that a room needs for the catalog of a file. @throws As `usableCollections`. */
export function levelOfSaved(catalog: Uint8Array): number {
  return levelOf({ ...emptyCatalog, collections: usableCollections(catalog, []) })
}

function assertUsable({ name, version, key }: StoredCollection, declared: readonly DeclaredCollection[]): void {
  const own = declared.find(one => one.name === name)
  if (own === undefined) return
  if (version > own.version) {
    const message = `"${name}" has documents of version ${version} in the file, and this app knows version ${own.version}; update the app, then import the file`
    throw new HarmonyError('VERSION_MISMATCH', message)
  }
  if (key === own.key) return
  const message = `the documents of "${name}" in the file have their ids in the field "${key}", not in "${own.key}"; it may be a backup of another app`
  throw new HarmonyError('VALIDATION', message)
}

function isCollection(given: Partial<StoredCollection> | undefined): boolean {
  const { name, number, key, version = 0, indexes, totals = [] } = given ?? {}
  const isNamed = typeof name === 'string' && typeof key === 'string' && Number.isInteger(number)
  if (!isArray(totals) || !totals.every(isTotal)) return false
  return isNamed && Number.isInteger(version) && version >= 1 && isArray(indexes) && indexes.every(isIndex)
}

function isIndex(given: Partial<StoredIndex> | undefined): boolean {
  const { on, words = [], unique = false, to = '' } = given ?? {}
  const hasColumns = [on, words].every(list => isArray(list) && list.every(name => typeof name === 'string'))
  return hasColumns && typeof unique === 'boolean' && typeof to === 'string'
}

function isTotal(given: Partial<StoredTotal> | undefined): boolean {
  const { name, number, by, sum = '', min = 0, max = 0 } = given ?? {}
  const hasFields = isArray(by) && [name, sum, ...by].every(field => typeof field === 'string')
  return hasFields && Number.isInteger(number) && isInteger(min) && isInteger(max)
}

const damaged = (what: string): HarmonyError =>
  new HarmonyError('CORRUPT', `the file is damaged: ${what}; use another copy of it`)
