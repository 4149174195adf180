/**
 * The lock on a database's directory. It ends with its process, however that ends.
 *
 * The package fs-native-extensions locks the file. It has no build for musl (Alpine Linux), where
 * the system's command `flock` takes the lock instead, on a descriptor that it shares with this
 * process. Linux keeps the two kinds of locks apart, so each also looks for the other, in
 * /proc/locks. Reading that file takes longer with each lock on the machine, so the package's kind
 * skips it if the lock file is empty: a holder writes its process id there, and removes it when it
 * releases the lock. The other kind looks again after it has written, so one of the two sees the
 * other.
 *
 * Deno, and Bun before 1.4.4, end the process at the package's first call, because they lack a
 * function of libuv. Deno has a lock of its own, of the same kind as that of `flock`. Such a Bun
 * uses the command.
 */
import { spawnSync } from 'node:child_process'
import fs from 'node:fs'
import { join } from 'node:path'
import * as advice from '../../../src/base/advice.ts'
import { HarmonyError } from '../../../src/base/errors.ts'
import { loadPackage } from '../native-package.ts'
import { isEarlyBun } from '../runtime.ts'
import { isAt, outOfSpace, systemCode } from './files.ts'

export const lockName = 'lock'

export interface Lock {
  readonly path: string
  readonly file: number
  release(): void
}

/** The kinds of file locks, as /proc/locks names them. */
type LockKind = 'FLOCK' | 'OFDLCK'

/** @throws HarmonyError LOCKED, VALIDATION; the system's errors. */
export function takeLock(directory: string, retries = 3): Lock {
  const path = join(directory, lockName)
  const file = fs.openSync(path, fs.constants.O_RDWR | fs.constants.O_CREAT, 0o600)
  let inDeno: DenoFile | undefined
  const release = (): void => {
    inDeno?.close()
    fs.closeSync(file)
  }
  try {
    inDeno = deno?.openSync(path, { read: true, write: true })
    const kind = inDeno === undefined ? tryLock(file) : tryLockInDeno(inDeno)
    const isEmpty = fs.fstatSync(file).size === 0
    if (kind === undefined || (kind === 'FLOCK' ? isHeld(file, 'OFDLCK') : !isEmpty && isHeld(file, 'FLOCK')))
      throw inUse(directory)
    // Windows lets only the holder of a lock write.
    const mayWrite = inDeno === undefined || process.platform !== 'win32'
    if (mayWrite && !isEmpty) fs.ftruncateSync(file, 0)
    if (mayWrite) writeHolder(file)
    if (kind === 'FLOCK' && isHeld(file, 'OFDLCK')) throw inUse(directory)
    const emptyAndRelease = (): void => {
      try {
        if (mayWrite) fs.ftruncateSync(file, 0)
      } catch {
        // The next holder reads /proc/locks.
      }
      release()
    }
    // A deletion removes the file while it holds the lock. A lock on a removed file is void.
    if (isAt(file, path)) return { path, file, release: emptyAndRelease }
  } catch (error) {
    release()
    throw error
  }
  release()
  if (retries > 0) return takeLock(directory, retries - 1)
  throw new HarmonyError('LOCKED', `${directory} is being deleted by another process: open it again afterwards`)
}

/** A directory on a full disk must be locked, too, to read it or to delete it. */
function writeHolder(file: number): void {
  try {
    fs.writeSync(file, `${process.pid}\n`, 0)
  } catch (error) {
    if (!outOfSpace.has(systemCode(error))) throw error
    // A hole takes no space, and still shows the other kind of lock that the file is not empty.
    fs.ftruncateSync(file, 1)
  }
}

/** A reload cannot be told from a second opening by mistake, which may have other options. */
const reloadAdvice = `. If a development server has run this module again (hot reload), open it only once, and do the same with createHost:

  globalThis.harmony ??= openDatabase(options)
  export const db = await globalThis.harmony

Then restart the server.`

