/**
 * Creates the collections that a host's rules declare, and tells which collection, index or total a
 * row belongs to, by the *catalog*: the row that lists them with their numbers. Guests send and
 * receive the rows of collections (`collections/format/layout.ts`) as every client does, so that
 * queries and live results are those of every database. But a host writes only documents: it
 * validates them, and computes their index entries itself.
 */

import type { CollectionDefinitions } from '../../../api/types.ts'
import { preloadMigrations } from '../../../app/collections/drafted/loaded.ts'
import {
  type Catalog,
  collectionIn,
  decodeCatalog,
  emptyCatalog,
  encodeCatalog,
  indexKeyOf,
  isComplete,
  levelOf,
  type StoredCollection,
  type StoredIndex,
  type StoredTotal,
  totalIn,
  withCollection,
  withNewerSchema,
} from '../../../app/collections/format/catalog.ts'
import { indexStateIn } from '../../../app/collections/format/index-state.ts'
import { CatalogMemory, type KnownCatalog } from '../../../app/collections/format/known-catalog.ts'
import { catalogKey, prefixOf } from '../../../app/collections/format/layout.ts'
import { definitionsOf } from '../../../app/collections/layer.ts'
import { Misfits } from '../../../app/collections/query/misfits.ts'
import type { DeclaredIndex, Definition } from '../../../app/collections/schema/definitions.ts'
import { anyText, loadTextRules } from '../../../app/collections/words/loaded.ts'
import { changeCatalog, createCollections } from '../../../app/collections/write/create.ts'
import { isHarmonyError } from '../../../base/errors.ts'
import { storeReads } from '../../../kv/options/options.ts'
import { EntryReader, type PackedEntries } from '../../../kv/ports/entries.ts'
import type { Data } from '../../../kv/ports/ports.ts'
import { isRow } from '../protocol/rows.ts'
import { EarlyDocuments } from './early-documents.ts'
import { isLossy, MigratedRows } from './migrated-rows.ts'

/** What a row of collections belongs to. */
export interface RowOwner {
  readonly definition: Definition
  readonly collection: StoredCollection
  /** Undefined: the row is a document. */
  readonly index: StoredIndex | undefined
}

/** What a row of a total belongs to. */
export interface TotalOwner {
  readonly collection: string
  readonly total: StoredTotal
}

const local = { ...storeReads, consistency: 'local' } as const

export class HostDocuments {
  readonly definitions: readonly Definition[]
  readonly misfits: Misfits
  readonly migrated = new MigratedRows()
  readonly early = new EarlyDocuments()
  private readonly core: Data
  private readonly memory: CatalogMemory
  private owners: ReadonlyMap<number, RowOwner> = new Map()
  private totals: ReadonlyMap<number, TotalOwner> = new Map()
  /** Replaced by a new object whenever `ownerOf` maps a number to a different owner. */
  numbering: object = {}
  /** The numbers of the collections, indexes and totals for which `mayHaveOldValues` is true. */
  private unsettled: ReadonlySet<number> = new Set()
  /** Before this version, further rows may have old values, because a migration has ended here. */
  settledAt = 0

  /** @throws VALIDATION */
  constructor(core: Data, collections: CollectionDefinitions, print?: Definition['print']) {
    this.core = core
    this.misfits = new Misfits(core)
    this.memory = new CatalogMemory(undefined, () => core.timeline?.() ?? '')
    this.definitions = definitionsOf(collections, true, print).map(one => ({ ...one, now: () => core.clock.wall() }))
  }

