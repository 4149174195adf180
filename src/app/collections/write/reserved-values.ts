/**
 * Enforces unique indexes during a migration. The index entries of a document that is not rewritten
 * yet have its old values, so the index cannot tell whether a new value is free.
 *
 * K13 A value that a document will have after its migration is taken already.
 *
 * Older code cannot write any more, so outdated documents only get fewer, and one scan finds all
 * values that they reserve.
 */

import { equalBytes } from '../../../base/bytes.ts'
import { isHarmonyError } from '../../../base/errors.ts'
import { KeyMap } from '../../../base/key-map.ts'
import { EntryReader } from '../../../kv/ports/entries.ts'
import { pagesOf } from '../../../kv/ports/pages.ts'
import type { Data } from '../../../kv/ports/ports.ts'
import { collectionIn, type StoredCollection, type StoredIndex } from '../format/catalog.ts'
import type { KnownCatalog } from '../format/known-catalog.ts'
import { entryKeys, type Fields, keyIn, prefixBytes, rowsOf } from '../format/layout.ts'
import { isOutdated } from '../format/stored-document.ts'
import { documentOf } from '../migrations/migrated-document.ts'
import type { Definition } from '../schema/definitions.ts'
import { notUnique, type Planned, type Seen, takenIn } from './change.ts'
import type { UnbuiltUnique, UniqueWriter } from './unbuilt-unique.ts'

const documentsAtOnce = 1000
/** Two owners of an entry make the index fail, so a few are enough. */
const ownersKept = 8

/** By entry: the ids of the outdated documents that will need it. */
type Owners = KeyMap<readonly Uint8Array[]>

export const uniqueIndexesOf = ({ indexes }: StoredCollection): readonly StoredIndex[] =>
  indexes.filter(({ unique, state }) => unique && state !== 'failed')

export class ReservedValues {
  private readonly core: Data
  private readonly unbuilt: UnbuiltUnique
  /** By collection. `of` names the data and the indexes for which they were read. */
  private readonly read = new Map<string, { readonly of: string; readonly reserved: Promise<Owners> }>()

  constructor(core: Data, unbuilt: UnbuiltUnique) {
    this.core = core
    this.unbuilt = unbuilt
  }

  /**
   * Checks what the indexes cannot tell yet (K13, K18). Undefined: there is nothing to check.
   * @throws UNIQUE, TIMEOUT
   */
  check(
    definition: Definition,
    seen: Omit<Seen, 'entries'>,
    planned: Planned,
    document: Fields,
    writer: UniqueWriter,
  ): Promise<void> | undefined {
    if (this.unbuilt.needsStart(definition, seen, planned, document))
      return this.unbuilt.start(definition, writer).then(() => this.assertFree(definition, seen.known, planned, writer))
    return planned.contested.length === 0 ? undefined : this.assertFree(definition, seen.known, planned, writer)
  }

  private async assertFree(
    definition: Definition,
    known: KnownCatalog,
    planned: Planned,
    writer: UniqueWriter,
  ): Promise<void> {
    const { id, collection, contested } = planned
    await this.unbuilt.assertFree(definition, known, planned, writer)
    if (!collection.isMigrating || contested.length === 0) return
    const reserved = await this.reservedIn(definition, known, collection)
    for (const { index, entry } of contested) {
      const owners = reserved.get(entry) ?? []
      if (owners.length === 0 || owners.some(owner => equalBytes(owner, id))) continue
      // An owner that was rewritten or deleted since has left the matter to the index.
      const rows = new EntryReader(await writer.look(owners.map(owner => keyIn(collection.number, owner))))
      while (rows.next())
        if (rows.present && isOutdated(rows, definition)) throw notUnique(definition.name, takenIn(index))
    }
  }

  /** Frees the memory of the migrations and builds that are over. */
  notice(known: KnownCatalog | undefined): void {
    if (known === undefined) return
    this.unbuilt.notice(known)
    for (const name of this.read.keys()) if (!collectionIn(known.catalog, name)?.isMigrating) this.read.delete(name)
  }

  private reservedIn(definition: Definition, { catalog }: KnownCatalog, collection: StoredCollection): Promise<Owners> {
    const { name } = definition
    const numbers = uniqueIndexesOf(collection).map(({ number }) => number)
    const of = JSON.stringify([
      this.core.timeline?.(),
      collectionIn(catalog, name)?.version,
      collection.number,
      numbers,
    ])
    const before = this.read.get(name)
    if (before?.of === of) return before.reserved
    const reserved = this.scan(definition, collection)
    this.read.set(name, { of, reserved })
    reserved.catch(() => this.read.delete(name))
    return reserved
  }

  private async scan(definition: Definition, collection: StoredCollection): Promise<Owners> {
    const reserved: Owners = new KeyMap()
    const indexes = uniqueIndexesOf(collection)
    for await (const page of pagesOf(this.core, rowsOf(collection.number), documentsAtOnce)) {
      for (const row = new EntryReader(page); row.next();) {
        if (!isOutdated(row, definition)) continue
        const id = row.key().slice(prefixBytes)
        try {
          const document = await documentOf(row, definition)
          for (const entry of indexes.flatMap(index => entryKeys(index, document, id)))
            reserved.set(entry, [...(reserved.get(entry) ?? []).slice(-ownersKept), id])
        } catch (error) {
          // A document that cannot be migrated has no new values.
          if (!isHarmonyError(error, 'VALIDATION')) throw error
        }
      }
    }
    return reserved
  }
}
