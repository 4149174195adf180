/**
 * Rewrites the stored documents of older schema versions, in a background *pass* over their
 * collection. Until then, reads migrate them, and no index is used. A document that cannot be
 * rewritten is *left* as it is, and the pass goes on. If a migrated document needs an entry of a
 * unique index that another one has, that entry is freed, or the index is given up.
 *
 * At its end, the pass sets `rewrittenTo` in the catalog, so that indexes are used and built again.
 * If it has left documents, `isMigrating` stays, and totals stay incomplete. A peer trusts
 * `rewrittenTo` only after a pass of its own, because its steps may have been corrected.
 */

import { equalBytes } from '../../../base/bytes.ts'
import { type HarmonyError, isHarmonyError } from '../../../base/errors.ts'
import type { WriteCheck } from '../../../engine/raft-group/state-machine/command.ts'
import { decodeOrigin, encodeOrigin, originOf, originRow } from '../../../kv/merge/notes.ts'
import { EntryReader } from '../../../kv/ports/entries.ts'
import { pagesOf } from '../../../kv/ports/pages.ts'
import type { CoreOp } from '../../../kv/ports/ports.ts'
import type { Cancel } from '../../../platform.ts'
import {
  collectionIn,
  encodeCatalog,
  type StoredCollection,
  type StoredIndex,
  unusedIn,
  withMigrated,
  withNewerSchema,
  withRewritten,
  withState,
} from '../format/catalog.ts'
import { isRewritten } from '../format/index-state.ts'
import type { KnownCatalog } from '../format/known-catalog.ts'
import { catalogKey, encodeId, entryKeys, type Fields, keyIn, prefixBytes, prefixOf, rowsOf } from '../format/layout.ts'
import { isOutdated, storedFields } from '../format/stored-document.ts'
import { isSame } from '../format/values.ts'
import { documentOf, orStored } from '../migrations/migrated-document.ts'
import type { Definition } from '../schema/definitions.ts'
import { unrepeatableIn } from '../schema/migration-memory.ts'
import { loadTextRules } from '../words/loaded.ts'
import type { UniqueEntry } from '../write/change.ts'
import { rewriteOf } from '../write/edits.ts'
import { uniqueIndexesOf } from '../write/reserved-values.ts'
import { applyEdits, look, resultOf, type WriteTarget } from '../write/write.ts'
import type { Background } from './background.ts'
import { isOfDocument } from './document-errors.ts'
import { type LeftDocument, whenRepaired } from './left-documents.ts'

const documentsAtOnce = 64
/**
 * A mistake in a step may concern millions of documents. At most this many are reported and
 * tried again.
 */
const leftMax = 10

/** The index has failed, because the two documents with these ids have the same values in it. */
type OnDuplicate = (index: StoredIndex, ids: readonly [Uint8Array, Uint8Array]) => void

/** What a migration needs of the builder that runs it. */
interface Builder {
  readonly onDuplicate: OnDuplicate
  report(error: HarmonyError): void
  /** Lets the builder fill this index without waiting for another peer. */
  adopt(index: StoredIndex): void
  /** Undefined for a space: a watch would keep it open, and each of its readers has a builder. */
  readonly resume: (() => Promise<void>) | undefined
}

export type NewMigration = (...given: ConstructorParameters<typeof Migration>) => Migration

export class Migration {
  private readonly background: Background
  private readonly writing: () => WriteTarget
  private readonly definition: Definition
  private readonly builder: Builder
  /** Ends the watch of the documents that were left. */
  private stopWatching: Cancel | undefined
  /**
   * The documents that the last whole pass has left. `of` identifies the collection's state then.
   */
  private last: { readonly left: readonly LeftDocument[]; readonly of: string } | undefined

  constructor(background: Background, writing: () => WriteTarget, definition: Definition, builder: Builder) {
    this.background = background
    this.writing = writing
    this.definition = definition
    this.builder = builder
  }

  /**
   * Takes the next step: raises the version in the catalog, or runs a pass and ends the migration.
   * `stuck`: documents are left, and the same step would fail again.
   */
  async advance(known: KnownCatalog, collection: StoredCollection): Promise<'next' | 'stuck'> {
    const { background, builder, definition } = this
    const { name, version } = definition
    if (collection.version < version) {
      await background.writeCatalog(withNewerSchema(known.catalog, definition), known)
      return 'next'
    }
    const left = await this.run(collection)
    for (const { error } of left) builder.report(error)
    if (left.length > 0 && builder.resume !== undefined) {
      this.stopWatching?.()
      this.stopWatching = whenRepaired(background.core, collection, left, builder.resume)
    }
    const now = await background.readCatalog()
    const migrated = collectionIn(now.catalog, name)
    if (migrated?.version !== version) return 'next'
    if (left.length === 0) {
      const gone = [...unusedIn(migrated, definition), ...(migrated.totals ?? [])].filter(
        ({ state }) => state === 'failed',
      )
      for (const index of gone) if (!(await background.clear(index, now))) return 'next'
      if (!(await background.writeCatalog(withMigrated(now.catalog, name, gone), now))) return 'next'
    }
    // No peer builds an index during a migration, so there is no other builder to wait for.
    for (const index of migrated.indexes) builder.adopt(index)
    return left.length === 0 ? 'next' : 'stuck'
  }

