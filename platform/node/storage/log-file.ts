/**
 * A LogFile over segments in the file system (`segment.ts`). Writes and reads are synchronous;
 * `sync` is an fdatasync, on this thread or another (`sync-pace.ts`). Reads complete before they
 * return, even during a sync.
 *
 * Invariants
 * - Segments adjoin: each begins where the previous one ends. There is at least one.
 * - After opening, `end` is the end of the last segment, because appended zeros look like unused
 *   space (LOG3).
 * - Before `truncate` returns, everything after the cut is zero on the device, so no later append
 *   can precede it (LOG4).
 * - Segments are removed from the front only after a sync that covers everything appended before
 *   `dropFront`. The lowest goes first, and each unlink is synced before the next, so a crash
 *   leaves no gap.
 * - The first segment has 64 KiB, and each further one twice as much as the one before, up to 4
 *   MiB.
 * - Closing shrinks the last segment if at least half of it is dropped or unused. One that is then
 *   smaller than a first segment is enlarged when it is full, so that short sessions do not leave a
 *   segment each.
 * - Once any other last segment is half full, the next one is prepared in another thread.
 *   `prepared` either adjoins it or is discarded.
 *
 * Caveat: a missing last segment looks like one that never existed. The log's owner keeps a mark to
 * detect that.
 */
import { assert } from '../../../src/base/assert.ts'
import { type HarmonyError, isHarmonyError } from '../../../src/base/errors.ts'
import { readOutsideLog, shownLog } from '../../../src/base/storage-errors.ts'
import { SyncQueue } from '../../../src/base/sync-queue.ts'
import type { Completion, Done, LogFile } from '../../../src/platform.ts'
import { storageError } from './files.ts'
import {
  createSegment,
  damaged,
  discardPrepared,
  erase,
  headBytes,
  type LogPlace,
  openSegment,
  type PreparedSegment,
  prepareSegment,
  replaceSegment,
  rewriteBytes,
  type Segment,
  segmentEnd,
  usePrepared,
} from './segment.ts'

const firstFileBytes = 64 * 1024
const firstDataBytes = firstFileBytes - headBytes
const fileBytesMax = 4 * 1024 * 1024
/** File systems allocate whole blocks. */
const blockBytes = 4096

/**
 * @param numbers The existing segments in ascending order; empty for a new log.
 * @throws HarmonyError CORRUPT, VERSION_MISMATCH, QUOTA, STORAGE_LOST.
 */
export function openLogFile(place: LogPlace, numbers: readonly number[], onClosed: () => void): LogFile {
  const { files, directory, name } = place
  const segments: Segment[] = []
  try {
    for (const number of numbers) {
      const segment = openSegment(files, directory, name, number)
      segments.push(segment)
      const before = segments.at(-2)
      if (before === undefined) continue
      if (before.number + 1 !== number) throw damaged(segment.path, `segment ${before.number + 1} before it is missing`)
      if (segmentEnd(before) !== segment.base)
        throw damaged(segment.path, 'it does not start where the segment before it ends')
    }
    if (segments.length === 0) {
      segments.push(createSegment(files, directory, name, { number: 0, base: 0, dataBytes: firstDataBytes }))
      return new NodeLogFile(place, segments, 0, onClosed)
    }
  } catch (error) {
    for (const { file } of segments) files.close(file)
    throw isHarmonyError(error) ? error : storageError(error, `opening ${shownLog(name)} in ${directory}`)
  }
  return new NodeLogFile(place, segments, segmentEnd(segments.at(-1)!), onClosed)
}

class NodeLogFile implements LogFile {
  readonly copies = true
  private readonly place: LogPlace
  private segments: Segment[]
  private from: number
  private to: number
  /** The offset before which nothing is needed. */
  private needed: number
  private readonly onClosed: () => void
  private readonly syncs: SyncQueue
  /** At first all segments: a process that died may have left writes in the system's cache. */
  private readonly dirty: Set<Segment>
  /** The end of what an earlier process, or an earlier object, wrote. */
  private readonly openedEnd: number
  private unsyncedBytes = 0
  private prepared: PreparedSegment | undefined
  private preparing = false
  /** Called when the current preparation ends. */
  private whenPrepared: (() => void) | undefined
  /** Removed from the log; their files stay until the next completed sync. */
  private dropped: Segment[] = []
  /** Being synced, perhaps in another thread, so they must stay open. */
  private syncing: ReadonlySet<Segment> = new Set()
  /** Removed while they were being synced: to be closed after that. */
  private removed: Segment[] = []

  constructor(place: LogPlace, segments: Segment[], end: number, onClosed: () => void) {
    this.place = place
    this.segments = segments
    this.dirty = new Set(segments)
    this.from = segments[0]!.base
    this.needed = this.from
    this.to = end
    this.openedEnd = end
    this.onClosed = onClosed
    this.syncs = new SyncQueue(done => this.startSync(done))
  }

