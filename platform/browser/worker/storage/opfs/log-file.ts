/**
 * A LogFile over OPFS files named `<name>.<number, at least 8 digits>.log`.
 *
 * A power failure can undo the creation of a file, whatever was flushed (`name-age.ts`). So the log
 * goes on in the next file, its *spare*, only once that is known to be old. Until then the last
 * file grows. If little of a log is still needed, as after a checkpoint of a lone peer, that rest
 * *shifts* to the start of its file instead. This frees the front without any new name.
 *
 * Format of a file, integers little-endian: a head of 4096 bytes, then data to the end of the file.
 *      0     8  magic "HrmyOpf\n"
 *      8     4  format version, 1
 *     12     4  CRC-32C of bytes 0…63 with zeros here
 *     16     8  log offset of the first data byte
 *     24     8  number, as in the name
 *     32     1  1 if the file has shifted, and so those before it are left over. 0.11 ignores it
 *     33    31  zeros
 *     64  4032  the name of the file in ASCII (`reserved-files.ts`), then zeros. 0.11 wrote none
 * A spare has zeros in place of the first 64 bytes, and then its age.
 *
 * Invariants
 * - Files are contiguous: each begins at the log offset where the previous one ends. There is
 *   always at least one.
 * - A file's head is written only after the previous file has been flushed. So a file without a
 *   head holds nothing that was acknowledged, and a file with a head after a predecessor that is
 *   too short means damage.
 * - `truncate` has cut the files on the device before it returns (LOG4).
 * - The front is freed only after a sync that covers everything appended before `dropFront`. Files
 *   are removed lowest first.
 *
 * Caveat: a lost last file looks like one that never existed. The log's owner keeps a mark to tell
 * them apart.
 */
import { assert } from '../../../../../src/base/assert.ts'
import { ByteReader, ByteWriter } from '../../../../../src/base/byte-codec.ts'
import { equalBytes } from '../../../../../src/base/bytes.ts'
import { crc32c } from '../../../../../src/base/checksum.ts'
import { HarmonyError } from '../../../../../src/base/errors.ts'
import { damagedStorage, readOutsideLog, shownLog } from '../../../../../src/base/storage-errors.ts'
import { SyncQueue } from '../../../../../src/base/sync-queue.ts'
import type { Completion, Done, LogFile } from '../../../../../src/platform.ts'
import { Changes } from './changes.ts'
import type { FileWatch } from './file-watch.ts'
import { openHandle, opfsError, readFully, rewriteBytes, whenFree, writeFully } from './handles.ts'
import { NameAge } from './name-age.ts'
import type { Shortage, StoreLog } from './shortage.ts'
import { nextTurn } from './turns.ts'

const headBytes = 4096
const usedHeadBytes = 64
const magic = new Uint8Array([0x48, 0x72, 0x6d, 0x79, 0x4f, 0x70, 0x66, 0x0a])
const version = 1
const mib = 1024 * 1024
/** A log goes on in an old spare before a file exceeds this. It gets the spare at half of it. */
const dataBytesMax = 16 * mib - headBytes
/** A shift blocks the thread, so it copies little, and only to free several times as much. */
const shift = { copiedBytesMax: 8 * mib, freedBytesMin: mib, gainMin: 3 } as const
/** The write-ahead log, in any generation of a store. */
const storeLogForm = /^log(-|$)/
const nameForm = /^([a-z0-9-]{1,32})\.(\d{8,15})\.log$/

interface OpenFile {
  readonly number: number
  readonly name: string
  readonly handle: FileSystemSyncAccessHandle
}

interface Head {
  base: number
  hasShifted: boolean
}

interface Segment extends OpenFile, Head {
  dataBytes: number
  headWritten: boolean
  dirty: boolean
}

type Spare =
  | { readonly is: 'absent' }
  | { readonly is: 'opening'; readonly opened: Promise<void> }
  | { readonly is: 'open'; readonly file: OpenFile; readonly age: NameAge }

