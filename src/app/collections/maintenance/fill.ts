/**
 * Fills a new index, whose state is `building`. Every writer maintains it already, so this adds the
 * entries of the older documents, some at a time. A batch commits only if the documents that it has
 * read are unchanged, so that it never writes the entry of an outdated one. The id of the last
 * document done is kept under the prefix of the index, where another peer continues if this one
 * goes away. Two builders at once do no harm: one has conflicts.
 */
import { compareBytes, concatBytes, keySuccessor } from '../../../base/bytes.ts'
import { type Timestamp, timestamp } from '../../../base/ids.ts'
import { KeyMap } from '../../../base/key-map.ts'
import type { WriteCheck } from '../../../engine/raft-group/state-machine/command.ts'
import { pause } from '../../../kv/clocks/pause.ts'
import { inState, readDefaults } from '../../../kv/options/options.ts'
import { EntryReader } from '../../../kv/ports/entries.ts'
import type { CoreOp, CoreReadOptions } from '../../../kv/ports/ports.ts'
import { collectionIn, encodeCatalog, type StoredCollection, type StoredIndex, withState } from '../format/catalog.ts'
import { behindAll, catalogKey, entryKeys, prefixOf } from '../format/layout.ts'
import { storedFields } from '../format/stored-document.ts'
import type { Background } from './background.ts'

const documentsAtOnce = 200
/** A batch ends after the document with which it reaches this many index entries. */
const entriesAtOnce = 2000
/** Another peer that builds an index shows progress within this time. */
const progressMs = 3000

/**
 * - `over`: the index is no longer `building`.
 * - `postponed`: two documents have the same unique values, but a migration may yet change those.
 */
type End = 'over' | 'postponed'
type Ids = readonly [Uint8Array, Uint8Array]

interface Batch {
  readonly ops: readonly CoreOp[]
  readonly checks: readonly WriteCheck[]
  readonly duplicate?: Ids
}

/** Whether the peer that has added the index makes no progress. */
export async function isAbandoned(background: Background, { number }: StoredIndex): Promise<boolean> {
  const progress = async (): Promise<Timestamp> => {
    const reader = await background.read([prefixOf(number)])
    reader.next()
    return reader.timestamp()
  }
  const before = await progress()
  await pause(background.core.clock, progressMs)
  return before === (await progress())
}

/** Returns the ids of two documents if the index has failed because of them. */
export async function fill(
  background: Background,
  collection: StoredCollection,
  index: StoredIndex,
): Promise<End | Ids> {
  const { core } = background
  for (let size = documentsAtOnce; ;) {
    background.begin()
    const { name } = await core.snapshot(readDefaults)
    const batch = await nextBatch(background, collection, index, inState(readDefaults, name), size).finally(() =>
      core.release(name),
    )
    if (typeof batch === 'string') return batch
    const isWritten = await background.write(batch.ops, batch.checks)
    if (isWritten && batch.duplicate !== undefined) return batch.duplicate
    // Documents that change all the time must not hold it up for ever.
    size = isWritten ? documentsAtOnce : Math.max(1, size >> 2)
  }
}

/** Plans the entries of the next documents. */
async function nextBatch(
  { core, catalogs }: Background,
  collection: StoredCollection,
  index: StoredIndex,
  options: CoreReadOptions,
  size: number,
): Promise<Batch | End> {
  const progressKey = prefixOf(index.number)
  const head = new EntryReader(await core.getMany([catalogKey, progressKey], options))
  head.next()
  const known = catalogs.take(head)
  const now = collectionIn(known.catalog, collection.name)
  const isBuilding = now?.indexes.some(
    one => one.number === index.number && one.state === 'building' && one.empties === index.empties,
  )
  if (now?.number !== collection.number || isBuilding !== true) return 'over'
  head.next()
  const checks: WriteCheck[] = [
    { key: catalogKey, at: known.at },
    { key: progressKey, at: head.timestamp() },
  ]
  const prefix = prefixOf(collection.number)
  const last = head.present ? head.bytes.slice(head.valueFrom, head.valueTo) : undefined
  const from = last === undefined ? prefix : keySuccessor(concatBytes(prefix, last))
  const range = { from, to: concatBytes(prefix, behindAll), reverse: false, keysOnly: false }
  const page = await core.scan({ ...options, ...range, limit: size, continuation: undefined })
  const wanted: { readonly key: Uint8Array; readonly id: Uint8Array }[] = []
  const documents = new EntryReader(page.entries)
  let lastId: Uint8Array | undefined
  let isLast = page.done
  while (documents.next()) {
    if (wanted.length >= entriesAtOnce) {
      isLast = false
      break
    }
    const key = documents.key()
    const document = storedFields(documents, collection.name)
    const id = key.slice(prefix.length)
    lastId = id
    checks.push({ key, at: documents.timestamp() })
    for (const entry of entryKeys(index, document, id)) wanted.push({ key: entry, id })
  }
  const ops: CoreOp[] = []
  const present = new EntryReader(
    await core.getMany(
      wanted.map(({ key }) => key),
      options,
    ),
  )
  const added = new KeyMap<Uint8Array>()
  for (const { key, id } of wanted) {
    present.next()
    const owner = present.present ? present.bytes.slice(present.valueFrom, present.valueTo) : added.get(key)
    if (owner === undefined) {
      added.set(key, id)
      ops.push({ type: 'put', key, value: id })
      checks.push({ key, at: timestamp(0) })
    } else if (compareBytes(owner, id) !== 0) {
      if (now.isMigrating) return 'postponed'
      const catalog = withState(known.catalog, index, 'failed')
      const other = new EntryReader(await core.getMany([concatBytes(prefix, owner)], options))
      other.next()
      return {
        ops: [{ type: 'put', key: catalogKey, value: encodeCatalog(catalog) }],
        checks: [...checks, { key: concatBytes(prefix, owner), at: other.timestamp() }],
        duplicate: [owner, id],
      }
    }
  }
  if (isLast) {
    const catalog = withState(known.catalog, index, 'ready')
    ops.push({ type: 'put', key: catalogKey, value: encodeCatalog(catalog) })
    if (last !== undefined) ops.push({ type: 'delete', key: progressKey })
  } else ops.push({ type: 'put', key: progressKey, value: lastId! })
  return { ops, checks }
}