  get start(): number {
    return this.from
  }

  get end(): number {
    return this.to
  }

  get isWritten(): boolean {
    return this.syncs.refusal() === undefined
  }

  append(bytes: Uint8Array): void {
    const at = this.to
    const refusal = this.syncs.refusal()
    if (refusal?.code === 'CLOSED') return
    this.to += bytes.length
    this.unsyncedBytes += bytes.length
    if (refusal !== undefined || bytes.length === 0) return
    this.guard('appending to', () => {
      const filled = new Set<Segment>()
      this.enlargeIfShrunk(at)
      while (segmentEnd(this.segments.at(-1)!) < this.to) this.grow(at, bytes, filled)
      this.eachPart(at, bytes.length, (segment, position, part, length) => {
        if (filled.has(segment)) return
        this.place.files.write(segment.file, bytes.subarray(part, part + length), position)
        this.dirty.add(segment)
      })
      this.prepareIfHalfFull(bytes.length)
    })
  }

  sync(done: Done): void {
    this.syncs.sync(done)
  }

  gather(begin: () => void): void {
    this.place.files.gather(begin)
  }

  read(offset: number, length: number, done: Completion<Uint8Array>, into?: Uint8Array): void {
    const refusal = this.syncs.refusal() ?? readOutsideLog(this.place.name, this, offset, length)
    if (refusal !== undefined) return done({ ok: false, error: refusal })
    const bytes = into?.subarray(0, length) ?? new Uint8Array(length)
    try {
      this.eachPart(offset, length, (segment, position, part, partLength) => {
        const read = this.place.files.read(segment.file, bytes.subarray(part, part + partLength), position)
        if (read < partLength) throw damaged(segment.path, 'it became shorter while it was open')
      })
    } catch (cause) {
      const error = isHarmonyError(cause) ? cause : storageError(cause, `reading ${shownLog(this.place.name)}`)
      return done({ ok: false, error })
    }
    done({ ok: true, value: bytes })
  }

  truncate(end: number): void {
    assert(end >= this.from && end <= this.to, 'a log is cut between its start and its end')
    if (this.syncs.refusal() !== undefined) return
    const { files, directory } = this.place
    this.guard('cutting', () => {
      // The last segment first, so that a crash in between leaves a log without a gap.
      while (this.segments.length > 1 && this.segments.at(-1)!.base >= end) {
        const segment = this.segments.pop()!
        this.dirty.delete(segment)
        if (this.syncing.has(segment)) this.removed.push(segment)
        else files.close(segment.file)
        files.remove(segment.path)
        files.syncDirectory(directory)
      }
      this.to = end
      const last = this.segments.at(-1)!
      const { file, base, dataBytes } = last
      if (erase(files, file, headBytes + end - base, headBytes + dataBytes)) files.datasyncNow(file)
    })
    this.to = end
  }

  dropFront(offset: number): void {
    assert(offset >= 0 && offset <= this.to, 'a log loses no more than it has')
    if (this.syncs.refusal() !== undefined) return
    while (this.segments.length > 1 && segmentEnd(this.segments[0]!) <= offset)
      this.dropped.push(this.segments.shift()!)
    this.from = this.segments[0]!.base
    this.needed = Math.max(this.needed, offset)
  }

  rewrite(offset: number): void {
    if (this.syncs.refusal() !== undefined || offset >= this.openedEnd) return
    const { files, directory } = this.place
    this.unsyncedBytes += this.openedEnd - offset
    this.guard('rewriting', () => {
      this.eachPart(offset, this.openedEnd - offset, (segment, position, _, length) => {
        rewriteBytes(files, segment.file, position, position + length)
        this.dirty.add(segment)
      })
      // The process before may have died between renaming a segment and syncing its new name.
      files.syncDirectory(directory)
    })
  }

  close(done: Done): void {
    let closing = false
    const finish: Done = error => {
      if (!closing) return done(error)
      if (this.preparing) {
        this.whenPrepared = () => finish(error)
        return
      }
      this.discard()
      if (!this.syncs.failed) this.shrink()
      for (const { file } of [...this.dropped, ...this.segments]) this.place.files.close(file)
      this.onClosed()
      done(error)
    }
    this.syncs.close(() => {
      closing = true
    }, finish)
  }

  /** A failure here only wastes space. */
  private shrink(): void {
    const last = this.segments.at(-1)!
    // Files must adjoin, including dropped ones that still exist.
    const isAlone = this.segments.length === 1 && this.dropped.length === 0
    const from = isAlone ? Math.min(Math.max(last.base, this.needed), this.to) : last.base
    const dataBytes = (Math.floor((this.to - from) / blockBytes) + 1) * blockBytes
    if (dataBytes > last.dataBytes / 2) return
    this.segments.pop()
    try {
      this.segments.push(replaceSegment(this.place, last, { from, to: this.to, dataBytes }))
    } catch {
      // The old segment still exists, and is closed.
    }
  }