/** Returns undefined if the file is not part of a log. */
export function parseLogName(fileName: string): { readonly log: string; readonly number: number } | undefined {
  const parts = nameForm.exec(fileName)
  return parts === null ? undefined : { log: parts[1]!, number: Number(parts[2]) }
}

/** Undefined if the file has no head that tells it. */
export async function nameInHead(file: Blob): Promise<string | undefined> {
  const [name] = (await file.slice(usedHeadBytes, 2 * usedHeadBytes).text()).split('\0')
  return nameForm.test(name!) ? name : undefined
}

export const logFileName = (log: string, number: number): string => `${log}.${String(number).padStart(8, '0')}.log`

/**
 * @param numbers Numbers of the existing files, in any order; empty for a new log.
 * @param beginAt The start of the log if it is new.
 * @throws HarmonyError CORRUPT, VERSION_MISMATCH, QUOTA, STORAGE_LOST.
 */
export async function openOpfsLog(
  directory: FileSystemDirectoryHandle,
  log: string,
  numbers: readonly number[],
  beginAt: number,
  watch: FileWatch,
  shortage: Shortage,
  onClosed: () => void,
): Promise<LogFile> {
  const opened: OpenFile[] = []
  try {
    // All are awaited, so that none stays open after a failure.
    const sorted = [...numbers].sort((a, b) => a - b)
    const results = await Promise.allSettled(sorted.map(number => openFile(directory, log, number)))
    for (const result of results) if (result.status === 'fulfilled') opened.push(result.value)
    for (const result of results) if (result.status === 'rejected') throw result.reason
    const heads = opened.map(headOf)
    const first = heads.findLastIndex(head => head?.hasShifted)
    const last = heads.findLastIndex(head => head !== undefined)
    const leftOver = opened.filter((_, n) => n < first)
    const segments: Segment[] = []
    for (const [n, file] of opened.entries()) {
      const head = heads[n]
      if (n > last) file.handle.close()
      else if (n < first) continue
      // Heads are written in order: a file without one before a file with one has lost it.
      else if (head === undefined) throw damaged(file.name, 'its header is missing')
      else segments.push(joined(segments.at(-1), file, head))
    }
    if (segments.length === 0) {
      opened.push(await openFile(directory, log, 0))
      segments.push(begin(opened.at(-1)!, beginAt))
      writeHead(segments[0]!)
    }
    return new OpfsLogFile(directory, log, segments, leftOver, watch, shortage, onClosed)
  } catch (cause) {
    for (const { handle } of opened) handle.close()
    throw opfsError(cause, `opening ${shownLog(log)}`)
  }
}

class OpfsLogFile implements LogFile, StoreLog {
  readonly copies = true
  private readonly directory: FileSystemDirectoryHandle
  private readonly name: string
  private readonly segments: Segment[]
  private readonly watch: FileWatch
  private readonly shortage: Shortage
  private readonly onClosed: () => void
  private readonly syncs: SyncQueue
  private spare: Spare = { is: 'absent' }
  private readonly changes: Changes
  /** No longer part of the log; removed after the next completed sync. */
  private dropped: OpenFile[]
  /** The owner needs nothing before this offset. */
  private droppedTo = 0
  private from: number
  private to: number

  constructor(
    directory: FileSystemDirectoryHandle,
    name: string,
    segments: Segment[],
    leftOver: OpenFile[],
    watch: FileWatch,
    shortage: Shortage,
    onClosed: () => void,
  ) {
    this.directory = directory
    this.name = name
    this.changes = new Changes(shownLog(name), shortage)
    this.shortage = shortage
    if (storeLogForm.test(name)) shortage.log = this
    this.segments = segments
    this.dropped = leftOver
    this.watch = watch
    this.onClosed = onClosed
    this.from = segments[0]!.base
    this.to = segmentEnd(this.last)
    this.syncs = new SyncQueue(done => queueMicrotask(() => this.flush(done)))
    this.openSpare()
  }

