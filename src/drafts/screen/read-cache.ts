/**
 * What the live results of a guest have read from its host, kept up to date by their feed. A key or
 * range is valid while the feed watches it, or until the feed passes the version of its read.
 */
import { type ByteRange, compareBytes, concatBytes, copyBytes, keySuccessor } from '../../base/bytes.ts'
import { keyText } from '../../base/key-map.ts'
import { cacheMiss } from '../../core/cache-miss.ts'
import { collectionsTag } from '../../core/encoding/range.ts'
import { EntryPacker, EntryReader, type PackedEntries } from '../../core/entries.ts'
import type { CorePage, CoreScan } from '../../core/ports.ts'
import { RangeSet } from '../../core/range-set.ts'
import type { CoreBatch } from '../../core/watch-batches.ts'
import { coveredBy } from '../../database/transaction/merged-page.ts'
import { outboxOf } from '../send/executed-watermark.ts'

interface Entry {
  readonly key: Uint8Array
  /** The version of its last write. 0: it is absent. */
  readonly at: number
  /** The version that readers get in place of `at`. 0: a draft has written it. */
  readonly timestamp?: number
  /** Undefined if it is absent, or only its key was read. */
  readonly value: Uint8Array | undefined
  /** The version of the state in which it was seen. */
  readonly asOf: number
}

/** What a commit has replaced. */
interface Undo {
  readonly version: number
  readonly entry: Entry
}

interface Scanned {
  readonly keys: RangeSet
  readonly asOf: number
}

const bytesMax = 64 * 1024 * 1024
const sizeOf = (entry: Entry | undefined): number => (entry === undefined ? 0 : 256 + (entry.value?.length ?? 0))
const noBytes = new Uint8Array()
/** No host stores rows of the collections that drafts create (`withProvisional`). */
const provisional: Scanned = {
  keys: new RangeSet([{ from: Uint8Array.of(collectionsTag, 0xf0), to: Uint8Array.of(collectionsTag + 1) }]),
  asOf: 0,
}

/** The name of the snapshot that the cache answers. */
export const cachedName = 'cached'
/** The name under which drafts read the cache as of its checkpoint. */
export const checkpointName = 'checkpoint'

/** No other key lies between a stored one and this end, which the range of `liveOne` has. */
export const endOfRow = (key: Uint8Array): Uint8Array =>
  key[0] === collectionsTag ? concatBytes(key, Uint8Array.of(0xff)) : keySuccessor(key)

export class ReadCache {
  /** The feed has delivered all commits up to this version. Undefined before the first watch. */
  version: number | undefined
  private readonly entries = new Map<string, Entry>()
  private readonly scans = new Map<string, Scanned>()
  /** Reads of states that the feed has not reached. */
  private early: { readonly asOf: number; readonly add: () => void }[] = []
  private watched = new RangeSet([])
  private bytes = 0
  /** The newest version of which it is known which drafts it contains. */
  checkpoint = 0
  private watermark: Entry | undefined
  /** By key, the commits after the checkpoint, oldest first. */
  private readonly undo = new Map<string, Undo[]>()

  setCheckpoint(version: number): void {
    this.checkpoint = Math.max(this.checkpoint, version)
    for (const [name, all] of this.undo) {
      while (all.length > 0 && all[0]!.version <= version) this.bytes -= sizeOf(all.shift()!.entry)
      if (all.length === 0) this.undo.delete(name)
    }
  }

  private atCheckpoint(entry: Entry): Entry {
    return this.undo.get(keyText(entry.key))?.[0]?.entry ?? entry
  }

  addKeys(keys: readonly Uint8Array[], entries: PackedEntries, asOf: number): void {
    const reader = new EntryReader(entries)
    const found = keys.map(key => {
      reader.next()
      return entryAt(reader, copyBytes(key), asOf, reader.present)
    })
    this.add(found, asOf)
  }

  addPage(request: CoreScan, page: CorePage, asOf: number): void {
    const found: Entry[] = []
    for (const reader = new EntryReader(page.entries); reader.next(); )
      found.push(entryAt(reader, reader.key(), asOf, !request.keysOnly))
    this.add(found, asOf, coveredBy(request, page))
  }

  addCommit({ version, ops }: CoreBatch): void {
    for (const op of ops) {
      const value = op.type === 'put' ? copyBytes(op.value) : undefined
      const [key, name] = [copyBytes(op.key), keyText(op.key)]
      const entry = this.entries.get(name) ?? { key, at: 0, value: undefined, asOf: 0 }
      if (version > Math.max(this.checkpoint, entry.asOf)) {
        if (!this.undo.has(name)) this.undo.set(name, [])
        this.undo.get(name)!.push({ version, entry })
        this.bytes += sizeOf(entry)
      }
      this.set({ key, at: value === undefined ? 0 : version, value, asOf: version })
    }
    this.advance(version)
  }

  /** Corrects the version of a key whose change came as a commit, but was none. */
  setTimestamp(key: Uint8Array, timestamp: number): void {
    const entry = this.entries.get(keyText(key))
    if (entry !== undefined) this.entries.set(keyText(key), { ...entry, timestamp })
  }

  advance(version: number): void {
    this.version = Math.max(this.version ?? 0, version)
    const { early } = this
    this.early = early.filter(({ asOf }) => asOf > version)
    for (const { asOf, add } of early) if (asOf <= version) add()
  }

