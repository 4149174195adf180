/**
 * Answers two questions of a guest's query: whether an index holds every document that the guest
 * may read, and what the next page of an index is without the entries of hidden documents. Only the
 * host can tell, and its answers must not reveal that hidden documents exist.
 */

import type { StoredCollection } from '../../../app/collections/format/catalog.ts'
import { behindAll, prefixBytes } from '../../../app/collections/format/layout.ts'
import type { EntrySource } from '../../../app/collections/query/entries.ts'
import { misfitsIn } from '../../../app/collections/query/misfits.ts'
import type { Remembered } from '../../../app/collections/query/state.ts'
import { type ByteRange, concatBytes, equalBytes, keySuccessor } from '../../../base/bytes.ts'
import { EntryPacker, EntryReader, type PackedEntries } from '../../../kv/ports/entries.ts'
import type { CorePage, PeekedRange } from '../../../kv/ports/ports.ts'
import { ForGuest } from '../protocol/errors.ts'
import { allAllow, readableEntries } from '../rules/alike-indexes.ts'
import type { DocumentRights } from '../rules/document-rights.ts'
import type { RowOwner } from '../rules/host-documents.ts'
import { notMigrated } from '../rules/migrated-rows.ts'

/** One snapshot of the host's database, with one guest's rights. */
export interface GuestState extends EntrySource {
  /** Each of these has to allow a document. */
  readonly allowed: readonly DocumentRights[]
  readonly remembered: Remembered
}

/** A page ends once its documents have this much, also if it has only their entries. */
const documentBytesMax = 1024 * 1024

/** Whether the owner's index holds each readable document. A hidden one makes no difference. */
export async function holdsAll(state: GuestState, { collection, index }: RowOwner): Promise<boolean> {
  for await (const row of misfitsIn(state, { collection, index: index!, isPlanned: false }, state.remembered))
    if (await allAllow(state.allowed, row.key(), row)) return false
  return true
}

/** Makes the index entries among these rows absent, unless a page would have them, too (U24). */
export async function withoutOldEntries(
  state: GuestState,
  keys: readonly Uint8Array[],
  rows: PackedEntries,
): Promise<PackedEntries> {
  const packer = new EntryPacker()
  const row = new EntryReader(rows)
  for (const key of keys) {
    row.next()
    const range = { from: key, to: keySuccessor(key), reverse: false, limit: 1 }
    const owner = row.present ? state.allowed.map(rights => rights.alikeOwnerOf(range)).find(Boolean) : undefined
    const isHidden = owner && (await readableEntries(state, owner.collection, range, state.allowed).next()).done
    if (!row.present || isHidden) packer.absent()
    else packer.add(key, key.length, row.timestamp(), row.bytes, row.valueFrom, row.valueTo)
  }
  return packer.finish()
}

/**
 * A document that fails to migrate has no entry for a guest if a column changes (U24). A query for
 * everything under the columns before that one must not look complete without it. Call this only at
 * the range's last page: an earlier error would tell where the old value stands among the others.
 * @throws ForGuest
 */
export async function assertNoneFailsIn(state: GuestState, owner: RowOwner, { from, to }: ByteRange): Promise<void> {
  const { allowed } = state
  if (from === undefined || to === undefined || owner.index?.state !== 'ready' || !allowed[0]?.conceals(from)) return
  const prefix = to.subarray(0, -behindAll.length)
  const first = prefix.length === prefixBytes ? keySuccessor(prefix) : prefix
  if (!equalBytes(to, concatBytes(prefix, behindAll)) || !equalBytes(from, first)) return
  const range = { from, to, reverse: false, limit: Number.POSITIVE_INFINITY }
  for await (const { row } of readableEntries(state, owner.collection, range, allowed, 'old'))
    for (const rights of allowed)
      if (await rights.failsUnder(prefix, owner, row)) throw new ForGuest(notMigrated(row, owner.definition))
}

/**
 * Reads a page of an *alike* index: one that begins with the same columns as the index that the
 * rule `read` names (U19). The result has the form that `Data.scan` gives.
 */
export async function alikePage(
  state: GuestState,
  collection: StoredCollection,
  request: ByteRange & Pick<PeekedRange, 'reverse' | 'keysOnly' | 'limit' | 'with' | 'follow'>,
): Promise<Omit<CorePage, 'snapshot'>> {
  const { keysOnly, limit, follow } = request
  const packer = new EntryPacker()
  const add = (reader: EntryReader, hasValue: boolean, dated = reader): void => {
    if (!reader.present) return packer.absent()
    const { bytes, valueFrom, valueTo } = reader
    const key = reader.key()
    packer.add(key, key.length, dated.timestamp(), bytes, valueFrom, hasValue ? valueTo : valueFrom)
  }
  if (request.with !== undefined)
    for (
      const first = new EntryReader(await state.source.entriesOf(request.with, state.options, undefined));
      first.next();
    )
      add(first, false)
  let [count, bytes] = [0, 0]
  let last: Uint8Array | undefined
  for await (const { entry, row } of readableEntries(state, collection, request, state.allowed)) {
    if (count++ === limit || bytes >= documentBytesMax) return { entries: packer.finish(), done: false, last }
    bytes += row.valueTo - row.valueFrom
    if (follow === undefined) add(entry, !keysOnly, row)
    else {
      add(row, true)
      last = entry.key().slice()
    }
  }
  return { entries: packer.finish(), done: true }
}
