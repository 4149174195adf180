/**
 * Reads a snapshot of a device's own data as the batches of a merge. It scans page by page, so the
 * data need not fit in memory. Index entries are left out, because the room builds its own.
 */

import { type ByteRange, concatBytes } from '../../base/bytes.ts'
import { unwrap } from '../../base/errors.ts'
import { spaceRows } from '../../engine/raft-group/space-rows.ts'
import { systemRangesFor, systemRows, userKeys } from '../../engine/raft-group/system-rows.ts'
import { collectionsTag as tag } from '../encoding/range.ts'
import { decodeValue } from '../encoding/value-decode.ts'
import { encodeValue } from '../encoding/value-encode.ts'
import { EntryReader, keysOf, lastKey } from '../ports/entries.ts'
import type { CoreReadOptions, Data } from '../ports/ports.ts'
import type { SavedState } from '../ports/space-snapshots.ts'
import { catalogRow } from '../rows/backup-rows.ts'
import { rawRows } from '../rows/own-row.ts'
import { withCallVersion } from '../rows/result-rows.ts'
import { scheduledRows } from '../rows/timer-rows.ts'
import type { Item, MergeBatch } from './batch.ts'
import { commitIn, type History } from './branch.ts'
import { decodeOrigin, type OriginNote, originRow } from './notes.ts'

/** A batch has to fit a transaction with all its index entries, and that must end in time. */
const batchItemsMax = 100
const batchBytesMax = 512 * 1024
const prefixBytes = 3
const none = new Uint8Array()

const rowsOf = (number: number): ByteRange => ({
  from: Uint8Array.of(tag, number >> 8, number & 0xff),
  to: Uint8Array.of(tag, number >> 8, number & 0xff, 0xff),
})

/** The application's keys come last, after the rows that record which drafts have written them. */
const entryRanges: readonly ByteRange[] = [...systemRangesFor('merged'), userKeys]

/** The part of a catalog that says where the documents are (`collections/format/catalog.ts`). */
interface Listed {
  readonly name: string
  readonly number: number
  readonly indexes: readonly { readonly to?: string | undefined }[]
}

/** The prefix that turns the keys of a batch's items into the keys of their rows. */
export const prefixOfRows = (collection: MergeBatch['collection']): Uint8Array =>
  collection.length === 0 ? none : rowsOf((unwrap(decodeValue(collection)) as Listed).number).from!

/** Empty for entries. */
export const collectionName = (collection: MergeBatch['collection']): string =>
  collection.length === 0 ? '' : (unwrap(decodeValue(collection)) as Listed).name

export const listedIn = (catalog: Uint8Array | undefined): readonly Listed[] =>
  catalog === undefined ? [] : (unwrap(decodeValue(catalog)) as { collections: readonly Listed[] }).collections

/** As `prefixOfRows`, by name. Undefined: this catalog has no such collection. */
export function prefixIn(catalog: Uint8Array | undefined, name: string): Uint8Array | undefined {
  if (name === '') return none
  const listed = listedIn(catalog).find(one => one.name === name)
  return listed && rowsOf(listed.number).from
}

/** The commits that wrote and last edited a row with this version. */
export function provenanceOf(
  history: History,
  at: number,
  note: OriginNote | undefined,
): Pick<Item, 'written' | 'edited'> {
  const written = commitIn(history, at)
  if (note?.notedAt !== at) return { written }
  return { written, edited: note.epoch === '' ? commitIn(history, note.at) : { at: note.at, epoch: note.epoch } }
}

/** A snapshot of one space. With `prefix`, the keys of its rows begin with these bytes. */
export interface OwnState extends Omit<SavedState, 'core'> {
  readonly core: Pick<Data, 'getMany' | 'scan'>
  readonly prefix?: Uint8Array
  readonly history?: History
}

/** All batches that a merge has to add, in the order in which it adds them. */
export function ownBatches(states: readonly OwnState[], read: CoreReadOptions): AsyncGenerator<MergeBatch> {
  // Timers come last: the room runs them at once, and their jobs need the data.
  const timers = states.map(state => entriesIn(state, scheduledRows, read))
  return inTurn([...states.map(state => batchesOf(state, read)), ...timers], states, read)
}

