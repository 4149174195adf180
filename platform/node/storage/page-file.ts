/**
 * A PageFile over one file, `<name>.pages`, with bytes at their own offsets. Reads and writes are
 * synchronous; `sync` is an fdatasync, on this thread or another (`sync-pace.ts`).
 *
 * Sectors have 512 bytes, although devices and file systems write 4096 at once. This assumes that
 * an interrupted write damages no bytes outside its range (PAGE2; SQLite calls it powersafe
 * overwrite), which the log assumes too, as its records adjoin. With sectors of 4096, a page of 8
 * KiB that compresses to slightly more than half would take the full 8 KiB.
 *
 * A checkpoint writes thousands of extents, most of them one behind the other. They are gathered,
 * and handed to the system together: before a sync, and before anything that would see the file
 * without them.
 */
import { dirname } from 'node:path'
import { assert } from '../../../src/base/assert.ts'
import { HarmonyError, isHarmonyError } from '../../../src/base/errors.ts'
import { giveBackMemory, takeMemory } from '../../../src/base/spare-memory.ts'
import { assertExtent } from '../../../src/base/storage-errors.ts'
import { SyncQueue } from '../../../src/base/sync-queue.ts'
import type { Completion, Done, PageFile } from '../../../src/platform.ts'
import { freeBytesOf } from '../free-space.ts'
import { type Files, storageError, zeros } from './files.ts'
import { rewriteBytes } from './segment.ts'

const sectorBytes = 512
const sectorBytesOnce = 4096
const extentBytesMax = 1024 * 1024
const gatheredBytesMax = 256 * 1024
/** The files that have borrowed a buffer, the oldest first. An idle file may not sync for long. */
const borrowers = new WeakMap<Files, Set<NodePageFile>>()
const borrowersMax = 4
/**
 * Fastest in measurements: 0.90, 1.02 and 0.94 million gets per second from memory with 4, 8 and 16
 * KiB.
 */
const pageBytesPreferred = 8192

/** @throws HarmonyError QUOTA or STORAGE_LOST. */
export function openPageFile(files: Files, path: string, exists: boolean, onClosed: () => void): PageFile {
  try {
    const file = files.open(path, exists ? 'existing' : 'new')
    return new NodePageFile(files, path, file, onClosed)
  } catch (error) {
    throw isHarmonyError(error) ? error : storageError(error, `opening ${path}`)
  }
}

/**
 * Filling the disk to find that out would pause other databases on it. But only a write meets a
 * user's quota.
 */
function lacksSpace(path: string, bytes: number): boolean {
  try {
    return bytes > freeBytesOf(dirname(path), process.getuid?.() === 0)
  } catch {
    return false
  }
}

class NodePageFile implements PageFile {
  readonly sectorBytes = sectorBytes
  readonly sectorBytesOnce = sectorBytesOnce
  readonly extentBytesMax = extentBytesMax
  readonly pageBytesPreferred = pageBytesPreferred
  readonly copies = true
  private readonly files: Files
  private readonly path: string
  private readonly file: number
  private readonly onClosed: () => void
  private readonly syncs: SyncQueue
  private length: number
  /** Writes from `gatheredFrom` on that the system does not have yet. Borrowed until a sync. */
  private gathered: Uint8Array | undefined
  private gatheredFrom = 0
  private gatheredBytes = 0
  /** At first all: an earlier process may have left writes in the system's cache. */
  private unsyncedBytes: number
  /** An earlier process may have died before it synced the name. */
  private nameDurable = false

  constructor(files: Files, path: string, file: number, onClosed: () => void) {
    this.files = files
    this.path = path
    this.file = file
    this.onClosed = onClosed
    this.length = Math.ceil(files.size(file) / sectorBytes) * sectorBytes
    this.unsyncedBytes = this.length
    this.syncs = new SyncQueue(done => this.startSync(done))
  }

  get bytes(): number {
    return this.length
  }

  write(offset: number, bytes: Uint8Array): void {
    assertExtent(this, offset, bytes.length)
    if (this.syncs.refusal() !== undefined) return
    const follows = offset === this.gatheredFrom + this.gatheredBytes
    if (!follows || this.gatheredBytes + bytes.length > gatheredBytesMax) this.handOver()
    if (bytes.length > gatheredBytesMax) this.writeNow(bytes, offset)
    else {
      this.gathered ??= this.borrow()
      if (this.gatheredBytes === 0) this.gatheredFrom = offset
      this.gathered.set(bytes, this.gatheredBytes)
      this.gatheredBytes += bytes.length
    }
    this.length = Math.max(this.length, offset + bytes.length)
  }

