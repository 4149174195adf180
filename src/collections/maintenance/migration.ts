/**
 * Rewrites the documents of older schema versions. Until all are rewritten, reads migrate them, and
 * no index is used. If newer code meets a document that does not fit, it stays as it is, and reads
 * of it fail.
 */
import { equalBytes } from '../../base/bytes.ts'
import { isHarmonyError } from '../../base/errors.ts'
import { EntryReader } from '../../core/entries.ts'
import type { CoreOp } from '../../core/ports.ts'
import type { WriteCheck } from '../../shard/state-machine/command.ts'
import { collectionIn, encodeCatalog, type StoredCollection, type StoredIndex, withState } from '../format/catalog.ts'
import { catalogKey, entryKeys, keyIn, prefixBytes, rowsOf } from '../format/layout.ts'
import { documentOf, isOutdated } from '../format/stored-document.ts'
import type { Definition } from '../schema/definitions.ts'
import { loadTextRules } from '../words/loaded.ts'
import type { UniqueEntry } from '../write/change.ts'
import { uniqueIndexesOf } from '../write/unique-claims.ts'
import { rewriteIn, type WriteTarget } from '../write/write.ts'
import { type Background, pagesOf } from './background.ts'

const documentsAtOnce = 64

/** The index has failed, because the two documents with these ids have the same values in it. */
type OnDuplicate = (index: StoredIndex, ids: readonly [Uint8Array, Uint8Array]) => void

export async function rewriteAll(
  background: Background,
  writing: () => WriteTarget,
  definition: Definition,
  { number, indexes }: StoredCollection,
  onDuplicate: OnDuplicate,
): Promise<void> {
  const rewrite = async (id: Uint8Array): Promise<void> => {
    // Other documents may take further values meanwhile, but each index is freed or given up.
    for (let left = 2 * indexes.length; ; left--) {
      try {
        return await rewriteIn(writing(), definition, id)
      } catch (error) {
        if (!isHarmonyError(error, 'UNIQUE') || left === 0) throw error
        while (!(await madeRoom(background, definition, id, onDuplicate))) {}
      }
    }
  }
  for await (const page of pagesOf(background.core, rowsOf(number), documentsAtOnce)) {
    const outdated: Uint8Array[] = []
    for (const row = new EntryReader(page); row.next(); )
      if (isOutdated(row, definition)) outdated.push(row.key().slice(prefixBytes))
    await Promise.all(outdated.map(rewrite))
  }
}

/** For a reader. It stops when writes fail for other reasons than a document, and never rejects. */
export async function rewriteSome(
  target: WriteTarget,
  definition: Definition,
  ids: readonly Uint8Array[],
): Promise<void> {
  for (let from = 0; from < ids.length; from += documentsAtOnce) {
    const some = ids.slice(from, from + documentsAtOnce)
    const results = await Promise.allSettled(some.map(id => rewriteIn(target, definition, id)))
    if (results.some(result => result.status === 'rejected' && !isHarmonyError(result.reason, 'UNIQUE'))) return
  }
}

/**
 * Frees the unique entries that a migrated document needs. An owner that will have other values
 * after its own migration loses its entry, and the index is `building`, so that writers expect
 * that. With any other owner, the index is given up. Returns false after a conflict.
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
    const document = await documentOf(row, definition)
    return uniqueIndexesOf(collection).flatMap(index =>
      entryKeys(index, document, owner).map(entry => ({ index, entry })),
    )
  }
  const needed = (await neededBy(id)) ?? []
  if (needed.length === 0) return true
  const found = await background.read(needed.map(({ entry }) => entry))
  const ops: CoreOp[] = []
  const duplicates = new Map<StoredIndex, Uint8Array>()
  let { catalog } = known
  for (const { index, entry } of needed) {
    found.next()
    const owner = found.present ? found.bytes.slice(found.valueFrom, found.valueTo) : id
    if (equalBytes(owner, id)) continue
    checks.push({ key: entry, at: found.timestamp() })
    const isKept = (await neededBy(owner))?.some(one => equalBytes(one.entry, entry)) ?? true
    if (isKept) duplicates.set(index, owner)
    else ops.push({ type: 'delete', key: entry })
    if (!isKept && index.state !== 'building') catalog = withState(catalog, index, 'building')
  }
  for (const index of duplicates.keys()) catalog = withState(catalog, index, 'failed')
  if (catalog !== known.catalog) ops.push({ type: 'put', key: catalogKey, value: encodeCatalog(catalog) })
  if (ops.length > 0 && !(await background.write(ops, checks))) return false
  for (const [index, owner] of duplicates) onDuplicate(index, [owner, id])
  return true
}
