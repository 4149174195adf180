/**
 * Reads a member's replica as if it were the host's database.
 *
 * The local store numbers its commits itself, but the conditions of a write must name versions of
 * the host. So each stored row has a prefix before its key, and the host's version before its value
 * (`replica-layout.ts`). A view translates back. If the host wrote k=v at version 120, and the
 * store saved that in its own commit 7, a read of k returns v with version 120.
 *
 * A view reads one *generation*: one complete copy of the room. Another tab may replace that copy
 * at any time. So a read that names no snapshot also reads the row that says which generation is
 * current, and returns undefined if another has taken its place.
 */

import { outboxOf } from '../../../app/drafts/send/executed-watermark.ts'
import { assert } from '../../../base/assert.ts'
import { concatBytes } from '../../../base/bytes.ts'
import { HarmonyError, unwrap } from '../../../base/errors.ts'
import { versionOf } from '../../../engine/raft-group/versioned.ts'
import { decodeValue } from '../../../kv/encoding/value-decode.ts'
import { EntryPacker, EntryReader, lastKey, type PackedEntries } from '../../../kv/ports/entries.ts'
import type { CorePage, CoreScan, CoreSnapshot } from '../../../kv/ports/ports.ts'
import type { Watermark } from '../../../kv/rows/serial-gaps.ts'
import { watermarkEntry } from '../client/draft-watermark.ts'
import { differentValues } from '../client/host-source.ts'
import { type Executed, executedRow } from '../protocol/replicated-rows.ts'
import { type Head, headRow, rowPrefixBytes, type Side, sideOf, versionAt, versionBytes } from './replica-layout.ts'
import { ReplicaWatches } from './replica-watches.ts'
import { locally, type StoredReplica } from './stored-replica.ts'

/** A snapshot of the store, and the side to read in it. */
interface Place {
  readonly side: Side
  readonly snapshot: string | undefined
}

const packer = new EntryPacker()

export class ReplicaView {
  readonly generation: number
  readonly history: string
  /** Names the history of the data. In another timeline, the same versions name other data. */
  readonly timeline: string
  /** Counts the generations that have replaced a forked one. */
  readonly forks: number
  readonly watches: ReplicaWatches
  private readonly stored: StoredReplica
  private readonly ownedFrom: number
  /** The names of its snapshots begin with it. */
  private readonly prefix: string

  constructor(stored: StoredReplica, { generation, ownedFrom, forks = 0 }: Head, history: string, timeline: string) {
    this.stored = stored
    this.generation = generation
    this.ownedFrom = ownedFrom
    this.history = history
    this.timeline = timeline
    this.forks = forks
    this.prefix = `${timeline}.c${generation}.`
    this.watches = new ReplicaWatches(stored, generation)
  }

  get version(): number {
    return this.stored.state.version
  }

  async getMany(keys: readonly Uint8Array[], name: string | undefined): Promise<PackedEntries | undefined> {
    const outbox = keys.length === 1 ? outboxOf(keys[0]!) : undefined
    if (outbox !== undefined) {
      const row = await this.getMany([executedRow], name)
      return row && watermarkEntry(keys[0]!, watermarkIn(row, outbox))
    }
    const { side, snapshot } = this.placeOf(name)
    const rows = await this.stored.local.getMany([headRow, ...keys.map(side.row)], { ...locally, snapshot })
    return snapshot !== undefined || (await this.isShown(rows)) ? ofHost(rows, 1) : undefined
  }

  /** Reads synchronously. Undefined also if the read would have to wait. */
  peek(key: Uint8Array): PackedEntries | undefined {
    const { local, state } = this.stored
    const row = local.peek(sideOf(this.generation).row(key))
    const head = row && local.peek(headRow)
    return row && head && firstVersion(head) === state.at ? ofHost(row, 0) : undefined
  }

  async scan(request: CoreScan): Promise<CorePage | undefined> {
    const name = request.snapshot ?? request.continuation?.snapshot
    if (request.with === undefined && request.follow === undefined) return this.page(request, name)
    if (name !== undefined) return this.joined(request, name)
    const state = await this.snapshot()
    return (
      state &&
      this.joined({ ...request, snapshot: state.name }, state.name).finally(() => releaseIn(this.stored, state.name))
    )
  }

  async snapshot(): Promise<CoreSnapshot | undefined> {
    const { stored } = this
    const { name } = await stored.local.snapshot(locally)
    const state = await stored.stateAt(name).catch(error => {
      stored.local.release(name)
      throw error
    })
    if (state.head?.generation === this.generation)
      return { name: this.prefix + name, version: versionOf(state.version as never) }
    stored.local.release(name)
    await stored.refresh()
    return undefined
  }

