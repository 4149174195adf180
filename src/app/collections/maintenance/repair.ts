/**
 * Repairs the compound indexes that a release up to 0.2 has stored. A document with `[]` in a
 * column has an entry as if the value were missing. Those releases gave it none in any index of the
 * catalog, so queries would miss that document.
 *
 * K11 Those releases did not recognize an index with such entries (`format/catalog.ts`), and built
 *     a copy.
 *
 * So an index of such a release is taken over and repaired once. A copy shows that one of them has
 * written since. The copy is removed, and the index is repaired again. Until then, queries
 * check each entry against its document.
 */
import { equalBytes } from '../../../base/bytes.ts'
import type { WriteCheck } from '../../../engine/raft-group/state-machine/command.ts'
import { EntryReader } from '../../../kv/ports/entries.ts'
import { pagesOf } from '../../../kv/ports/pages.ts'
import type { CoreOp } from '../../../kv/ports/ports.ts'
import {
  collectionIn,
  copiesOf,
  indexIn,
  isShared,
  type StoredCollection,
  type StoredIndex,
  withReplaced,
} from '../format/catalog.ts'
import type { KnownCatalog } from '../format/known-catalog.ts'
import { catalogKey, entryKeys, hasMissingColumn, isEmptyArray, keyIn, prefixBytes, rowsOf } from '../format/layout.ts'
import { storedFields } from '../format/stored-document.ts'
import type { Background } from './background.ts'

const rowsAtOnce = 500

/** Takes the next step. The caller reads the catalog again afterwards. */
export async function advanceRepair(
  background: Background,
  known: KnownCatalog,
  collection: StoredCollection,
  index: StoredIndex,
): Promise<void> {
  const replace = (one: StoredIndex, by: StoredIndex | undefined): Promise<boolean> =>
    background.writeCatalog(withReplaced(known.catalog, one, by), known)
  const [copy] = copiesOf(collection, index)
  if (index.empties === undefined) await replace(index, { ...index, empties: 'repairing' })
  else if (copy === undefined) await repair(background, collection, index)
  else if (index.sharedSince === undefined)
    await replace(index, { ...index, sharedSince: background.core.clock.wall() })
  else if (copy.state !== 'failed') await replace(copy, { ...copy, state: 'failed' })
  else if (await background.clear(copy, known)) await replace(copy, undefined)
}

async function repair(background: Background, collection: StoredCollection, index: StoredIndex): Promise<void> {
  for await (const suspects of suspectsIn(background, collection, index))
    if (!(await corrected(background, collection, index, suspects))) return
  for (;;) {
    const known = await background.readCatalog()
    const found = stillIn(known, collection, index)
    if (found === undefined) return
    const { sharedSince, ...alone } = found.index
    if (alone.empties === 'kept' && sharedSince === undefined) return
    if (await background.writeCatalog(withReplaced(known.catalog, found.index, { ...alone, empties: 'kept' }), known))
      return
  }
}

/** Undefined if the index was given up meanwhile, or other data have replaced it. */
function stillIn({ catalog }: KnownCatalog, { name, number }: StoredCollection, wanted: StoredIndex) {
  const collection = collectionIn(catalog, name)
  const index = collection?.number === number ? indexIn(collection, wanted) : undefined
  const isThere = index?.number === wanted.number && index.state === 'ready' && index.empties !== undefined
  return isThere ? { collection: collection!, index } : undefined
}

/** An entry that may be absent although its document needs it, or the other way round. */
interface Suspect {
  readonly entry: Uint8Array
  readonly id: Uint8Array
}

async function* suspectsIn(
  { core }: Background,
  collection: StoredCollection,
  index: StoredIndex,
): AsyncGenerator<readonly Suspect[], undefined, undefined> {
  for await (const page of pagesOf(core, rowsOf(collection.number), rowsAtOnce)) {
    const found: Suspect[] = []
    for (const row = new EntryReader(page); row.next();) {
      const document = storedFields(row, collection.name)
      if (!index.on.some(column => isEmptyArray(document[column]))) continue
      const id = row.key().slice(prefixBytes)
      found.push(...entryKeys(index, document, id).map(entry => ({ entry, id })))
    }
    while (found.length > 0) yield found.splice(0, rowsAtOnce)
  }
  if (!isShared(collection, index)) return undefined
  for await (const page of pagesOf(core, rowsOf(index.number), rowsAtOnce)) {
    const found: Suspect[] = []
    for (const row = new EntryReader(page); row.next();) {
      const entry = row.key()
      if (hasMissingColumn(entry, index)) found.push({ entry, id: row.bytes.slice(row.valueFrom, row.valueTo) })
    }
    if (found.length > 0) yield found
  }
  return undefined
}

/** Makes these entries agree with their documents. Returns false if the index is gone. */
async function corrected(
  background: Background,
  collection: StoredCollection,
  index: StoredIndex,
  suspects: readonly Suspect[],
): Promise<boolean> {
  const rowOf = (id: Uint8Array): Uint8Array => keyIn(collection.number, id)
  background.begin()
  const reader = await background.read([catalogKey, ...suspects.flatMap(({ entry, id }) => [rowOf(id), entry])])
  reader.next()
  const known = background.catalogs.take(reader)
  if (stillIn(known, collection, index) === undefined) return false
  const ops: CoreOp[] = []
  const checks: WriteCheck[] = [{ key: catalogKey, at: known.at }]
  for (const { entry, id } of suspects) {
    reader.next()
    const at = reader.timestamp()
    const keys = reader.present ? entryKeys(index, storedFields(reader, collection.name), id) : []
    const isNeeded = keys.some(key => equalBytes(key, entry))
    reader.next()
    if (isNeeded === reader.present) continue
    ops.push(isNeeded ? { type: 'put', key: entry, value: id } : { type: 'delete', key: entry })
    checks.push({ key: rowOf(id), at }, { key: entry, at: reader.timestamp() })
  }
  if (ops.length === 0 || (await background.write(ops, checks))) return true
  // Documents that change all the time must not hold up the others.
  const half = Math.ceil(suspects.length / 2)
  for (const part of [suspects.slice(0, half), suspects.slice(half)])
    if (part.length > 0 && !(await corrected(background, collection, index, part))) return false
  return true
}
