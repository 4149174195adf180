/**
 * A PageFile over one OPFS file, `<name>.pages`. Reads and writes are synchronous; a flush runs in
 * the next event-loop turn.
 *
 * Caveat: sectors have 512 bytes although devices write 4096. Like SQLite, this relies on a torn
 * write leaving neighbouring sectors unharmed (PAGE2). In return, a database can move between OPFS
 * and IndexedDB unchanged.
 */
import { assert } from '../../../../../src/base/assert.ts'
import type { HarmonyError } from '../../../../../src/base/errors.ts'
import { assertExtent } from '../../../../../src/base/storage-errors.ts'
import { SyncQueue } from '../../../../../src/base/sync-queue.ts'
import type { Completion, Done, PageFile } from '../../../../../src/platform.ts'
import { Changes } from './changes.ts'
import type { FileWatch } from './file-watch.ts'
import { opfsError, readFully, rewriteBytes, writeFully } from './handles.ts'
import { granted, type Shortage } from './shortage.ts'
import { mayWaitForTask, nextTurn } from './turns.ts'

const sectorBytes = 512
const extentBytesMax = 1024 * 1024
const pageBytesPreferred = 8192

export const pageFileName = (name: string): string => `${name}.pages`

export class OpfsPageFile implements PageFile {
  readonly sectorBytes = sectorBytes
  readonly extentBytesMax = extentBytesMax
  readonly pageBytesPreferred = pageBytesPreferred
  readonly copies = true
  private readonly handle: FileSystemSyncAccessHandle
  private readonly name: string
  private readonly onClosed: () => void
  private readonly syncs: SyncQueue
  private readonly changes: Changes
  private readonly shortage: Shortage
  private length: number

  constructor(
    handle: FileSystemSyncAccessHandle,
    name: string,
    watch: FileWatch,
    shortage: Shortage,
    onClosed: () => void,
  ) {
    this.handle = handle
    this.name = name
    this.changes = new Changes(`the page file ${name}`, shortage)
    this.shortage = shortage
    this.onClosed = onClosed
    this.length = Math.ceil(handle.getSize() / sectorBytes) * sectorBytes
    // A temporary file may be opened beside the store's own.
    if (name.startsWith('pages')) shortage.pages = handle
    this.syncs = new SyncQueue(done =>
      nextTurn(() => {
        const failure = this.changes.flush(() => handle.flush())
        // Looking for the file takes a task. The log, which acknowledges writes, always looks.
        if (failure === undefined && !mayWaitForTask()) return done(undefined)
        watch.confirm(pageFileName(name), failure, done)
      }),
    )
  }

  get bytes(): number {
    return this.length
  }

  write(offset: number, bytes: Uint8Array): void {
    assertExtent(this, offset, bytes.length)
    if (this.refusal() !== undefined) return
    const write = { to: 'pages', at: offset, bytes: bytes.length } as const
    this.changes.make('writing to', () => writeFully(this.handle, bytes, offset), write)
    this.length = Math.max(this.length, offset + bytes.length)
  }

  read(offset: number, length: number, done: Completion<Uint8Array>, into?: Uint8Array): void {
    assertExtent(this, offset, length)
    const refusal = this.refusal()
    if (refusal !== undefined) return done({ ok: false, error: refusal })
    const bytes = into?.subarray(0, length) ?? new Uint8Array(length)
    try {
      const found = readFully(this.handle, bytes, offset)
      // Past the end of the file are zeros (PAGE1).
      if (found < length) bytes.fill(0, found)
    } catch (cause) {
      return done({ ok: false, error: opfsError(cause, `reading the page file ${this.name}`) })
    }
    done({ ok: true, value: bytes })
  }

  sync(done: Done): void {
    this.syncs.sync(done)
  }

  truncate(bytes: number): void {
    assert(bytes >= 0 && bytes % sectorBytes === 0, 'a page file is truncated at a sector boundary')
    if (bytes >= this.length || this.refusal() !== undefined) return
    this.changes.make('cutting', () => this.handle.truncate(bytes))
    this.length = bytes
  }

  quotaFor(length: number, logBytes: number): number {
    return Math.max(0, granted(length) - this.length) + logBytes
  }

  extend(bytes: number, goal: number, done: Done): void {
    const { handle, length } = this
    const refusal = this.refusal()
    if (refusal !== undefined) return done(refusal)
    let failure: HarmonyError | undefined
    try {
      // This asks for the quota, but takes no space on the device.
      if (goal > length) handle.truncate(goal)
      const zeros = new Uint8Array(extentBytesMax)
      for (let at = length; at < bytes; at += zeros.length) writeFully(handle, zeros.subarray(0, bytes - at), at)
      this.length = Math.max(length, bytes)
    } catch (cause) {
      failure = opfsError(cause, `extending the page file ${this.name}`)
    }
    if (goal > this.length) this.changes.make('cutting', () => handle.truncate(this.length))
    done(failure)
  }

  rewrite(offset: number, length: number): void {
    assertExtent(this, offset, length)
    if (this.refusal() !== undefined) return
    this.changes.make('rewriting', () => {
      rewriteBytes(this.handle, this.name, offset, Math.min(offset + length, this.handle.getSize()))
    })
  }

  probe(changedBytes: number): boolean {
    let hasSpace = false
    if (this.refusal() === undefined)
      this.changes.make('probing', () => (hasSpace = this.shortage.hasSpace(changedBytes)))
    return hasSpace
  }

  close(done: Done): void {
    this.syncs.close(() => {
      if (this.shortage.pages === this.handle) this.shortage.pages = undefined
      this.handle.close()
      this.onClosed()
    }, done)
  }

  private refusal(): HarmonyError | undefined {
    return this.syncs.refusal() ?? this.changes.failure
  }
}