  get start(): number {
    return this.from
  }

  get end(): number {
    return this.to
  }

  /** Opening discards a file without a head, which only a sync writes. */
  get isWritten(): boolean {
    return this.refusal() === undefined && this.last.headWritten
  }

  get keptBytes(): number {
    return this.to - Math.max(this.from, this.droppedTo)
  }

  fileFor(bytes: number): FileSystemSyncAccessHandle {
    return (this.nextFileFor(bytes) ?? this.last).handle
  }

  append(bytes: Uint8Array): void {
    const refusal = this.refusal()
    if (refusal?.code === 'CLOSED') return
    const at = this.to
    this.to += bytes.length
    if (refusal !== undefined || bytes.length === 0) return
    const change = (): void => {
      const next = this.nextFileFor(bytes.length)
      if (next !== undefined) {
        this.spare = { is: 'absent' }
        // A probe may have changed its length since the last flush.
        this.last.dirty = true
        this.segments.push(begin(next, at))
      }
      const segment = this.last
      writeFully(segment.handle, bytes, headBytes + segment.dataBytes)
      segment.dataBytes += bytes.length
      segment.dirty = true
      this.openSpare()
    }
    this.changes.make('appending to', change, {
      to: this.shortage.log === this ? 'log' : 'other',
      at,
      bytes: bytes.length,
    })
  }

  sync(done: Done): void {
    this.syncs.sync(done)
  }

  gather(begin: () => void): void {
    nextTurn(begin)
  }

  read(offset: number, length: number, done: Completion<Uint8Array>, into?: Uint8Array): void {
    const refusal = this.refusal() ?? readOutsideLog(this.name, this, offset, length)
    if (refusal !== undefined) return done({ ok: false, error: refusal })
    const bytes = into?.subarray(0, length) ?? new Uint8Array(length)
    try {
      for (const { base, dataBytes, handle, name } of this.segments) {
        const from = Math.max(offset, base)
        const to = Math.min(offset + length, base + dataBytes)
        if (from >= to) continue
        const read = readFully(handle, bytes.subarray(from - offset, to - offset), headBytes + from - base)
        if (read < to - from) throw damaged(name, 'it became shorter while it was open')
      }
    } catch (cause) {
      return done({ ok: false, error: opfsError(cause, `reading ${shownLog(this.name)}`) })
    }
    done({ ok: true, value: bytes })
  }

  truncate(end: number): void {
    assert(end >= this.from && end <= this.to, 'a log is truncated between its start and its end')
    if (this.refusal() !== undefined) return
    this.changes.make('cutting', () => {
      // The last file first, so that a crash in between leaves no gap.
      while (this.segments.length > 1 && this.last.base >= end) {
        const { handle } = this.last
        handle.truncate(0)
        handle.flush()
        handle.close()
        this.segments.pop()
        this.closeSpare()
      }
      const { last } = this
      if (segmentEnd(last) <= end) return
      // A process may have died in a shift, with the new head only in the system's cache.
      if (last.hasShifted) {
        writeHead(last)
        last.handle.flush()
      }
      last.handle.truncate(headBytes + end - last.base)
      last.handle.flush()
      last.dataBytes = end - last.base
    })
    this.to = end
    this.droppedTo = Math.min(this.droppedTo, end)
  }

  dropFront(offset: number): void {
    assert(offset >= 0 && offset <= this.to, 'dropFront stays within the log')
    if (this.refusal() !== undefined) return
    this.droppedTo = Math.max(this.droppedTo, offset)
    while (this.segments.length > 1 && segmentEnd(this.segments[0]!) <= offset) {
      this.dropped.push(this.segments.shift()!)
    }
    this.from = this.segments[0]!.base
  }