  /**
   * Call it before guests are admitted, and when the catalog has changed.
   * @throws As `createCollections`.
   */
  async load(): Promise<void> {
    // Not within the time limit of a draft, or after a deployment has replaced the script.
    const loading = preloadMigrations(this.definitions, true)
    if (loading !== undefined) await loading
    const tables = loadTextRules(anyText)
    if (tables !== undefined) await tables
    const { timeline } = this.memory
    const readIn = timeline()
    const known = await createCollections(this.core, this.definitions).catch(error => {
      // An import has deleted the collections, and may bring others with the same numbers.
      if (isHarmonyError(error, 'CONFLICT')) {
        this.memory.newest = undefined
        this.numbering = {}
      }
      throw error
    })
    // The peer has joined a room meanwhile, and given up the data that this catalog describes.
    if (timeline() !== readIn) return this.load()
    const before = this.known
    if (known.at === before?.at) return
    const owners = new Map<number, RowOwner>()
    const totals = new Map<number, TotalOwner>()
    for (const definition of this.definitions) {
      const collection = collectionIn(known.catalog, definition.name)!
      owners.set(collection.number, { definition, collection, index: undefined })
      for (const index of collection.indexes) owners.set(index.number, { definition, collection, index })
      for (const total of collection.totals ?? []) totals.set(total.number, { collection: definition.name, total })
    }
    this.owners = owners
    this.totals = totals
    const unsettled = new Set([...owners.values()].flatMap(unsettledOf))
    const hasSettled = [...this.unsettled].some(number => !unsettled.has(number))
    // Versions begin anew when the peer joins another room.
    this.settledAt = hasSettled ? known.at : Math.min(this.settledAt, known.at)
    this.unsettled = unsettled
    this.memory.newest = known
    if (before === undefined || !haveSameNumbers(before.catalog, known.catalog)) this.numbering = {}
    if (!this.isBuilt) return
    this.migrated.clear()
    this.early.clear()
  }

  /**
   * The builder migrates one collection after the other. This begins the migration of those that
   * wait for their turn, as their first write would, so that U24 holds for them.
   * @throws As `load`.
   */
  async beginMigrations(): Promise<void> {
    const catalog = this.known?.catalog
    if (catalog === undefined || withVersions(catalog, this.definitions) === catalog) return
    await changeCatalog(this.core, newest => withVersions(newest, this.definitions))
    await this.load()
  }

  private get known(): KnownCatalog | undefined {
    return this.memory.newest
  }

  /**
   * False while an import replaces all data, or a room that the peer has joined: the rows that
   * come may belong to any collection.
   */
  get isKnown(): boolean {
    return this.known !== undefined
  }

  /**
   * Rows count only with the catalog of their own state: an import may have given their numbers to
   * other collections, which this host hears a moment later.
   * @param read Reads from the state. Default: the newest one here.
   * @returns The version from which on, up to that state, `ownerOf` is right. Infinity: it is not.
   */
  async rightFrom(
    read: (keys: readonly Uint8Array[]) => PackedEntries | Promise<PackedEntries> = keys =>
      this.core.getMany(keys, local),
  ): Promise<number> {
    const entry = new EntryReader(await read([catalogKey]))
    const { known } = this
    if (!entry.next() || !entry.present || known === undefined) return Number.POSITIVE_INFINITY
    const at = entry.timestamp()
    const isRight =
      at === known.at || haveSameNumbers(known.catalog, decodeCatalog(entry.bytes, entry.valueFrom, entry.valueTo))
    return isRight ? at : Number.POSITIVE_INFINITY
  }

  /** Whether every index and total that the rules declare is built, as far as it can be. */
  get isBuilt(): boolean {
    const { known, definitions } = this
    return definitions.every(definition => {
      const collection = known && collectionIn(known.catalog, definition.name)
      if (collection === undefined || collection.version < definition.version) return false
      // Newer code has changed this collection, and builds its indexes itself.
      if (collection.version > definition.version) return true
      if (definition.declaredTotals?.some(total => !isComplete(collection, totalIn(collection, total)))) return false
      return !definition.indexes.some(index => collection.isMigrating || isIncomplete(collection, index))
    })
  }

  /** The feature level that the room needs for all that the rules declare. */
  get level(): number {
    return levelOf(this.definitions.reduce(withCollection, emptyCatalog))
  }

  /** What the rows of this collection begin with. Undefined if the rules do not have it. */
  prefixOf(name: string): Uint8Array | undefined {
    const place = [...this.owners.values()].find(({ definition }) => definition.name === name)
    return place && prefixOf(place.collection.number)
  }