  /** The feed continues with these ranges after this version. */
  watch(ranges: readonly ByteRange[], since: number): void {
    const before = since <= (this.version ?? 0) ? this.watched : new RangeSet([])
    const now = new RangeSet(ranges)
    this.watched = now
    this.version = since
    this.advance(since)
    for (const [name, entry] of this.entries) {
      if (entry.asOf >= since || (before.has(entry.key) && now.has(entry.key))) continue
      this.entries.delete(name)
      this.bytes -= sizeOf(entry)
    }
    for (const [name, { keys, asOf }] of this.scans)
      if (asOf < since && !(before.covers(keys) && now.covers(keys))) this.scans.delete(name)
  }

  /** @throws A cache miss. */
  getMany(keys: readonly Uint8Array[], snapshot: string): PackedEntries {
    const scans = this.validScans()
    const found = keys.map(key => {
      const entry = this.entries.get(keyText(key))
      if (outboxOf(key) !== undefined) return this.watermark
      if (snapshot === checkpointName && entry?.asOf === this.checkpoint) return entry
      if (entry !== undefined && this.isValid(entry, scans))
        return snapshot === checkpointName ? this.atCheckpoint(entry) : entry
      if (scans.some(scan => scan.keys.has(key))) return undefined
      throw cacheMiss()
    })
    return pack(found, false)
  }

  /** A page ends where the cached part of the range does. @throws A cache miss. */
  scan(request: CoreScan): Omit<CorePage, 'snapshot'> {
    const { reverse, limit, keysOnly } = request
    const scans = this.validScans()
    const rest = coveredBy(request, { entries: pack([], true), done: true, snapshot: '' })
    const wanted = new RangeSet([rest])
    const within = [...this.entries.values()]
      .filter(entry => wanted.has(entry.key) && this.isValid(entry, scans))
      .map(entry => (request.snapshot === checkpointName ? this.atCheckpoint(entry) : entry))
    const known = new RangeSet([
      ...scans.flatMap(({ keys }) => keys.ranges),
      ...within.map(({ key, at }) => ({ from: key, to: at > 0 ? endOfRow(key) : keySuccessor(key) })),
    ])
    const isReached = ({ key }: Entry): boolean =>
      known.covers(new RangeSet([reverse ? { ...rest, from: key } : { ...rest, to: keySuccessor(key) }]))
    const found = within.filter(entry => entry.at > 0 && isReached(entry))
    found.sort((a, b) => compareBytes(a.key, b.key) * (reverse ? -1 : 1))
    const done = found.length <= limit && known.covers(wanted)
    if (!done && found.length === 0) throw cacheMiss()
    return { entries: pack(found.slice(0, limit), keysOnly), done }
  }

  private validScans(): readonly Scanned[] {
    const isValid = ({ keys, asOf }: Scanned): boolean => asOf === this.version || this.watched.covers(keys)
    return [provisional, ...[...this.scans.values()].filter(isValid)]
  }

  /** A later scan would have renewed the entry if its key was still there. */
  private isValid({ key, asOf }: Entry, scans: readonly Scanned[]): boolean {
    if (scans.some(scan => scan.asOf > asOf && scan.keys.has(key))) return false
    return asOf === this.version || this.watched.has(key)
  }

  private add(entries: readonly Entry[], asOf: number, range?: ByteRange): void {
    const add = (): void => {
      if (range !== undefined) {
        const name = JSON.stringify([range.from, range.to].map(key => key && keyText(key)))
        this.scans.set(name, { keys: new RangeSet([range]), asOf })
      }
      for (const entry of entries) this.set(entry)
    }
    if (asOf <= (this.version ?? asOf)) add()
    else this.early.push({ asOf, add })
  }

  private set(seen: Entry): void {
    if (outboxOf(seen.key) !== undefined && seen.asOf >= this.checkpoint) {
      this.watermark = seen
      this.setCheckpoint(seen.asOf)
    }
    const name = keyText(seen.key)
    const old = this.entries.get(name)
    if (old !== undefined && old.asOf > seen.asOf) return
    const entry = old?.at === seen.at ? { ...seen, value: seen.value ?? old.value } : seen
    this.entries.set(name, entry)
    this.bytes += sizeOf(entry) - sizeOf(old)
    if (this.bytes <= bytesMax) return
    this.entries.clear()
    this.scans.clear()
    this.undo.clear()
    this.bytes = 0
  }
}

function entryAt(reader: EntryReader, key: Uint8Array, asOf: number, hasValue: boolean): Entry {
  const value = hasValue ? copyBytes(reader.bytes, reader.valueFrom, reader.valueTo) : undefined
  const timestamp = reader.present ? reader.timestamp() : 0
  // The entry with the serial of the last applied draft has no version of its own.
  return { key, at: reader.present ? timestamp || asOf : 0, timestamp, value, asOf }
}

function pack(entries: readonly (Entry | undefined)[], keysOnly: boolean): PackedEntries {
  const packer = new EntryPacker()
  for (const entry of entries) {
    const value = keysOnly ? noBytes : entry?.value
    if (entry === undefined || entry.at === 0) packer.absent()
    else if (value === undefined) throw cacheMiss()
    else packer.add(entry.key, entry.key.length, entry.timestamp ?? entry.at, value, 0, value.length)
  }
  return packer.finish()
}