  rewrite(offset: number): void {
    if (this.refusal() !== undefined) return
    this.changes.make('rewriting', () => {
      for (const segment of this.segments) {
        if (segmentEnd(segment) < offset) continue
        // With its head, which is flushed together with the first bytes.
        const from = offset <= segment.base ? 0 : headBytes + offset - segment.base
        rewriteBytes(segment.handle, segment.name, from, headBytes + segment.dataBytes)
        segment.dirty = true
      }
    })
  }

  /**
   * All may go into the last file, or into the next. Chromium grants quota to each in powers of
   * two.
   */
  spaceFor(appendedBytes: number): number {
    const granted = (dataBytes: number): number => 2 ** Math.ceil(Math.log2(headBytes + dataBytes))
    const { dataBytes } = this.last
    return Math.max(granted(appendedBytes), granted(dataBytes + appendedBytes) - granted(dataBytes))
  }

  close(done: Done): void {
    let closing = false
    const finish: Done = error => {
      if (!closing) return done(error)
      const end = (): void => {
        for (const { handle } of [...this.dropped, ...this.segments]) handle.close()
        this.closeSpare()
        if (this.shortage.log === this) this.shortage.log = undefined
        this.onClosed()
        done(error)
      }
      if (this.spare.is === 'opening') this.spare.opened.then(end)
      else end()
    }
    this.syncs.close(() => {
      closing = true
    }, finish)
  }

  private get last(): Segment {
    return this.segments[this.segments.length - 1]!
  }

  private flush(done: Done): void {
    const dropped = [...this.dropped]
    const failure = this.changes.flush(() => {
      for (const segment of this.segments) {
        if (!segment.headWritten) writeHead(segment)
        if (!segment.dirty) continue
        segment.handle.flush()
        segment.dirty = false
      }
      this.shiftIfWorthIt()
    })
    this.watch.confirm(this.last.name, failure, error => {
      if (error !== undefined || dropped.length === 0) return done(error)
      this.dropped = this.dropped.filter(segment => !dropped.includes(segment))
      this.remove(dropped).then(done)
    })
  }

  private async remove(files: readonly OpenFile[]): Promise<HarmonyError | undefined> {
    try {
      for (const { handle, name } of files) {
        handle.close()
        await whenFree(() => this.directory.removeEntry(name))
      }
      return undefined
    } catch (cause) {
      return opfsError(cause, `removing files of ${shownLog(this.name)}`)
    }
  }

  /** Undefined: these bytes go to the last file. */
  private nextFileFor(bytes: number): OpenFile | undefined {
    const { last, spare } = this
    const isFull = last.dataBytes > 0 && last.dataBytes + bytes > dataBytesMax
    return isFull && spare.is === 'open' && spare.age.isOld ? spare.file : undefined
  }

  /** If a spare cannot be created, the last file grows, and the next append tries again. */
  private openSpare(): void {
    if (this.spare.is !== 'absent' || this.last.dataBytes < dataBytesMax / 2) return
    const opened = openFile(this.directory, this.name, this.last.number + 1).then(
      file => {
        this.spare = { is: 'open', file, age: new NameAge(file.handle) }
        // The log was cut meanwhile.
        if (file.number !== this.last.number + 1) this.closeSpare()
      },
      () => {
        this.spare = { is: 'absent' }
      },
    )
    this.spare = { is: 'opening', opened }
  }

  private closeSpare(): void {
    if (this.spare.is !== 'open') return
    this.spare.age.stop()
    this.spare.file.handle.close()
    this.spare = { is: 'absent' }
  }