  /** Undefined for rows that no guest may see. */
  ownerOf(key: Uint8Array): RowOwner | undefined {
    return key.length < 3 || !this.isKnown ? undefined : this.owners.get((key[1]! << 8) | key[2]!)
  }

  /**
   * Whether this row belongs to a collection whose migration loses values, and has not ended. The
   * keys of its entries and its sums may then tell those values (U24).
   */
  mayHaveOldValues(key: Uint8Array): boolean {
    return this.unsettled.size > 0 && isRow(key) && this.unsettled.has((key[1]! << 8) | key[2]!)
  }

  /** Whether the commits after this version may have old values of the owner. Default: new ones. */
  mayHaveHadOldValues({ definition, collection }: RowOwner, since = Number.POSITIVE_INFINITY): boolean {
    if (since < (this.known?.at ?? 0)) return isLossy(definition)
    return [collection, ...collection.indexes].some(({ number }) => this.unsettled.has(number))
  }

  /** For the entry of an index, or the row of a total: the owner of its collection's documents. */
  sourceOf(key: Uint8Array): RowOwner | undefined {
    const owner = isRow(key) ? this.ownerOf(key) : undefined
    if (owner !== undefined) return owner.index && this.owners.get(owner.collection.number)
    const name = this.totalOf(key)?.collection
    return name === undefined ? undefined : [...this.owners.values()].find(({ collection }) => collection.name === name)
  }

  /** Undefined for all but the rows of totals. */
  totalOf(key: Uint8Array): TotalOwner | undefined {
    return key.length < 3 || !isRow(key) || !this.isKnown ? undefined : this.totals.get((key[1]! << 8) | key[2]!)
  }
}

/** No writer maintains a failed index, so it keeps old values also after the migration. */
function unsettledOf({ definition, collection, index }: RowOwner): readonly number[] {
  if (!(collection.isMigrating || index?.state === 'failed') || !isLossy(definition)) return []
  return index === undefined ? [collection, ...(collection.totals ?? [])].map(({ number }) => number) : [index.number]
}

/** Returns the same object if no collection has an older version than its definition. */
const withVersions = (catalog: Catalog, definitions: readonly Definition[]): Catalog =>
  definitions
    .filter(({ name, key, version }) => {
      const collection = collectionIn(catalog, name)
      return collection?.key === key && collection.version < version
    })
    .reduce(withNewerSchema, catalog)

/** Whether every number that both catalogs use has the same meaning in both. */
function haveSameNumbers(a: Catalog, b: Catalog): boolean {
  const inA = new Map(numbersOf(a))
  return numbersOf(b).every(([number, meaning]) => (inA.get(number) ?? meaning) === meaning)
}

const numbersOf = ({ collections }: Catalog): readonly (readonly [number, string])[] =>
  collections.flatMap(({ name, number, indexes, totals = [] }) => [
    ...totals.map(({ number, by, sum }) => [number, JSON.stringify([name, by, sum])] as const),
    [number, JSON.stringify([name])] as const,
    ...indexes.map(index => [index.number, JSON.stringify([name, indexKeyOf(index)])] as const),
  ])

/** Whether the index will get further entries, for documents that are stored already. */
export const isIncomplete = (collection: StoredCollection, index: DeclaredIndex): boolean =>
  ['absent', 'building', 'stale'].includes(indexStateIn(collection, index))

/**
 * The catalog as guests see it: the collections of the rules. They get no indexes for references,
 * because the host looks after those.
 */
export function catalogFor(
  catalog: Catalog,
  definitions: readonly Definition[],
  openIn?: (collection: StoredCollection) => Pick<StoredCollection, 'open' | 'alike'>,
): Uint8Array {
  const collections = definitions.flatMap(({ name }) => collectionIn(catalog, name) ?? [])
  const shown = ({ indexes }: StoredCollection): readonly StoredIndex[] => indexes.filter(({ to }) => to === undefined)
  return encodeCatalog({
    ...catalog,
    collections: collections.map(one => ({ ...one, indexes: shown(one), ...openIn?.(one) })),
  })
}