  read(offset: number, length: number, done: Completion<Uint8Array>, into?: Uint8Array): void {
    assertExtent(this, offset, length)
    if (offset < this.gatheredFrom + this.gatheredBytes && offset + length > this.gatheredFrom) this.handOver()
    const refusal = this.syncs.refusal()
    if (refusal !== undefined) return done({ ok: false, error: refusal })
    const bytes = into?.subarray(0, length) ?? new Uint8Array(length)
    try {
      const found = this.files.read(this.file, bytes, offset)
      // Past the end of the file are zeros (PAGE1).
      if (found < length) bytes.fill(0, found)
    } catch (cause) {
      return done({ ok: false, error: storageError(cause, `reading ${this.path}`) })
    }
    done({ ok: true, value: bytes })
  }

  sync(done: Done): void {
    this.handOverAll()
    this.syncs.sync(done)
  }

  truncate(bytes: number): void {
    assert(bytes >= 0 && bytes % sectorBytes === 0, 'a page file is cut at a sector')
    this.handOver()
    if (bytes >= this.length || this.syncs.refusal() !== undefined) return
    // Freeing blocks may take long.
    this.unsyncedBytes += this.length - bytes
    this.guard('cutting', () => this.files.truncate(this.file, bytes))
    this.length = bytes
  }

  extend(bytes: number, goal: number, done: Done): void {
    this.handOver()
    const { files, file, path, length } = this
    const refusal = this.syncs.refusal()
    if (refusal !== undefined) return done(refusal)
    if (lacksSpace(path, goal - length))
      return done(new HarmonyError('QUOTA', `the disk has no space for ${goal} bytes in ${path}`))
    try {
      for (let at = length; at < bytes; at += zeros.length) files.write(file, zeros.subarray(0, bytes - at), at)
    } catch (cause) {
      this.guard('cutting', () => files.truncate(file, length))
      return done(storageError(cause, `extending ${path}`))
    }
    this.length = Math.max(length, bytes)
    this.unsyncedBytes += this.length - length
    done(undefined)
  }

  rewrite(offset: number, length: number): void {
    assertExtent(this, offset, length)
    this.handOver()
    if (this.syncs.refusal() !== undefined) return
    this.unsyncedBytes += length
    this.guard('rewriting', () => rewriteBytes(this.files, this.file, offset, offset + length))
  }

  close(done: Done): void {
    this.handOverAll()
    this.syncs.close(() => {
      this.files.close(this.file)
      this.onClosed()
    }, done)
  }

  /** After a failure, nothing more is written. */
  private handOver(): void {
    const { gathered, gatheredFrom, gatheredBytes } = this
    this.gatheredBytes = 0
    if (gathered === undefined || gatheredBytes === 0 || this.syncs.refusal() !== undefined) return
    this.writeNow(gathered.subarray(0, gatheredBytes), gatheredFrom)
  }

  private borrow(): Uint8Array {
    const all = borrowers.get(this.files) ?? new Set()
    const [oldest] = all
    if (all.size === borrowersMax) oldest?.handOverAll()
    borrowers.set(this.files, all.add(this))
    return takeMemory(gatheredBytesMax)
  }

  private handOverAll(): void {
    borrowers.get(this.files)?.delete(this)
    this.handOver()
    if (this.gathered !== undefined) giveBackMemory(this.gathered)
    this.gathered = undefined
  }

  private writeNow(bytes: Uint8Array, offset: number): void {
    this.unsyncedBytes += bytes.length
    this.guard('writing to', () => this.files.write(this.file, bytes, offset))
  }

  private startSync(done: (error: HarmonyError | undefined) => void): void {
    const bytes = this.unsyncedBytes
    this.unsyncedBytes = 0
    const synced = (error: unknown): void => {
      if (error !== undefined) return done(storageError(error, `syncing ${this.path}`))
      if (this.nameDurable) return done(undefined)
      try {
        this.files.syncDirectory(dirname(this.path))
        this.nameDurable = true
      } catch (cause) {
        return done(storageError(cause, `syncing the directory of ${this.path}`))
      }
      done(undefined)
    }
    this.files.datasync(this.file, synced, bytes)
  }

  private guard(doing: string, run: () => void): void {
    try {
      run()
    } catch (error) {
      this.syncs.fail(storageError(error, `${doing} ${this.path}`))
    }
  }
}