  /**
   * Each step is flushed before the next begins, and a crash between them leaves a whole log. The
   * copy overwrites only what was dropped. The head lies in one sector. Before the cut, bytes of
   * other offsets follow the log's end (LOG5).
   */
  private shiftIfWorthIt(): void {
    const { last, droppedTo } = this
    const { handle } = last
    const [freed, copied] = [droppedTo - last.base, this.to - droppedTo]
    if (this.segments.length > 1 || this.dropped.length > 0 || copied > shift.copiedBytesMax) return
    if (freed < Math.max(shift.freedBytesMin, shift.gainMin * copied)) return
    rewriteBytes(handle, last.name, headBytes + freed, headBytes + last.dataBytes, headBytes)
    handle.flush()
    Object.assign(last, { base: droppedTo, dataBytes: copied, hasShifted: true })
    this.from = droppedTo
    writeHead(last)
    handle.flush()
    handle.truncate(headBytes + copied)
    handle.flush()
  }

  private refusal(): HarmonyError | undefined {
    return this.syncs.refusal() ?? this.changes.failure
  }
}

const segmentEnd = ({ base, dataBytes }: Segment): number => base + dataBytes

async function openFile(directory: FileSystemDirectoryHandle, log: string, number: number): Promise<OpenFile> {
  const name = logFileName(log, number)
  return { number, name, handle: await openHandle(directory, name) }
}

function begin(file: OpenFile, base: number): Segment {
  return { ...file, base, hasShifted: false, dataBytes: 0, headWritten: false, dirty: true }
}

/**
 * Continues the log with an existing file. It counts as dirty: a killed process may have left bytes
 * in the system's cache, and the first sync flushes them.
 */
function joined(before: Segment | undefined, file: OpenFile, head: Head): Segment {
  const { number, name, handle } = file
  if (before !== undefined && before.number + 1 !== number) {
    throw damaged(name, `the previous file, number ${before.number + 1}, is missing`)
  }
  if (before !== undefined && segmentEnd(before) !== head.base) {
    throw damaged(name, 'it does not begin where the previous file ends')
  }
  const dataBytes = handle.getSize() - headBytes
  return { ...file, ...head, dataBytes, headWritten: true, dirty: true }
}

function writeHead(segment: Segment): void {
  const { base, number, name, hasShifted, handle } = segment
  const writer = new ByteWriter(headBytes).raw(magic).u32(version).u32(0).u64(base).u64(number).bool(hasShifted)
  writer.raw(new Uint8Array(usedHeadBytes - writer.length)).raw(new TextEncoder().encode(name))
  writer.raw(new Uint8Array(headBytes - writer.length))
  const bytes = writer.finish()
  new DataView(bytes.buffer).setUint32(12, crc32c(bytes, 0, 0, usedHeadBytes), true)
  writeFully(handle, bytes, 0)
  segment.headWritten = true
}

/**
 * Returns undefined if the file has no head yet.
 * @throws HarmonyError CORRUPT, VERSION_MISMATCH.
 */
function headOf({ handle, name, number }: OpenFile): Head | undefined {
  const bytes = new Uint8Array(usedHeadBytes)
  const read = readFully(handle, bytes, 0)
  if (bytes.every(byte => byte === 0)) {
    // What was appended goes, and the age of a spare stays.
    if (handle.getSize() > headBytes) handle.truncate(headBytes)
    return undefined
  }
  const reader = new ByteReader(bytes)
  const blank = bytes.slice()
  blank.fill(0, 12, 16)
  const ours = equalBytes(reader.raw(magic.length), magic)
  const found = reader.u32()
  const checksum = reader.u32()
  const [base, ownNumber, hasShifted] = [reader.u64(), reader.u64(), reader.u8() === 1]
  const whole = read === usedHeadBytes && handle.getSize() >= headBytes && ours && checksum === crc32c(blank)
  if (whole && found > version) {
    const message = `${name} was written by a newer version of HarmonyDB; upgrade HarmonyDB`
    throw new HarmonyError('VERSION_MISMATCH', message)
  }
  if (!whole || reader.failed || ownNumber !== number) {
    throw damaged(name, 'its header is invalid')
  }
  return { base, hasShifted }
}

function damaged(name: string, how: string): HarmonyError {
  return damagedStorage(`${name} is damaged: ${how}`)
}