function inUse(directory: string): HarmonyError {
  const pid = holderOf(join(directory, lockName))
  const holder = pid === undefined ? 'another process' : `process ${pid}${pid === process.pid ? ' (this one)' : ''}`
  const mayBeOwn = pid === process.pid || (pid === undefined && process.platform === 'win32')
  const message = `${directory} is in use by ${holder}: ${advice.closeThere}`
  return new HarmonyError('LOCKED', mayBeOwn ? message + reloadAdvice : message)
}

function holderOf(path: string): number | undefined {
  try {
    const holder = fs.readFileSync(path, 'latin1').trim()
    return /^\d+$/.test(holder) ? Number(holder) : undefined
  } catch {
    // On Windows, only the descriptor that holds the lock can read the file.
    return undefined
  }
}

interface DenoFile {
  /** Missing in older versions. */
  tryLockSync?(exclusive: boolean): boolean
  close(): void
}

const { Deno: deno } = globalThis as { Deno?: { openSync(path: string, options: object): DenoFile } }

function tryLockInDeno(opened: DenoFile): LockKind | undefined {
  if (opened.tryLockSync === undefined)
    throw new HarmonyError(
      'VALIDATION',
      'a durable database needs a newer Deno, with FsFile.tryLockSync; run: deno upgrade',
    )
  return opened.tryLockSync(true) ? 'FLOCK' : undefined
}

interface NativeLocks {
  /** Returns false if another descriptor holds the lock. */
  tryLock(file: number): boolean
}
let native: NativeLocks | { readonly missing: unknown } | undefined

/** The kind of the lock that was taken. Undefined: another descriptor has one of that kind. */
function tryLock(file: number): LockKind | undefined {
  native ??= isEarlyBun ? { missing: 'it needs Bun 1.4.4 or newer' } : loadNative()
  if ('tryLock' in native) {
    try {
      return native.tryLock(file) ? 'OFDLCK' : undefined
    } catch (error) {
      // What Windows answers if another process holds the lock.
      if (systemCode(error) === 'EBUSY') return undefined
      throw error
    }
  }
  const { status, error } = spawnSync('flock', ['-n', '3'], { stdio: ['ignore', 'ignore', 'ignore', file] })
  if (status === 0) return 'FLOCK'
  if (status === 1) return undefined
  const advice = isEarlyBun ? 'run: bun upgrade' : 'install it: npm install fs-native-extensions'
  const [reason] = String(native.missing instanceof Error ? native.missing.message : native.missing).split('\n')
  throw new HarmonyError(
    'VALIDATION',
    `a durable database needs the package fs-native-extensions, which does not load here (${reason}), or the command flock; ${advice}`,
    { cause: error ?? native.missing },
  )
}

function loadNative(): NativeLocks | { readonly missing: unknown } {
  try {
    return loadPackage<NativeLocks>('fs-native-extensions')
  } catch (missing) {
    return { missing }
  }
}

/** Whether Linux lists a lock of this kind on the file. */
function isHeld(file: number, kind: LockKind): boolean {
  if (process.platform !== 'linux') return false
  try {
    const { dev, ino } = fs.fstatSync(file, { bigint: true })
    const major = ((dev >> 8n) & 0xfffn) | ((dev >> 32n) & ~0xfffn)
    const minor = (dev & 0xffn) | ((dev >> 12n) & ~0xffn)
    const hex = (part: bigint): string => part.toString(16).padStart(2, '0')
    const place = ` ${hex(major)}:${hex(minor)}:${ino} `
    const locks = fs.readFileSync('/proc/locks', 'latin1').split('\n')
    return locks.some(line => line.includes(` ${kind} `) && line.includes(place))
  } catch (cause) {
    if ((cause as Error).name !== 'NotCapable') return false
    const message = 'in Deno a durable database needs --allow-all, to see in /proc/locks whether Node has it open'
    throw new HarmonyError('VALIDATION', message, { cause })
  }
}
