/**
 * Entries on their way from the engine to the caller, packed into one buffer. A typed array for
 * each key and value would cost more than the lookup, and cloning a message has a cost per buffer.
 *
 * Format of an entry: varint 0 if the requested key is absent, otherwise
 *   varint length of the key + 1 | key | 7 bytes version, most significant first | varint length of
 *   the value | value
 * (varint: `base/byte-codec.ts`). `EntryReader` treats malformed bytes as a bug, so data from
 * outside must pass `isPacked` first.
 */
import { assert } from '../../base/assert.ts'
import { ByteReader } from '../../base/byte-codec.ts'
import { copyBytes, viewOf } from '../../base/bytes.ts'
import { type Timestamp, timestamp } from '../../base/ids.ts'
import { checkStored, headBytes, versionText } from '../../engine/raft-group/versioned.ts'
import { type LongValue, nothing, type Row } from '../../engine/storage/engine.ts'
import { sharedBytesMax as packedBytesMax, startOfBytes } from '../encoding/value-decode.ts'

type StoredValue = Pick<Row, 'value' | 'valueFrom' | 'valueTo'>

export interface PackedEntries {
  readonly count: number
  /** May be a view into a larger buffer: copy it before cloning or transferring it. */
  readonly bytes: Uint8Array
  /**
   * Values that are long byte arrays, decoded, by the position of their entry, whose value in
   * `bytes` is empty. Only for callers in this realm that ask for it (`CoreScan.apart`): it saves
   * them two copies.
   */
  readonly apart?: readonly (Uint8Array | undefined)[] | undefined
}

const versionBytes = 7
const noBytes: Uint8Array = new Uint8Array(0)
const lengthBytesMax = 5
const copyByHandMax = 128
/** Results are packed in slabs of this size, or in a larger buffer that grows. */
const slabBytes = 1 << 16
/**
 * Shorter results stay in the slab, because allocating an array for each would cost more than
 * filling it. Longer ones are copied, and the slab is used again.
 */
const ownBytesMin = 4096
/**
 * The buffer of the last large result, kept for the next one: allocating fresh memory costs more
 * than filling it.
 */
let spare = noBytes
const spareBytesMax = 4 * 1024 * 1024

/**
 * The buffer of the last copied value, usually the memory of a page cache. All packers share it,
 * because each idle one would otherwise retain memory that its cache has given up.
 */
let source: { readonly bytes: Uint8Array; readonly view: DataView } | undefined

/** Call it when a database closes, so that its page cache can be garbage-collected. */
export function releasePackerSource(): void {
  source = undefined
}

/** Reusable. Packed results stay valid. */
export class EntryPacker {
  count = 0
  private buffer: Uint8Array = new Uint8Array(1024)
  private view = viewOf(this.buffer)
  /** Start of the entries that are being packed. */
  private start = 0
  private used = 0
  private apart: Uint8Array[] | undefined
  private apartBytes = 0
  /** The head of the last long value. */
  private readonly head = new Uint8Array(headBytes)

  get bytes(): number {
    return this.used - this.start + this.apartBytes
  }

  /** Discards the entries that are being packed. */
  reset(): void {
    this.count = 0
    this.used = this.start
    this.apart = undefined
    this.apartBytes = 0
  }

  absent(): void {
    this.reserve(1)
    this.buffer[this.used++] = 0
    this.count++
  }

  /** The key is `key[0, keyTo)`, the value `value[valueFrom, valueTo)`. */
  add(key: Uint8Array, keyTo: number, version: number, value: Uint8Array, valueFrom: number, valueTo: number): void {
    this.reserve(keyTo + valueTo - valueFrom + 2 * lengthBytesMax + versionBytes)
    this.length(keyTo + 1)
    this.copy(key, 0, keyTo)
    const { buffer } = this
    const at = this.used
    let low = version % 0x1_0000_0000
    let high = (version - low) / 0x1_0000_0000
    for (let i = 6; i > 2; i--) {
      buffer[at + i] = low
      low >>>= 8
    }
    for (let i = 2; i >= 0; i--) {
      buffer[at + i] = high
      high >>>= 8
    }
    this.used = at + versionBytes
    this.length(valueTo - valueFrom)
    this.copyValue(value, valueFrom, valueTo)
    this.count++
  }

