/**
 * Enforces a unique index that is not built yet, by checking a new value against the documents.
 * Older documents may have no entry yet, so the index cannot tell whether a value is free.
 *
 * K18 A declared unique index holds for each new value, also if stored documents contradict it.
 *
 * Every writer maintains an index that is `building`, so documents without entries only get fewer.
 * One scan is therefore enough. It keeps a hash of each value. A write never waits for the build,
 * which takes much longer.
 *
 * The commit of a new schema version adds its unique indexes as `building`, and a handle reads the
 * outdated documents once (K13). One gap remains: older code may insert a value between that read
 * and that commit.
 */
import { type ByteRange, equalBytes, keySuccessor } from '../../../base/bytes.ts'
import { fnv1a } from '../../../base/fnv1a.ts'
import type { Timestamp } from '../../../base/ids.ts'
import { endsWithin } from '../../../kv/clocks/pause.ts'
import { timeoutClock } from '../../../kv/clocks/timeout-clock.ts'
import { EntryReader, lastKey, type PackedEntries } from '../../../kv/ports/entries.ts'
import { pagesOf } from '../../../kv/ports/pages.ts'
import type { Data } from '../../../kv/ports/ports.ts'
import type { StoredCollection, StoredIndex } from '../format/catalog.ts'
import type { KnownCatalog } from '../format/known-catalog.ts'
import { entryKeys, type Fields, hasMissingColumn, prefixBytes, rowsOf } from '../format/layout.ts'
import { isOutdated, storedFields } from '../format/stored-document.ts'
import type { DeclaredIndex, Definition } from '../schema/definitions.ts'
import type { Soon } from '../schema/validation.ts'
import { notUnique, type Planned, type Seen, takenIn, type UniqueEntry } from './change.ts'

const documentsAtOnce = 1000
/** How often a waiting write asks whether it has time left. */
const askMs = 50

/** What the check needs of a write: reads of the newest state, and its time limit. */
export interface UniqueWriter {
  look(keys: readonly Uint8Array[]): Soon<PackedEntries>
  hasWaited(ms: number): void
}

/** What the check needs of `IndexBuilder`: to list and start the indexes that are not begun. */
interface Builder {
  unstartedIn(definition: Definition, collection: StoredCollection): readonly DeclaredIndex[]
  startUnique(definition: Definition): Promise<void>
}

/** A range of documents, with the sorted hashes of their entries: four bytes for each value. */
interface HashedRange extends ByteRange {
  readonly hashes: Int32Array
}

export class UnbuiltUnique {
  private readonly core: Data
  private readonly builder: Builder
  /**
   * The scans, by the database's history and the index. Under a catalog newer than `at`, the index
   * may have failed and begun anew.
   */
  private readonly scans = new Map<string, { readonly at: Timestamp; readonly ranges: Promise<HashedRange[]> }>()

  constructor(core: Data, builder: Builder) {
    this.core = core
    this.builder = builder
  }

  /** Whether the write adds a value to a declared unique index that writers do not maintain yet. */
  needsStart(
    definition: Definition,
    { stored }: Pick<Seen, 'stored'>,
    { id, collection }: Planned,
    document: Fields,
  ): boolean {
    const unstarted = this.builder.unstartedIn(definition, collection)
    if (unstarted.length === 0) return false
    const former = stored && storedFields(stored, definition.name)
    return unstarted.some(index => addsValue(index, id, former, document))
  }

  /**
   * Starts the declared unique indexes. The write may go on afterwards: it checks the former
   * catalog (K1), so it is planned again.
   */
  start(definition: Definition, writer: UniqueWriter): Promise<void> {
    return this.awaited(this.builder.startUnique(definition), writer)
  }

