/**
 * A LogFile over OPFS files named `<name>.<number, at least 8 digits>.log`. Appends, reads and
 * flushes are synchronous, but creating a file is not. So a spare file is always created ahead;
 * until it is there, the last one keeps growing.
 *
 * Format of a file, integers little-endian: a head of 4096 bytes, then data to the end of the file.
 *      0     8  magic "HrmyOpf\n"
 *      8     4  format version, 1
 *     12     4  CRC-32C of bytes 0…63 with zeros here
 *     16     8  log offset of the first data byte
 *     24     8  number, as in the name
 *     32  4064  zeros
 *
 * Invariants
 * - Files are contiguous: each begins at the log offset where the previous one ends. There is
 *   always at least one.
 * - A file's head is written only after the previous file has been flushed. So a file without a
 *   head holds nothing that was acknowledged, and a file with a head after a predecessor that is
 *   too short means damage.
 * - `truncate` has cut the files on the device before it returns (LOG4).
 * - Files are removed from the front, lowest first, only after a sync that covers everything
 *   appended before `dropFront`.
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
import { nextTurn } from './turns.ts'

const headBytes = 4096
const usedHeadBytes = 64
const magic = new Uint8Array([0x48, 0x72, 0x6d, 0x79, 0x4f, 0x70, 0x66, 0x0a])
const version = 1
/**
 * A log continues in the next file before the current one exceeds its limit: 1 MiB for the first,
 * doubled for each later one, up to this.
 */
const dataBytesMax = 16 * 1024 * 1024
const dataBytesFirst = 1024 * 1024
const dataBytesOf = (number: number): number => Math.min(dataBytesMax, dataBytesFirst * 2 ** Math.min(number, 10))
const nameForm = /^([a-z0-9-]{1,32})\.(\d{8,15})\.log$/

interface Segment {
  readonly number: number
  readonly name: string
  readonly base: number
  readonly handle: FileSystemSyncAccessHandle
  dataBytes: number
  headWritten: boolean
  dirty: boolean
}

type Spare = Pick<Segment, 'number' | 'name' | 'handle'>

/** Returns undefined if the file is not part of a log. */
export function parseLogName(fileName: string): { readonly log: string; readonly number: number } | undefined {
  const parts = nameForm.exec(fileName)
  return parts === null ? undefined : { log: parts[1]!, number: Number(parts[2]) }
}

const fileName = (log: string, number: number): string => `${log}.${String(number).padStart(8, '0')}.log`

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
  onClosed: () => void,
): Promise<LogFile> {
  const opened: Spare[] = []
  try {
    const openFile = async (number: number): Promise<Spare> => {
      const name = fileName(log, number)
      return { number, name, handle: await openHandle(directory, name) }
    }
    // All are awaited, so that none stays open after a failure.
    const results = await Promise.allSettled([...numbers].sort((a, b) => a - b).map(openFile))
    for (const result of results) if (result.status === 'fulfilled') opened.push(result.value)
    for (const result of results) if (result.status === 'rejected') throw result.reason
    const segments: Segment[] = []
    const spares = new Map<number, Spare>()
    for (const file of opened) {
      const head = headOf(file)
      if (head === undefined) spares.set(file.number, file)
      else segments.push(joined(segments.at(-1), file, head.base))
    }
    // Heads are written in order: a file without one before a file with one has lost it.
    for (const number of spares.keys()) {
      const name = fileName(log, number)
      if (number < (segments.at(-1)?.number ?? -1)) throw damaged(name, 'its header is missing')
    }
    if (segments.length === 0) {
      const first = spares.get(0) ?? (await openFile(0))
      spares.delete(0)
      if (!opened.includes(first)) opened.push(first)
      segments.push(begin(first, beginAt))
      writeHead(segments[0]!)
    }
    return new OpfsLogFile(directory, log, segments, spares, watch, onClosed)
  } catch (cause) {
    for (const { handle } of opened) handle.close()
    throw opfsError(cause, `opening ${shownLog(log)}`)
  }
}

class OpfsLogFile implements LogFile {
  readonly copies = true
  private readonly directory: FileSystemDirectoryHandle
  private readonly name: string
  private readonly segments: Segment[]
  /** Empty files, by number. */
  private readonly spares: Map<number, Spare>
  private readonly watch: FileWatch
  private readonly onClosed: () => void
  private readonly syncs: SyncQueue
  private making: Promise<void> | undefined
  private closed = false
  private readonly changes: Changes
  /** No longer part of the log; removed after the next completed sync. */
  private dropped: Segment[] = []
  private from: number
  private to: number