  /**
   * Adds a row whose long value the engine has left where it is, and keeps long byte arrays apart.
   * With `keysOnly`, reads only the version.
   * @throws HarmonyError CORRUPT if the row is damaged.
   */
  addLong(key: Uint8Array, keyTo: number, long: LongValue, keysOnly: boolean): void {
    const { head } = this
    /** Where the content of the byte array begins; 0 for other values. */
    let content = nothing
    const value = long.read((bytes, from, _, length) => {
      checkStored(bytes, from, from + length)
      for (let i = 0; i < headBytes; i++) head[i] = bytes[from + i]!
      if (keysOnly) return nothing
      content = startOfBytes(bytes, from + headBytes, from + length) - from
      if (content < 0 || length - content <= packedBytesMax) content = 0
      return content
    })
    if (content === 0) return this.addRow(key, keyTo, { value, valueFrom: 0, valueTo: value.length }, false)
    if (!keysOnly) {
      this.apart ??= []
      this.apart[this.count] = value
      this.apartBytes += value.length
    }
    this.addRow(key, keyTo, { value: head, valueFrom: 0, valueTo: headBytes }, true)
  }

  /**
   * Adds a row of the engine; with `keysOnly`, without its value.
   * @throws HarmonyError CORRUPT if the row is damaged.
   */
  addRow(key: Uint8Array, keyTo: number, { value, valueFrom, valueTo }: StoredValue, keysOnly: boolean): void {
    checkStored(value, valueFrom, valueTo)
    const from = keysOnly ? valueTo : valueFrom + headBytes
    this.reserve(keyTo + valueTo - from + 2 * lengthBytesMax + versionBytes)
    this.length(keyTo + 1)
    this.copy(key, 0, keyTo)
    const { buffer } = this
    // The head of a stored value ends with the timestamp, its lowest byte first.
    for (let i = valueFrom + versionBytes; i > valueFrom; i--) buffer[this.used++] = value[i]!
    this.length(valueTo - from)
    this.copyValue(value, from, valueTo)
    this.count++
  }

  finish(): PackedEntries {
    const { count, apart } = this
    this.count = 0
    const bytes = this.finishBytes()
    if (apart === undefined) return { count, bytes }
    this.apart = undefined
    this.apartBytes = 0
    return { count, bytes, apart }
  }

  private finishBytes(): Uint8Array {
    const { buffer, start, used } = this
    if (used - start < ownBytesMin) {
      this.start = used
      return buffer.subarray(start, used)
    }
    const bytes = copyBytes(buffer, start, used)
    this.used = start
    if (buffer.length > slabBytes) {
      // If a longer read was interrupted, the buffer has earlier results, which are still in use.
      if (start === 0 && buffer.length <= spareBytesMax) spare = buffer
      this.take(new Uint8Array(slabBytes), 0)
    }
    return bytes
  }

  private copy(bytes: Uint8Array, from: number, to: number): void {
    const { buffer } = this
    let at = this.used
    for (let i = from; i < to; i++) buffer[at++] = bytes[i]!
    this.used = at
  }

  /** Copies short values in a loop, four bytes at a time, because a native call costs more. */
  private copyValue(bytes: Uint8Array, from: number, to: number): void {
    if (to - from > copyByHandMax) {
      this.buffer.set(bytes.subarray(from, to), this.used)
      this.used += to - from
      return
    }
    if (bytes !== source?.bytes) source = { bytes, view: viewOf(bytes) }
    const { view } = this
    const sourceView = source.view
    const wideTo = to - 3
    let at = this.used
    let i = from
    for (; i < wideTo; i += 4) {
      view.setInt32(at, sourceView.getInt32(i))
      at += 4
    }
    this.used = at
    this.copy(bytes, i, to)
  }

  private length(value: number): void {
    let rest = value
    while (rest > 0x7f) {
      this.buffer[this.used++] = 0x80 | (rest & 0x7f)
      rest >>>= 7
    }
    this.buffer[this.used++] = rest
  }

  private reserve(more: number): void {
    if (this.used + more <= this.buffer.length) return
    const begun = this.used - this.start
    const needed = begun + more
    let larger = spare
    if (needed > slabBytes / 2 && needed <= spare.length) spare = noBytes
    else larger = new Uint8Array(needed <= slabBytes / 2 ? slabBytes : 2 * needed)
    larger.set(this.buffer.subarray(this.start, this.used))
    this.take(larger, begun)
  }

  private take(buffer: Uint8Array, used: number): void {
    this.buffer = buffer
    this.view = viewOf(buffer)
    this.start = 0
    this.used = used
  }
}

/** The largest buffer that values may share. A page of small entries takes half of this. */
const sharedBytesMax = 1 << 21

/**
 * Values may be views of one shared array if there are several. The size limit keeps a small value
 * from retaining a large buffer.
 */
export const mayShare = ({ count, bytes }: PackedEntries): boolean => count > 1 && bytes.length <= sharedBytesMax