  /** @throws UNIQUE, TIMEOUT */
  async assertFree(definition: Definition, known: KnownCatalog, planned: Planned, writer: UniqueWriter): Promise<void> {
    for (const wanted of planned.contested) {
      const { index, entry } = wanted
      if (index.state !== 'building' || hasMissingColumn(entry, index)) continue
      const hash = fnv1a(entry) | 0
      for (const range of await this.awaited(this.rangesOf(definition, known, planned.collection, index), writer)) {
        if (!includes(range.hashes, hash)) continue
        const owners = await this.awaited(this.ownersIn(range, definition, wanted), writer)
        const others = owners.filter(key => !equalBytes(key.subarray(prefixBytes), planned.id))
        if (others.length === 0) continue
        // The writer's own transaction may have changed them.
        for (const row = new EntryReader(await writer.look(others)); row.next();)
          if (row.present && isOwner(row, definition, wanted)) throw notUnique(definition.name, takenIn(index))
      }
    }
  }

  /** Frees the memory of the scans under former catalogs. */
  notice(known: KnownCatalog): void {
    for (const [name, { at }] of this.scans) if (at < known.at) this.scans.delete(name)
  }

  private rangesOf(
    definition: Definition,
    { at }: KnownCatalog,
    collection: StoredCollection,
    index: StoredIndex,
  ): Promise<HashedRange[]> {
    const name = JSON.stringify([this.core.timeline?.(), collection.number, index])
    const before = this.scans.get(name)
    if (before !== undefined && before.at >= at) return before.ranges
    const ranges = this.scan(definition, rowsOf(collection.number), index)
    this.scans.set(name, { at, ranges })
    ranges.catch(() => this.scans.delete(name))
    return ranges
  }

  private async scan(definition: Definition, rows: ByteRange, index: StoredIndex): Promise<HashedRange[]> {
    const ranges: HashedRange[] = []
    let { from } = rows
    for await (const page of pagesOf(this.core, rows, documentsAtOnce)) {
      if (page.count === 0) continue
      const hashes: number[] = []
      for (const row = new EntryReader(page); row.next();)
        for (const entry of entriesOf(row, definition, index)) hashes.push(fnv1a(entry))
      const to = keySuccessor(lastKey(page))
      ranges.push({ from, to, hashes: Int32Array.from(hashes).sort() })
      from = to
    }
    return ranges
  }

  /** The keys of the documents that have this value now. */
  private async ownersIn(range: ByteRange, definition: Definition, wanted: UniqueEntry): Promise<Uint8Array[]> {
    const keys: Uint8Array[] = []
    for await (const page of pagesOf(this.core, range, documentsAtOnce))
      for (const row = new EntryReader(page); row.next();)
        if (isOwner(row, definition, wanted)) keys.push(row.key().slice())
    return keys
  }

  /** The work goes on after a writer has given up, so that its next attempt finds it done. */
  private async awaited<T>(work: Promise<T>, writer: UniqueWriter): Promise<T> {
    const clock = timeoutClock(this.core.clock)
    for (;;) {
      const sinceMs = clock.now()
      const done = (await endsWithin(clock, askMs, work)) && { value: await work }
      writer.hasWaited(clock.now() - sinceMs)
      if (done) return done.value
    }
  }
}

/**
 * Skips documents that await migration, which `reserved-values.ts` checks (K13). Only entries with
 * a missing column contain the id.
 */
const entriesOf = (row: EntryReader, definition: Definition, index: StoredIndex): readonly Uint8Array[] =>
  isOutdated(row, definition) ? [] : entryKeys(index, storedFields(row, definition.name), noId)

const noId = new Uint8Array(0)

const isOwner = (row: EntryReader, definition: Definition, { index, entry }: UniqueEntry): boolean =>
  entriesOf(row, definition, index).some(one => equalBytes(one, entry))

function addsValue(declared: DeclaredIndex, id: Uint8Array, former: Fields | undefined, document: Fields): boolean {
  const index = { ...declared, number: 0 }
  const before = former === undefined ? [] : entryKeys(index, former, id)
  return entryKeys(index, document, id).some(
    entry => !hasMissingColumn(entry, index) && !before.some(one => equalBytes(one, entry)),
  )
}

function includes(sorted: Int32Array, wanted: number): boolean {
  let low = 0
  for (let high = sorted.length; low < high;) {
    const middle = (low + high) >> 1
    if (sorted[middle]! < wanted) low = middle + 1
    else high = middle
  }
  return sorted[low] === wanted
}
