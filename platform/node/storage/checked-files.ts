/**
 * The files of one open directory. The system goes on writing and syncing a file that has lost its
 * name, but the next start would not find it.
 *
 * FILES1  A sync succeeds only if the mark exists afterwards, and the lock and all open files are
 *         still at their paths.
 * FILES2  Once that has failed, no file is opened, written, renamed or removed. The path may lead
 *         to another database by then.
 *
 * Most syncs cost one `stat` of the directory, whose change time covers all its names. A `stat` of
 * the log would cost more: Linux then updates its inode at the next write.
 *
 * A copy that is written over a file in place changes no name. To notice it, a log reads back some
 * bytes of its earlier writes from time to time. Until then, a busy peer may acknowledge writes for
 * another 50 ms.
 */
import fs from 'node:fs'
import { basename } from 'node:path'
import { equalBytes } from '../../../src/base/bytes.ts'
import { VanishedStorage } from '../../../src/base/vanished-storage.ts'
import { nowMs } from '../timers.ts'
import { exists, type Files, isAt, statOf } from './files.ts'
import type { Lock } from './lock.ts'
import { parseSegmentName } from './segment.ts'

/** Two changes within one tick of the file system's clock get the same time. */
const tickMsOf = ({ ctimeMs }: fs.Stats): number => (ctimeMs % 1_000 === 0 ? 2_000 : 20)
/** Some file systems keep no times for directories. */
const trustMs = 1_000
/** A log is read back after a pause, and at this interval. Each millisecond would cost 4 %. */
const sampleEveryMs = 50
const pauseMs = 2
/** Covers the checksum of a record. */
const sampleBytes = 32

interface OpenFile {
  readonly path: string
  /** The log of which it is a segment. */
  readonly log: string | undefined
}

/** The start of a recent write to a log. */
interface Sample {
  readonly file: number
  readonly position: number
  readonly bytes: Uint8Array
  readonly atMs: number
}

const fileAt = (path: string): OpenFile => ({ path, log: parseSegmentName(basename(path))?.log })

/** @param mark The path of the file that marks the directory. */
export function checkedFiles(files: Files, directory: string, mark: string, lock: Lock): Files {
  const opened = new Map([[lock.file, fileAt(lock.path)]])
  /** For each log: the first and the last write since it was read back. */
  const samples = new Map<string, readonly Sample[]>()
  let seen = { stats: fs.statSync(directory), sinceMs: nowMs(), trustedUntilMs: 0 }
  let loss: VanishedStorage | undefined

  function lose(path: string, how = 'removed, moved or replaced'): never {
    const advice = 'Open it again, and close it before you change its files'
    loss = new VanishedStorage('STORAGE_LOST', `${path} was ${how} while the database was open. ${advice}`)
    throw loss
  }

  function checkNames(): void {
    if (loss !== undefined) throw loss
    const stats = statOf(directory)
    if (stats?.dev !== seen.stats.dev) lose(directory)
    const atMs = nowMs()
    if (stats.ino !== seen.stats.ino || stats.ctimeMs !== seen.stats.ctimeMs)
      seen = { stats, sinceMs: atMs, trustedUntilMs: 0 }
    if (atMs < seen.trustedUntilMs) return
    for (const [file, { path }] of opened) if (!path.endsWith('.new') && !isAt(file, path)) lose(path)
    if (!exists(mark)) lose(mark)
    if (atMs > seen.sinceMs + tickMsOf(stats)) seen.trustedUntilMs = atMs + trustMs
  }

  /** `cp` writes into existing files, so it changes no name. An older log lacks the sample. */
  function checkSamples(some: readonly Sample[]): void {
    for (const { file, position, bytes } of new Set(some)) {
      const found = new Uint8Array(bytes.length)
      files.read(file, found, position)
      if (!equalBytes(found, bytes)) lose(`a log in ${directory}`, 'overwritten')
    }
  }

  function checkAll(): void {
    checkNames()
    for (const some of samples.values()) checkSamples(some)
  }

  return {
    open(path, mode) {
      checkAll()
      const file = files.open(path, mode)
      opened.set(file, fileAt(path))
      return file
    },
    write(file, bytes, position) {
      if (loss !== undefined) throw loss
      const log = opened.get(file)?.log
      if (log === undefined) return files.write(file, bytes, position)
      const [first, last] = samples.get(log) ?? []
      const atMs = nowMs()
      const isSteady =
        first !== undefined &&
        last !== undefined &&
        position >= last.position + last.bytes.length &&
        atMs < Math.min(last.atMs + pauseMs, first.atMs + sampleEveryMs)
      if (!isSteady) checkSamples(samples.get(log) ?? [])
      // A write that fails may have changed those bytes.
      samples.delete(log)
      files.write(file, bytes, position)
      const sample = { file, position, bytes: new Uint8Array(bytes.subarray(0, sampleBytes)), atMs }
      samples.set(log, [isSteady ? first : sample, sample])
    },
    datasync(file, done, bytes) {
      const synced = (error: unknown): void => {
        try {
          // After a failed sync, the system may drop what was written.
          if (error !== undefined) samples.clear()
          else checkNames()
        } catch (cause) {
          return done(cause)
        }
        done(error)
      }
      files.datasync(file, synced, bytes)
    },
    close(file) {
      for (const [log, some] of samples) if (some.some(one => one.file === file)) samples.delete(log)
      opened.delete(file)
      files.close(file)
    },
    rename(from, to) {
      checkAll()
      files.rename(from, to)
      for (const [file, { path }] of opened) if (path === from) opened.set(file, fileAt(to))
    },
    remove(gone) {
      checkAll()
      files.remove(gone)
      for (const [file, { path }] of opened) if (path === gone) opened.delete(file)
    },
    list(path) {
      checkAll()
      return files.list(path)
    },
    // A new segment may hold a whole append, which then needs no `datasync`.
    syncDirectory(path) {
      files.syncDirectory(path)
      checkNames()
    },
    size: file => files.size(file),
    read: (file, bytes, position) => files.read(file, bytes, position),
    zero: (file, from, to, done, pieceBytes) => files.zero(file, from, to, done, pieceBytes),
    truncate: (file, bytes) => files.truncate(file, bytes),
    gather: begin => files.gather(begin),
    datasyncNow: file => files.datasyncNow(file),
  }
}
