/**
 * A LogFile in IndexedDB. Each sync is one strict transaction: it stores the bytes appended since
 * the last one as one record (several if they exceed 60 KiB), applies cuts, and records start and
 * end. So a crash always leaves exactly the state of a sync.
 *
 * Where the log's bytes are, by offset:
 *
 *   start … records in IndexedDB … | being written (`writing`) | appended since (`fresh`) … end
 *
 * Invariants
 * - `fresh` begins at `storedEnd` and ends at `end`. `writing` ends at `storedEnd`, unless a cut
 *   has moved that back into it.
 * - Records at or across `storedEnd` are stale: `cut` records from where, and the next transaction
 *   deletes or trims them first.
 * - Memory holds only what is not durable yet.
 *
 * Caveat: appends that were not synced are lost with the object, even after `close`.
 */
import { assert } from '../../../../../src/base/assert.ts'
import type { HarmonyError } from '../../../../../src/base/errors.ts'
import { damagedStorage, readOutsideLog, shownLog } from '../../../../../src/base/storage-errors.ts'
import type { Completion, Done, LogFile } from '../../../../../src/platform.ts'
import {
  type Connection,
  fireAndForget,
  type LogRecord,
  type ReadTransaction,
  rangeFrom,
  valueBytesMax,
  type WriteTransaction,
} from './connection.ts'
import { FileCalls } from './file-calls.ts'

interface Piece {
  readonly at: number
  readonly bytes: Uint8Array
}

/**
 * @param stored The log's record, or the start of a new log.
 * @throws HarmonyError CORRUPT, QUOTA, STORAGE_LOST.
 */
export async function openLogFile(
  connection: Connection,
  name: string,
  stored: LogRecord | number,
  onClosed: () => void,
): Promise<IndexedDbLogFile> {
  if (typeof stored !== 'number' && stored.end > stored.start) {
    const last = await connection.read(['log'], transaction => recordBefore(transaction, name, stored.end))
    const found = last === undefined ? stored.start : last.at + last.bytes.length
    if (found < stored.end) throw damaged(name, `it should end at ${stored.end}, but ends at ${found}`)
  }
  return new IndexedDbLogFile(connection, name, stored, onClosed)
}

export class IndexedDbLogFile implements LogFile {
  private readonly connection: Connection
  private readonly name: string
  private readonly calls: FileCalls
  private from: number
  private storedEnd: number
  private to: number
  private writing: readonly Piece[] = []
  private fresh: Piece[] = []
  private cut: number | undefined
  /** The file's name is durable. */
  private known: boolean
  private startMoved = false

  constructor(connection: Connection, name: string, stored: LogRecord | number, onClosed: () => void) {
    this.connection = connection
    this.name = name
    this.known = typeof stored !== 'number'
    this.from = typeof stored === 'number' ? stored : stored.start
    this.storedEnd = typeof stored === 'number' ? stored : stored.end
    this.to = this.storedEnd
    this.calls = new FileCalls(connection, done => this.startSync(done), onClosed)
  }

  get start(): number {
    return this.from
  }

  get end(): number {
    return this.to
  }

  append(bytes: Uint8Array): void {
    const refusal = this.calls.refusal()
    if (refusal?.code === 'CLOSED' || bytes.length === 0) return
    if (refusal === undefined) this.fresh.push({ at: this.to, bytes })
    this.to += bytes.length
  }

  sync(done: Done): void {
    this.calls.sync(done)
  }

  read(offset: number, length: number, done: Completion<Uint8Array>): void {
    const refusal = this.calls.refusal() ?? readOutsideLog(this.name, this, offset, length)
    if (refusal !== undefined) return this.calls.answer({ ok: false, error: refusal }, done)
    const bytes = new Uint8Array(length)
    const inMemoryFrom = this.copyFromMemory(offset, bytes)
    if (inMemoryFrom <= offset) return this.calls.answer({ ok: true, value: bytes }, done)
    const stored = bytes.subarray(0, Math.min(length, inMemoryFrom - offset))
    const filled = this.connection.read(['log'], transaction => fill(transaction, this.name, offset, stored))
    this.calls.answerAfter(filled, bytes, done)
  }

  /** A failed transaction leaves nothing that could be read. */
  rewrite(): void {}

  truncate(end: number): void {
    assert(end >= this.from && end <= this.to, 'a log is truncated between its start and its end')
    if (this.calls.refusal() !== undefined) return
    this.to = end
    this.fresh = before(this.fresh, end)
    if (end >= this.storedEnd) return
    this.storedEnd = end
    this.cut = Math.min(this.cut ?? end, end)
  }

  dropFront(offset: number): void {
    assert(offset >= 0 && offset <= this.to, 'dropFront stays within the log')
    if (this.calls.refusal() !== undefined) return
    // Bytes that no transaction has stored yet stay: their record would begin before the start.
    const start = Math.min(offset, this.storedEnd)
    if (start <= this.from) return
    this.from = start
    this.startMoved = true
  }

  /** A browser frees the space of deleted records only when it compacts its own files. */
  spaceFor(appendedBytes: number): number {
    return appendedBytes
  }

  close(done: Done): void {
    this.calls.close(done)
  }

  /**
   * Copies the part of the range that is in memory. Returns the offset from which memory has
   * everything.
   */
  private copyFromMemory(offset: number, bytes: Uint8Array): number {
    const end = offset + bytes.length
    for (const pieces of [before(this.writing, this.storedEnd), this.fresh]) {
      for (const piece of pieces) {
        const from = Math.max(offset, piece.at)
        const to = Math.min(end, piece.at + piece.bytes.length)
        if (from < to) bytes.set(piece.bytes.subarray(from - piece.at, to - piece.at), from - offset)
      }
    }
    const first = before(this.writing, this.storedEnd)[0]?.at ?? this.storedEnd
    return bytes.length === 0 ? offset : first
  }

