/**
 * The calls to the file system that the storage adapter uses. All are synchronous except
 * `datasync`, which may wait for the device in another thread. Tests replace it by a file system
 * that loses unsynced data.
 *
 * Each call throws the system's error (with `code`); `storageError` converts it to a HarmonyError.
 */

import fs from 'node:fs'
import { AssertionError } from '../../../src/base/assert.ts'
import { backoffMs } from '../../../src/base/backoff.ts'
import { HarmonyError, isHarmonyError, messageOf } from '../../../src/base/errors.ts'
import { nowMs, setImmediate, soon } from '../timers.ts'
import { SyncPace } from './sync-pace.ts'

export interface Files {
  /** Throws if the file is missing, or for 'new' if it exists. */
  open(path: string, mode: 'existing' | 'new'): number
  size(file: number): number
  /** Fills `bytes` from `position`, and returns the number of bytes up to the end of the file. */
  read(file: number, bytes: Uint8Array, position: number): number
  /** Writes all bytes. */
  write(file: number, bytes: Uint8Array, position: number): void
  /** Writes zeros to [from, to) in another thread, in pieces. Errors go to the callback. */
  zero(file: number, from: number, to: number, done: (error: unknown) => void, pieceBytes?: number): void
  truncate(file: number, bytes: number): void
  /**
   * Calls back once content and length are on the device, never before it returns. Errors go to the
   * callback. It syncs in another thread, unless `bytes` is so small that a sync on this thread is
   * faster (`sync-pace.ts`).
   */
  datasync(file: number, done: (error: unknown) => void, bytes?: number): void
  /**
   * While syncs run on this thread: calls `begin` after the I/O events that are ready now.
   * Otherwise calls it at once.
   */
  gather(begin: () => void): void
  datasyncNow(file: number): void
  close(file: number): void
  /** A power failure may undo it, so callers use `durable-rename.ts`. */
  rename(from: string, to: string): void
  remove(path: string): void
  list(directory: string): string[]
  /** When it returns, the directory's names are on the device. */
  syncDirectory(directory: string): void
}

/** Shared by all files of this process, which are usually on one device. */
const pace = new SyncPace()

export const systemFiles: Files = {
  open: (path, mode) => fs.openSync(path, mode === 'new' ? 'wx+' : 'r+', 0o600),
  size: file => fs.fstatSync(file).size,
  read(file, bytes, position) {
    let done = 0
    while (done < bytes.length) {
      const count = fs.readSync(file, bytes, done, bytes.length - done, position + done)
      if (count === 0) break
      done += count
    }
    return done
  },
  write(file, bytes, position) {
    let done = 0
    while (done < bytes.length) done += fs.writeSync(file, bytes, done, bytes.length - done, position + done)
  },
  zero: writeZeros,
  truncate: (file, bytes) => fs.ftruncateSync(file, bytes),
  datasync(file, done, bytes = Number.POSITIVE_INFINITY) {
    if (!pace.here(bytes)) return fs.fdatasync(file, error => done(error ?? undefined))
    const beganMs = nowMs()
    let failure: unknown
    try {
      fs.fdatasyncSync(file)
    } catch (error) {
      failure = error
    }
    pace.took(nowMs() - beganMs)
    soon(() => done(failure))
  },
  gather(begin) {
    if (pace.isHere) setImmediate(begin)
    else begin()
  },
  datasyncNow: file => fs.fdatasyncSync(file),
  close: file => fs.closeSync(file),
  rename: (from, to) => patiently(() => fs.renameSync(from, to)),
  remove: path => patiently(() => fs.unlinkSync(path)),
  list: directory => fs.readdirSync(directory),
  syncDirectory(directory) {
    // Windows cannot sync directories. A flush of a file stores its name, too.
    if (process.platform === 'win32') return
    let handle: number | undefined
    try {
      handle = fs.openSync(directory, 'r')
      fs.fsyncSync(handle)
    } catch (error) {
      if (!cannotSync.has(systemCode(error))) throw error
    } finally {
      if (handle !== undefined) fs.closeSync(handle)
    }
  },
}