  private async page(request: CoreScan, name: string | undefined): Promise<CorePage | undefined> {
    const { continuation, count, keysOnly } = request
    const { side, snapshot } = this.placeOf(name)
    const page = await this.stored.local.scan({
      ...request,
      ...locally,
      ...side.range(request),
      snapshot: request.snapshot && snapshot,
      continuation: continuation && { snapshot: snapshot!, after: side.row(continuation.after) },
      // The version is part of the stored value.
      keysOnly: false,
      apart: false,
      with: [headRow],
      follow: undefined,
      count: count === 'entries' ? count : undefined,
    })
    if (snapshot === undefined && !(await this.isShown(page.entries))) return undefined
    const entries = ofHost(page.entries, 1, keysOnly && count === undefined)
    const found = { ...page, entries, snapshot: name ?? this.prefix + page.snapshot }
    if (count !== 'values') return { ...found, last: page.last?.subarray(rowPrefixBytes) }
    return { ...found, entries: none, count: differentValues(entries, 0), last: lastOf(entries) }
  }

  /** The store cannot follow an index itself, because its entries begin with a version here. */
  private async joined(request: CoreScan, name: string): Promise<CorePage> {
    const { follow, keysOnly, with: first = [] } = request
    const [before, page] = await Promise.all([
      this.getMany(first, name),
      this.page({ ...request, keysOnly: keysOnly && follow === undefined }, name),
    ])
    assert(before !== undefined && page !== undefined, 'a snapshot outlasts its generation')
    const { entries } = page
    if (follow === undefined) return { ...page, entries: together(before, entries) }
    const keys: Uint8Array[] = []
    for (const reader = new EntryReader(entries); reader.next();)
      keys.push(concatBytes(follow, reader.bytes.subarray(reader.valueFrom, reader.valueTo)))
    return { ...page, entries: together(before, (await this.getMany(keys, name))!), last: lastOf(entries) }
  }

  /**
   * Generations only rise. So if this one is still shown after a read, the read has met it.
   * @param rows The first is the replica's head row.
   */
  private async isShown(rows: PackedEntries): Promise<boolean> {
    const { stored } = this
    const { head } = firstVersion(rows) === stored.state.at ? stored.state : await stored.refresh()
    return head?.generation === this.generation
  }

  /** A snapshot outlasts a replacement, but not its owner. @throws SNAPSHOT_TOO_OLD */
  private placeOf(name: string | undefined): Place {
    if (name === undefined) return { side: sideOf(this.generation), snapshot: undefined }
    const [, , generation, snapshot] = nameForm.exec(name) ?? []
    if (Number(generation) >= this.ownedFrom) return { side: sideOf(Number(generation)), snapshot }
    throw new HarmonyError('SNAPSHOT_TOO_OLD', 'this state belongs to another copy; read again')
  }
}

const nameForm = /^(\w+)\.c(\d{1,15})\.(.+)$/s
const none: PackedEntries = { count: 0, bytes: new Uint8Array(0) }

/** Releases a snapshot of any generation. */
export function releaseIn({ local }: StoredReplica, name: string): void {
  const snapshot = nameForm.exec(name)?.[3]
  if (snapshot !== undefined) local.release(snapshot)
}

const lastOf = (entries: PackedEntries): Uint8Array | undefined => (entries.count === 0 ? undefined : lastKey(entries))

const together = (a: PackedEntries, b: PackedEntries): PackedEntries => ({
  count: a.count + b.count,
  bytes: concatBytes(a.bytes, b.bytes),
})

function firstVersion(rows: PackedEntries): number {
  const reader = new EntryReader(rows)
  reader.next()
  return reader.timestamp()
}

/** The entries that these stored rows stand for, without the first `skipped` ones. */
function ofHost(rows: PackedEntries, skipped: number, keysOnly = false): PackedEntries {
  const reader = new EntryReader(rows)
  for (let i = 0; i < skipped; i++) reader.next()
  packer.reset()
  while (reader.next()) {
    const { present, bytes, keyFrom, keyTo, valueFrom, valueTo } = reader
    if (!present) packer.absent()
    else {
      const key = bytes.subarray(keyFrom + rowPrefixBytes, keyTo)
      const from = keysOnly ? valueTo : valueFrom + versionBytes
      packer.add(key, key.length, versionAt(bytes, valueFrom), bytes, from, valueTo)
    }
  }
  return packer.finish()
}

function watermarkIn(row: PackedEntries, outbox: string): Watermark {
  const reader = new EntryReader(row)
  if (!reader.next() || !reader.present) return { serial: 0 }
  const executed = unwrap(decodeValue(reader.bytes, reader.valueFrom, reader.valueTo)) as Executed
  const [, serial = 0, gaps] = executed.find(([id]) => id === outbox) ?? []
  return { serial, gaps }
}