/** All rows that a read can see, sorted within each space. They serve reads in a merge (STAGE7). */
export function formerPages(states: readonly SavedState[], read: CoreReadOptions): AsyncGenerator<MergeBatch> {
  const ranges = [spaceRows, { from: userKeys.from, to: systemRows.documents.to }]
  const sources = states.flatMap(state => ranges.map(range => entriesIn(state, range, read)))
  return inTurn(sources, states, read)
}

async function* inTurn(
  sources: readonly AsyncIterable<MergeBatch>[],
  states: readonly OwnState[],
  read: CoreReadOptions,
): AsyncGenerator<MergeBatch> {
  for (const batches of sources) {
    for await (const batch of batches) {
      yield batch
      // Touch every snapshot, because one that is not used expires.
      for (const { core, snapshot } of states) await core.getMany([], { ...read, snapshot: snapshot.name })
    }
  }
}

async function* batchesOf(state: OwnState, read: CoreReadOptions): AsyncGenerator<MergeBatch> {
  const { name: space, core, snapshot, prefix = none } = state
  for (const range of entryRanges) yield* entriesIn(state, range, read)
  const found = await core.getMany([concatBytes(prefix, catalogRow)], { ...read, snapshot: snapshot.name })
  const collections = listedIn(rawRows(found)[0]?.value)
  const references = ({ indexes }: Listed): number => indexes.filter(({ to }) => to !== undefined).length
  // Collections with fewer references come first, because a document whose target is still missing
  // needs another attempt.
  for (const listed of [...collections].sort((a, b) => references(a) - references(b))) {
    const collection = encodeValue(listed).slice()
    for await (const items of itemsIn(state, rowsOf(listed.number), listed.name, read))
      yield { space, collection, source: 0, items }
  }
}

async function* entriesIn(state: OwnState, range: ByteRange, read: CoreReadOptions): AsyncGenerator<MergeBatch> {
  for await (const items of itemsIn(state, range, '', read))
    yield { space: state.name, collection: none, source: 0, items }
}

/** @param name Of the collection; empty for entries. */
async function* itemsIn(
  { core, snapshot: { name: snapshot }, prefix = none, history }: OwnState,
  { from, to }: ByteRange,
  name: string,
  read: CoreReadOptions,
): AsyncGenerator<readonly Item[]> {
  const range = { from: concatBytes(prefix, from!), to: concatBytes(prefix, to!) }
  const skipped = prefix.length + (name === '' ? 0 : prefixBytes)
  let items: Item[] = []
  let bytes = 0
  let after: Uint8Array | undefined
  for (let done = false; !done;) {
    const request = { ...read, ...range, snapshot, reverse: false, keysOnly: false, limit: batchItemsMax }
    const page = await core.scan({ ...request, continuation: after && { snapshot, after } })
    done = page.done
    if (page.entries.count > 0) after = lastKey(page.entries)
    const keys = keysOf(page.entries).map(key => key.slice(skipped))
    const notes =
      history &&
      rawRows(
        await core.getMany(
          keys.map(key => originRow(name, key)),
          { ...read, snapshot },
        ),
      )
    for (let n = 0, entry = new EntryReader(page.entries); entry.next(); n++) {
      const key = keys[n]!
      const note = notes?.[n] && decodeOrigin(notes[n]!.value, notes[n]!.at)
      const stored = entry.bytes.slice(entry.valueFrom, entry.valueTo)
      const value = name === '' ? withCallVersion(key, stored, entry.timestamp()) : stored
      if (items.length === batchItemsMax || (items.length > 0 && bytes + value.length > batchBytesMax)) {
        yield items
        items = []
        bytes = 0
      }
      items.push({ index: items.length, key, value, ...(history && provenanceOf(history, entry.timestamp(), note)) })
      bytes += key.length + value.length
    }
  }
  if (items.length > 0) yield items
}