  constructor(
    directory: FileSystemDirectoryHandle,
    name: string,
    segments: Segment[],
    spares: Map<number, Spare>,
    watch: FileWatch,
    onClosed: () => void,
  ) {
    this.directory = directory
    this.name = name
    this.changes = new Changes(shownLog(name))
    this.segments = segments
    this.spares = spares
    this.watch = watch
    this.onClosed = onClosed
    this.from = segments[0]!.base
    this.to = segmentEnd(this.last)
    this.syncs = new SyncQueue(done => queueMicrotask(() => this.flush(done)))
    this.makeSpare()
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

  append(bytes: Uint8Array): void {
    const refusal = this.refusal()
    if (refusal?.code === 'CLOSED') return
    const at = this.to
    this.to += bytes.length
    if (refusal !== undefined || bytes.length === 0) return
    this.changes.make('appending to', () => {
      const { last } = this
      if (last.dataBytes > 0 && last.dataBytes + bytes.length > dataBytesOf(last.number)) {
        const spare = this.spares.get(last.number + 1)
        if (spare !== undefined) {
          this.spares.delete(spare.number)
          this.segments.push(begin(spare, at))
        }
        this.makeSpare()
      }
      const segment = this.last
      writeFully(segment.handle, bytes, headBytes + segment.dataBytes)
      segment.dataBytes += bytes.length
      segment.dirty = true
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
        const segment = this.segments.pop()!
        segment.handle.truncate(0)
        segment.handle.flush()
        this.spares.set(segment.number, segment)
      }
      const { last } = this
      if (segmentEnd(last) <= end) return
      last.handle.truncate(headBytes + end - last.base)
      last.handle.flush()
      last.dataBytes = end - last.base
    })
    this.to = end
  }

  dropFront(offset: number): void {
    assert(offset >= 0 && offset <= this.to, 'dropFront stays within the log')
    if (this.refusal() !== undefined) return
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
        for (const { handle } of [...this.dropped, ...this.segments, ...this.spares.values()]) handle.close()
        this.onClosed()
        done(error)
      }
      if (this.making === undefined) end()
      else this.making.then(end)
    }
    this.syncs.close(() => {
      closing = true
      this.closed = true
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
    })
    this.watch.confirm(this.last.name, failure, error => {
      if (error !== undefined || dropped.length === 0) return done(error)
      this.dropped = this.dropped.filter(segment => !dropped.includes(segment))
      this.remove(dropped).then(done)
    })
  }

  private async remove(segments: readonly Segment[]): Promise<HarmonyError | undefined> {
    try {
      for (const { handle, name } of segments) {
        handle.close()
        await whenFree(() => this.directory.removeEntry(name))
      }
      return undefined
    } catch (cause) {
      return opfsError(cause, `removing files of ${shownLog(this.name)}`)
    }
  }

  /** If a spare cannot be created, the last file grows, and the next append tries again. */
  private makeSpare(): void {
    const number = this.last.number + 1
    if (this.closed || this.making !== undefined || this.spares.has(number)) return
    const name = fileName(this.name, number)
    this.making = openHandle(this.directory, name).then(
      handle => {
        this.making = undefined
        this.spares.set(number, { number, name, handle })
      },
      () => {
        this.making = undefined
      },
    )
  }

  private refusal(): HarmonyError | undefined {
    return this.syncs.refusal() ?? this.changes.failure
  }
}

const segmentEnd = ({ base, dataBytes }: Segment): number => base + dataBytes

function begin({ number, name, handle }: Spare, base: number): Segment {
  return { number, name, handle, base, dataBytes: 0, headWritten: false, dirty: true }
}

/**
 * Continues the log with an existing file. It counts as dirty: a killed process may have left bytes
 * in the system's cache, and the first sync flushes them.
 */
function joined(before: Segment | undefined, { number, name, handle }: Spare, base: number): Segment {
  if (before !== undefined && before.number + 1 !== number) {
    throw damaged(name, `the previous file, number ${before.number + 1}, is missing`)
  }
  if (before !== undefined && segmentEnd(before) !== base) {
    throw damaged(name, 'it does not begin where the previous file ends')
  }
  const dataBytes = handle.getSize() - headBytes
  return { number, name, handle, base, dataBytes, headWritten: true, dirty: true }
}

function writeHead(segment: Segment): void {
  const { base, number, handle } = segment
  const writer = new ByteWriter(headBytes).raw(magic).u32(version).u32(0).u64(base).u64(number)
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
function headOf({ handle, name, number }: Spare): { readonly base: number } | undefined {
  const bytes = new Uint8Array(usedHeadBytes)
  const read = readFully(handle, bytes, 0)
  if (bytes.every(byte => byte === 0)) {
    handle.truncate(0)
    return undefined
  }
  const reader = new ByteReader(bytes)
  const blank = bytes.slice()
  blank.fill(0, 12, 16)
  const ours = equalBytes(reader.raw(magic.length), magic)
  const found = reader.u32()
  const checksum = reader.u32()
  const head = { base: reader.u64(), number: reader.u64() }
  const whole = read === usedHeadBytes && handle.getSize() >= headBytes && ours && checksum === crc32c(blank)
  if (whole && found > version) {
    const message = `${name} was written by a newer version of HarmonyDB; upgrade HarmonyDB`
    throw new HarmonyError('VERSION_MISMATCH', message)
  }
  if (!whole || reader.failed || head.number !== number) {
    throw damaged(name, 'its header is invalid')
  }
  return head
}

function damaged(name: string, how: string): HarmonyError {
  return damagedStorage(`${name} is damaged: ${how}`)
}