  /** Returns the first few documents that are left. */
  private async run(collection: StoredCollection): Promise<readonly LeftDocument[]> {
    const { background, definition, last } = this
    const timeline = background.catalogs.timeline()
    const nameOf = (isMarked: boolean): string => `${timeline} ${collection.number} ${isMarked}`
    let isMarked = isRewritten(collection)
    if (last?.of === nameOf(isMarked)) {
      // While these fail, another pass would read the whole collection in vain.
      const ids = last.left.map(({ id }) => id)
      const left = await this.rewrite(collection, ids)
      if (left.length === ids.length) return left
    }
    this.last = undefined
    const first: LeftDocument[] = []
    let areIndexed = true
    for await (const page of pagesOf(background.core, rowsOf(collection.number), documentsAtOnce)) {
      const outdated: Uint8Array[] = []
      for (const row = new EntryReader(page); row.next();)
        if (isOutdated(row, definition)) outdated.push(row.key().slice(prefixBytes))
      const left = await this.rewrite(collection, outdated)
      first.push(...left.slice(0, leftMax - first.length))
      areIndexed &&= await this.areIndexed(collection, left)
      // This code migrates what other code could not, so further entries may be about to change.
      if (isMarked && left.length < outdated.length) isMarked = await this.mark(collection, timeline, false)
    }
    if (first.length === 0) return first
    if (areIndexed) definition.migrated?.notePass()
    this.last = { left: first, of: nameOf(await this.mark(collection, timeline, areIndexed)) }
    return first
  }

  private async rewrite({ indexes }: StoredCollection, ids: readonly Uint8Array[]): Promise<LeftDocument[]> {
    const { background, definition } = this
    const rewrite = async (id: Uint8Array): Promise<void> => {
      // Other documents may take further values meanwhile, but each index is freed or given up.
      for (let left = 2 * indexes.length; ; left--) {
        try {
          return await rewriteIn(this.writing(), definition, id)
        } catch (error) {
          if (!isHarmonyError(error, 'UNIQUE') || left === 0) throw error
          while (!(await madeRoom(background, definition, id, this.builder.onDuplicate))) {}
        }
      }
    }
    return (await Promise.allSettled(ids.map(rewrite))).flatMap((result, i) => {
      if (result.status === 'fulfilled') return []
      if (!isOfDocument(result.reason)) throw result.reason
      return { id: ids[i]!, error: result.reason }
    })
  }

  /**
   * Whether the indexes have the values that reads return for these documents. They may not if a
   * document can be migrated, and only its write fails.
   */
  private async areIndexed({ number }: StoredCollection, left: readonly LeftDocument[]): Promise<boolean> {
    if (left.length === 0) return true
    const { definition } = this
    const columns = definition.indexes.flatMap(({ on, words = [], to }) => (to === undefined ? [...on, ...words] : []))
    for (const row = await this.background.read(left.map(({ id }) => keyIn(number, id))); row.next();) {
      if (!row.present) continue
      const stored = storedFields(row, definition.name)
      const { document } = await orStored(documentOf(row, definition), row, definition.name)
      if (columns.some(column => !isSame(stored[column], document[column]))) return false
    }
    return true
  }

  /**
   * Tells all readers whether they can use the indexes. Returns whether it has said that they can.
   */
  private async mark({ name, number, version }: StoredCollection, timeline: string, isSo: boolean): Promise<boolean> {
    const { background } = this
    for (;;) {
      const known = await background.readCatalog()
      const now = collectionIn(known.catalog, name)
      const isSameData = background.catalogs.timeline() === timeline && now?.number === number
      if (!isSameData || now.version !== version || !now.isMigrating) return false
      if (isRewritten(now) === isSo || (await background.writeCatalog(withRewritten(known.catalog, name, isSo), known)))
        return isSo
    }
  }
}

/**
 * Stores a document of an older version as this code knows it. Does nothing if it is gone or
 * newer. A metadata row (`kv/merge/notes.ts`) tells a later merge that this was no edit.
 * @throws UNIQUE, VALIDATION, and the errors of the target.
 */