/**
 * Network and shared file systems (CIFS, VirtualBox, some volumes) cannot sync directories, and
 * store names by their own rules. A directory that may be written but not read cannot be opened.
 */
export const cannotSync: ReadonlySet<unknown> = new Set([
  'EINVAL',
  'ENOSYS',
  'ENOTSUP',
  'EOPNOTSUPP',
  'EACCES',
  'EPERM',
])

const inUse: ReadonlySet<unknown> = new Set(['EPERM', 'EACCES', 'EBUSY'])
const patienceMs = 2_000

/**
 * On Windows, virus scanners and indexers hold new files open for a moment, so a call is retried
 * for a while. The returned function gives the pause after an error in milliseconds, or throws it.
 */
export function retryPauses(): (error: unknown) => number {
  const untilMs = performance.now() + patienceMs
  let retries = 0
  return error => {
    if (process.platform !== 'win32' || !inUse.has(systemCode(error)) || performance.now() > untilMs) throw error
    return backoffMs({ minMs: 5 }, retries++)
  }
}

export function patiently(run: () => void): void {
  for (const pauseAfter = retryPauses(); ;) {
    try {
      return run()
    } catch (error) {
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, pauseAfter(error))
    }
  }
}

export const zeros = new Uint8Array(256 * 1024)

function writeZeros(
  file: number,
  from: number,
  to: number,
  done: (error: unknown) => void,
  pieceBytes = zeros.length,
): void {
  if (from >= to) return done(undefined)
  fs.write(file, zeros, 0, Math.min(pieceBytes, to - from), from, (error, count) => {
    if (error !== null) done(error)
    else writeZeros(file, from + count, to, done, pieceBytes)
  })
}

export const outOfSpace: ReadonlySet<unknown> = new Set(['ENOSPC', 'EDQUOT', 'EFBIG'])

const denied: ReadonlySet<unknown> = new Set(['EACCES', 'EPERM', 'EROFS'])

export const systemCode = (cause: unknown): unknown =>
  typeof cause === 'object' && cause !== null && 'code' in cause ? cause.code : undefined

/** Unlike `fs.existsSync`, it takes no failure for absence. @throws The system's errors. */
export const exists = (path: string): boolean => statOf(path) !== undefined

/** Whether the path leads to this open file. @throws The system's errors. */
export const isAt = (file: number, path: string): boolean => statOf(path)?.ino === fs.fstatSync(file).ino

/** Undefined if nothing is there. @throws The system's errors. */
export function statOf(path: string): fs.Stats | undefined {
  try {
    return fs.statSync(path, { throwIfNoEntry: false })
  } catch (cause) {
    if (systemCode(cause) === 'ENOTDIR') return undefined
    throw cause
  }
}

/**
 * QUOTA if space or descriptors have run out, otherwise STORAGE_LOST. `doing` completes the
 * phrase "while …".
 * @throws AssertionError if that is the cause: a bug is not a failure of the file system.
 */
export function storageError(cause: unknown, doing: string): HarmonyError {
  if (cause instanceof AssertionError) throw cause
  if (isHarmonyError(cause, 'STORAGE_LOST')) return cause
  const reason = messageOf(cause)
  if (outOfSpace.has(systemCode(cause))) {
    return new HarmonyError(
      'QUOTA',
      `no space was left while ${doing}: free 8 MiB outside the database, because deleting keys needs space too; a database that is open then continues by itself (${reason})`,
      { cause },
    )
  }
  if (systemCode(cause) === 'EMFILE' || systemCode(cause) === 'ENFILE') {
    const message = `the limit of open files was reached while ${doing}: close some, or raise it (ulimit -n); a database that is open then continues by itself (${reason})`
    return new HarmonyError('QUOTA', message, { cause })
  }
  const isDenied = denied.has(systemCode(cause))
  return new HarmonyError(
    'STORAGE_LOST',
    isDenied
      ? `permission was denied while ${doing}: check the owner and mode of its files (${reason})`
      : `the file system failed while ${doing}: open the database again (${reason})`,
    { cause },
  )
}