  /** @param at The end of what has been written. */
  private enlargeIfShrunk(at: number): void {
    const last = this.segments.at(-1)!
    if (last.dataBytes >= firstDataBytes || segmentEnd(last) >= this.to || this.syncing.has(last)) return
    this.segments.pop()
    this.dirty.delete(last)
    this.segments.push(replaceSegment(this.place, last, { from: last.base, to: at, dataBytes: firstDataBytes }))
  }

  /**
   * Adds a segment for a part of `bytes`, which are appended from `at` on. One that was not
   * prepared is created with its part and added to `filled`: zeros first would be written in vain.
   */
  private grow(at: number, bytes: Uint8Array, filled: Set<Segment>): void {
    const { files, directory, name } = this.place
    const fields = this.nextFields()
    const { prepared } = this
    if (prepared?.number === fields.number && prepared.base === fields.base) {
      this.segments.push(usePrepared(files, prepared))
      this.prepared = undefined
      return
    }
    this.discard()
    const from = fields.base - at
    const segment = createSegment(files, directory, name, fields, bytes.subarray(from, from + fields.dataBytes))
    this.segments.push(segment)
    filled.add(segment)
  }

  private nextFields(): Pick<Segment, 'number' | 'base' | 'dataBytes'> {
    const last = this.segments.at(-1)!
    const base = segmentEnd(last)
    const { segmentBytesMax = fileBytesMax } = this.place
    let fileBytes = Math.max(firstFileBytes, Math.min(segmentBytesMax, 2 * (headBytes + last.dataBytes)))
    // Each new segment costs two syncs, so one long append skips sizes.
    while (fileBytes - headBytes < this.to - base) fileBytes *= 2
    return { number: last.number + 1, base, dataBytes: Math.min(fileBytesMax, fileBytes) - headBytes }
  }

  private prepareIfHalfFull(appendBytes: number): void {
    const { files, directory, name } = this.place
    const last = this.segments.at(-1)!
    if (this.preparing || this.prepared !== undefined) return
    if (last.dataBytes < firstDataBytes || this.to - last.base < last.dataBytes / 2) return
    this.preparing = true
    prepareSegment(files, directory, name, this.nextFields(), appendBytes, prepared => {
      this.preparing = false
      this.prepared = prepared
      const waiting = this.whenPrepared
      this.whenPrepared = undefined
      waiting?.()
    })
  }

  private discard(): void {
    if (this.prepared !== undefined) discardPrepared(this.place.files, this.prepared)
    this.prepared = undefined
  }

  /**
   * Calls `visit` for the part of log[offset, offset + length) in each segment. `position` is an
   * offset in the segment's file, `part` an offset from `offset`.
   */
  private eachPart(
    offset: number,
    length: number,
    visit: (segment: Segment, position: number, part: number, length: number) => void,
  ): void {
    let done = 0
    for (const segment of this.segments) {
      if (done === length) return
      const within = offset + done - segment.base
      if (within >= segment.dataBytes) continue
      const part = Math.min(length - done, segment.dataBytes - within)
      visit(segment, headBytes + within, done, part)
      done += part
    }
  }

  private startSync(done: (error: HarmonyError | undefined) => void): void {
    const dirty = [...this.dirty]
    this.dirty.clear()
    this.syncing = new Set(dirty)
    const droppedBefore = this.dropped
    this.dropped = []
    let failure: HarmonyError | undefined
    let left = dirty.length
    const finished = (): void => {
      this.syncing = new Set()
      for (const { file } of this.removed.splice(0)) this.place.files.close(file)
      // If the sync failed, the dropped segments stay, because the data that replaces them may be
      // lost.
      if (failure === undefined) failure = this.removeDropped(droppedBefore)
      else this.dropped.push(...droppedBefore)
      done(failure)
    }
    if (left === 0) return finished()
    const bytes = this.unsyncedBytes
    this.unsyncedBytes = 0
    for (const segment of dirty) {
      const done = (error: unknown): void => {
        if (error !== undefined) failure ??= storageError(error, `syncing ${segment.path}`)
        left--
        if (left === 0) finished()
      }
      this.place.files.datasync(segment.file, done, bytes)
    }
  }

  private removeDropped(segments: readonly Segment[]): HarmonyError | undefined {
    const { files, directory } = this.place
    try {
      for (const { file } of segments) files.close(file)
      for (const { path } of segments) {
        files.remove(path)
        files.syncDirectory(directory)
      }
      return undefined
    } catch (error) {
      return storageError(error, `removing segments of ${shownLog(this.place.name)}`)
    }
  }

  private guard(doing: string, run: () => void): void {
    try {
      run()
    } catch (error) {
      this.syncs.fail(storageError(error, `${doing} ${shownLog(this.place.name)}`))
    }
  }
}