async function rewriteIn(target: WriteTarget, definition: Definition, id: Uint8Array): Promise<void> {
  const key = originRow(definition.name, id)
  const seen = await look(target, definition, id, [key])
  if (seen.stored === undefined || !isOutdated(seen.stored, definition)) return
  const { owner, at } = seen.entries.get(key)!
  const write: WriteTarget['write'] = (planned, ranges) => {
    // The second condition is the version of the document.
    const value = encodeOrigin(originOf(planned.checks[1]!.at, decodeOrigin(owner, at)))
    return target.write({ ...planned, ops: [...planned.ops, { type: 'put', key, value }] }, ranges)
  }
  resultOf(await applyEdits({ ...target, write }, definition, { edits: [rewriteOf(id)] }))
  definition.migrated?.forget(seen.stored)
}

/**
 * For a read that is about to return these documents: stores those that another peer would migrate
 * to other values, and says whether there are any. It stops when writes fail for other reasons than
 * a document, and never rejects.
 */
export async function storeUnrepeatable(
  writing: () => WriteTarget,
  definition: Definition,
  documents: readonly (Fields | undefined)[],
): Promise<boolean> {
  const { key } = definition
  const ids = (await unrepeatableIn(documents)).map(document => encodeId(document[key], key))
  if (ids.length === 0) return false
  const target = writing()
  for (let from = 0; from < ids.length; from += documentsAtOnce) {
    const some = ids.slice(from, from + documentsAtOnce)
    const results = await Promise.allSettled(some.map(id => rewriteIn(target, definition, id)))
    if (results.some(result => result.status === 'rejected' && !isHarmonyError(result.reason, 'UNIQUE'))) break
  }
  return true
}

/**
 * Frees the unique entries that a migrated document needs. An entry's *owner* is the document that
 * has it now. One that will have other values after its own migration loses its entry, and the
 * index is `building`, so that writers expect that. With any other owner, the index is given up.
 * Returns false after a conflict.
 */
async function madeRoom(
  background: Background,
  definition: Definition,
  id: Uint8Array,
  onDuplicate: OnDuplicate,
): Promise<boolean> {
  const known = await background.readCatalog()
  const collection = collectionIn(known.catalog, definition.name)
  if (collection === undefined) return true
  await loadTextRules(collection)
  const checks: WriteCheck[] = [{ key: catalogKey, at: known.at }]
  /** Undefined if the document is gone or rewritten. */
  const neededBy = async (owner: Uint8Array): Promise<readonly UniqueEntry[] | undefined> => {
    const key = keyIn(collection.number, owner)
    const row = await background.read([key])
    row.next()
    checks.push({ key, at: row.timestamp() })
    if (!row.present || !isOutdated(row, definition)) return undefined
    const { document, failure } = await orStored(documentOf(row, definition), row, definition.name)
    if (failure !== undefined) return []
    return uniqueIndexesOf(collection).flatMap(index =>
      entryKeys(index, document, owner).map(entry => ({ index, entry })),
    )
  }
  const needed = (await neededBy(id)) ?? []
  if (needed.length === 0) return true
  const found = await background.read(needed.map(({ entry }) => entry))
  const ops: CoreOp[] = []
  const duplicates = new Map<StoredIndex, Uint8Array>()
  const freed = new Set<StoredIndex>()
  let { catalog } = known
  for (const { index, entry } of needed) {
    found.next()
    const owner = found.present ? found.bytes.slice(found.valueFrom, found.valueTo) : id
    if (equalBytes(owner, id)) continue
    checks.push({ key: entry, at: found.timestamp() })
    const isKept = (await neededBy(owner))?.some(one => equalBytes(one.entry, entry)) ?? true
    if (isKept) duplicates.set(index, owner)
    else {
      ops.push({ type: 'delete', key: entry })
      freed.add(index)
    }
  }
  for (const index of freed) {
    if (index.state !== 'building') catalog = withState(catalog, index, 'building')
    // A build that has passed the owner must begin again.
    const key = prefixOf(index.number)
    const progress = await background.read([key])
    if (progress.next() && progress.present) ops.push({ type: 'delete', key })
    checks.push({ key, at: progress.timestamp() })
  }
  for (const index of duplicates.keys()) catalog = withState(catalog, index, 'failed')
  if (catalog !== known.catalog) ops.push({ type: 'put', key: catalogKey, value: encodeCatalog(catalog) })
  if (ops.length > 0 && !(await background.write(ops, checks))) return false
  for (const [index, owner] of duplicates) onDuplicate(index, [owner, id])
  return true
}