  private startSync(done: (error: HarmonyError | undefined) => void): void {
    const { cut, fresh, startMoved } = this
    if (fresh.length === 0 && cut === undefined && !startMoved && this.known) return done(undefined)
    this.cut = undefined
    this.writing = fresh
    this.fresh = []
    this.storedEnd = this.to
    this.startMoved = false
    this.known = true
    const record: LogRecord = { kind: 'log', start: this.from, end: this.to }
    this.connection
      .write(['files', 'log'], async transaction => {
        if (cut !== undefined) await trim(transaction, this.name, cut)
        for (const { at, bytes } of valuesOf(fresh)) {
          fireAndForget(transaction.objectStore('log').put(bytes, [this.name, at]))
        }
        if (startMoved) await forget(transaction, this.name, record.start)
        fireAndForget(transaction.objectStore('files').put(record, this.name))
      })
      .then(error => {
        this.writing = []
        done(error)
      })
  }
}

/** The pieces' bytes below `end`. */
function before(pieces: readonly Piece[], end: number): Piece[] {
  const kept: Piece[] = []
  for (const { at, bytes } of pieces) {
    if (at >= end) break
    kept.push(at + bytes.length <= end ? { at, bytes } : { at, bytes: bytes.subarray(0, end - at) })
  }
  return kept
}

/**
 * Joins adjacent pieces into values of at most 60 KiB, each in its own buffer: IndexedDB would
 * store a view together with its whole buffer.
 */
function valuesOf(pieces: readonly Piece[]): Piece[] {
  const first = pieces[0]
  if (first === undefined) return []
  const values: Piece[] = []
  const last = pieces[pieces.length - 1]!
  let left = last.at + last.bytes.length - first.at
  let at = first.at
  let value = new Uint8Array(Math.min(left, valueBytesMax))
  let filled = 0
  for (const { bytes } of pieces) {
    let taken = 0
    while (taken < bytes.length) {
      const part = bytes.subarray(taken, taken + value.length - filled)
      value.set(part, filled)
      taken += part.length
      filled += part.length
      if (filled < value.length) continue
      values.push({ at, bytes: value })
      at += filled
      left -= filled
      value = new Uint8Array(Math.min(left, valueBytesMax))
      filled = 0
    }
  }
  return values
}

/** The last record that begins before `at`, if any. */
async function recordBefore(
  transaction: ReadTransaction | WriteTransaction,
  name: string,
  at: number,
): Promise<Piece | undefined> {
  if (at === 0) return undefined
  const range = IDBKeyRange.bound([name, 0], [name, at], false, true)
  const cursor = await transaction.objectStore('log').openCursor(range, 'prev')
  return cursor === null ? undefined : pieceOf(name, cursor.key, cursor.value)
}

/** Removes all bytes from `cut` on. */
async function trim(transaction: WriteTransaction, name: string, cut: number): Promise<void> {
  const store = transaction.objectStore('log')
  fireAndForget(store.delete(rangeFrom(name, cut)))
  const last = await recordBefore(transaction, name, cut)
  if (last === undefined || last.at + last.bytes.length <= cut) return
  fireAndForget(store.put(last.bytes.slice(0, cut - last.at), [name, last.at]))
}

/** Removes the records that end before `start`. */
async function forget(transaction: WriteTransaction, name: string, start: number): Promise<void> {
  const first = await recordBefore(transaction, name, start)
  if (first === undefined) return
  const goneTo = first.at + first.bytes.length <= start ? start : first.at
  if (goneTo === 0) return
  fireAndForget(transaction.objectStore('log').delete(IDBKeyRange.bound([name, 0], [name, goneTo], false, true)))
}

/** @throws HarmonyError CORRUPT if a record is missing. */
async function fill(transaction: ReadTransaction, name: string, offset: number, target: Uint8Array): Promise<void> {
  const end = offset + target.length
  const store = transaction.objectStore('log')
  const range = IDBKeyRange.bound([name, 0], [name, offset])
  const first = await store.openKeyCursor(range, 'prev')
  if (first === null) throw damaged(name, `the record with byte ${offset} is missing`)
  const records = IDBKeyRange.bound(first.key, [name, end], false, true)
  const [keys, values] = await Promise.all([store.getAllKeys(records), store.getAll(records)])
  let at = offset
  keys.forEach((key, i) => {
    const piece = pieceOf(name, key, values[i])
    if (at >= end) return
    if (piece.at > at || piece.at + piece.bytes.length <= at)
      throw damaged(name, `the record with byte ${at} is missing`)
    const part = piece.bytes.subarray(at - piece.at, end - piece.at)
    target.set(part, at - offset)
    at += part.length
  })
  if (at < end) throw damaged(name, `the record with byte ${at} is missing`)
}

function pieceOf(name: string, key: unknown, value: unknown): Piece {
  const at = Array.isArray(key) ? (key[1] as unknown) : undefined
  if (typeof at !== 'number' || !(value instanceof Uint8Array)) throw damaged(name, 'a record has the wrong type')
  return { at, bytes: value }
}

function damaged(name: string, how: string): HarmonyError {
  return damagedStorage(`${shownLog(name)} in IndexedDB is damaged: ${how}`)
}