/**
 * Returns the entries in a buffer of their own, so that values can be views of it, and it can be
 * transferred to another thread.
 */
export function ownEntries(entries: PackedEntries): PackedEntries {
  const { count, bytes, apart } = entries
  if (bytes.length === bytes.buffer.byteLength) return entries
  return apart === undefined ? { count, bytes: copyBytes(bytes) } : { count, bytes: copyBytes(bytes), apart }
}

/** Iterates over packed entries. Positions are offsets into `bytes`. */
export class EntryReader {
  readonly bytes: Uint8Array
  /** Whether the current entry exists. */
  present = false
  keyFrom = 0
  keyTo = 0
  valueFrom = 0
  valueTo = 0
  private left: number
  private at = 0
  private readonly count: number
  private readonly apart: PackedEntries['apart']

  constructor({ count, bytes, apart }: PackedEntries) {
    this.bytes = bytes
    this.left = count
    this.count = count
    this.apart = apart
  }

  /** The current entry's value, if it is kept apart. */
  get valueApart(): Uint8Array | undefined {
    return this.apart?.[this.count - this.left - 1]
  }

  /** Returns false at the end. */
  next(): boolean {
    if (this.left === 0) {
      assert(this.at === this.bytes.length, 'packed entries end with their buffer')
      return false
    }
    this.left--
    const keyLength = this.length()
    this.present = keyLength > 0
    if (!this.present) return true
    this.keyFrom = this.at
    this.keyTo = this.at + keyLength - 1
    this.at = this.keyTo + versionBytes
    const valueLength = this.length()
    this.valueFrom = this.at
    this.valueTo = this.at + valueLength
    this.at = this.valueTo
    assert(this.at <= this.bytes.length, 'packed entries lie within their buffer')
    return true
  }

  /** True at the last entry or past it. */
  get finished(): boolean {
    return this.left === 0
  }

  /** Returns a copy. */
  key(): Uint8Array {
    return copyBytes(this.bytes, this.keyFrom, this.keyTo)
  }

  /** The entry must be present. */
  version(): string {
    const { bytes, keyTo: at } = this
    const high = (bytes[at]! << 16) | (bytes[at + 1]! << 8) | bytes[at + 2]!
    const middle = (bytes[at + 3]! << 8) | bytes[at + 4]!
    return versionText(high * 0x1_0000 + middle, (bytes[at + 5]! << 8) | bytes[at + 6]!)
  }

  /** The version as a number, 0 for an absent entry. */
  timestamp(): Timestamp {
    if (!this.present) return timestamp(0)
    const { bytes, keyTo: at } = this
    const high = (bytes[at]! << 16) | (bytes[at + 1]! << 8) | bytes[at + 2]!
    const low = (bytes[at + 3]! << 24) | (bytes[at + 4]! << 16) | (bytes[at + 5]! << 8) | bytes[at + 6]!
    return timestamp(high * 0x1_0000_0000 + (low >>> 0))
  }

  private length(): number {
    let value = 0
    let scale = 1
    for (let i = 0; i < lengthBytesMax; i++) {
      const byte = this.bytes[this.at++] ?? 0x80
      value += (byte & 0x7f) * scale
      if (byte < 0x80) return value
      scale *= 0x80
    }
    assert(false, 'a length in packed entries has five bytes at most')
  }
}

/**
 * Checks untrusted data: returns whether an `EntryReader` can iterate over it.
 * @param absent Whether absent entries are allowed.
 */
export function isPacked({ count, bytes }: PackedEntries, absent: boolean): boolean {
  const reader = new ByteReader(bytes)
  if (count > bytes.length) return false
  for (let i = 0; i < count && !reader.failed; i++) {
    const keyLength = reader.varint()
    if (keyLength === 0) {
      if (!absent) return false
      continue
    }
    reader.raw(keyLength - 1 + versionBytes)
    reader.bytes()
  }
  return reader.done()
}

/** The keys of these entries. */
export function keysOf(entries: PackedEntries): readonly Uint8Array[] {
  const reader = new EntryReader(entries)
  const keys: Uint8Array[] = []
  while (reader.next()) keys.push(reader.key())
  return keys
}

/** There must be an entry. */
export function lastKey(entries: PackedEntries): Uint8Array {
  const reader = new EntryReader(entries)
  while (!reader.finished) reader.next()
  return reader.key()
}

/** The newest version among these entries. */
export function newestIn(entries: PackedEntries): Timestamp {
  const reader = new EntryReader(entries)
  let newest = timestamp(0)
  while (reader.next()) if (reader.timestamp() > newest) newest = reader.timestamp()
  return newest
}
