/**
 * Synchronous access to files of the origin private file system (OPFS), which only dedicated
 * workers have.
 *
 * A file has at most one synchronous handle. After a realm has died, its handle may be released a
 * little later than its Web Lock, so opening retries for a while.
 */

import { isRefusedWrite } from '../../../../../src/base/error-text.ts'
import { HarmonyError, isHarmonyError } from '../../../../../src/base/errors.ts'
import { noteWork, waitingFor } from '../../progress.ts'
import { quotaError } from '../quota-error.ts'

const openWaitMsMax = 3000
const openRetryMs = 20

export function opfsError(cause: unknown, doing: string): HarmonyError {
  if (isHarmonyError(cause)) return cause
  const what = cause instanceof Error ? `${cause.name}: ${cause.message}` : String(cause)
  if (isQuota(cause)) return quotaError(doing, cause)
  return new HarmonyError('STORAGE_LOST', `${doing} failed (${what}); open the database again`, { cause })
}

/** The specified name, and Safari's. */
const busyNames: readonly string[] = ['NoModificationAllowedError', 'InvalidStateError']

/** Retries while another realm still has a file open. @throws DOMException */
export async function whenFree<T>(run: () => Promise<T>): Promise<T> {
  for (let waited = 0; ; waited += openRetryMs) {
    try {
      return await waitingFor('opfs', run())
    } catch (cause) {
      const busy = cause instanceof DOMException && busyNames.includes(cause.name)
      if (!busy || waited >= openWaitMsMax) throw cause
      await new Promise(resolve => setTimeout(resolve, openRetryMs))
    }
  }
}

/** @throws DOMException */
export async function openHandle(
  directory: FileSystemDirectoryHandle,
  name: string,
): Promise<FileSystemSyncAccessHandle> {
  const file = await waitingFor('opfs', directory.getFileHandle(name, { create: true }))
  return whenFree(() => file.createSyncAccessHandle())
}

/** Durably cuts a closed file to at most this length. @throws DOMException */
export async function cutFile(directory: FileSystemDirectoryHandle, name: string, bytes: number): Promise<void> {
  const handle = await openHandle(directory, name)
  try {
    handle.truncate(Math.min(bytes, handle.getSize()))
    handle.flush()
  } finally {
    handle.close()
  }
}

interface MovableFile extends FileSystemFileHandle {
  move?(directory: FileSystemDirectoryHandle, name: string): Promise<void>
}

/** Renames a closed file. Returns false if the browser lacks the function. @throws DOMException */
export async function moveFile(directory: FileSystemDirectoryHandle, from: string, to: string): Promise<boolean> {
  const file: MovableFile = await waitingFor('opfs', directory.getFileHandle(from))
  await whenFree(async () => file.move?.(directory, to))
  return file.move !== undefined
}

/**
 * Reads until `bytes` is full or the file ends, and returns the number of bytes. Firefox reports a
 * failed read by the count 0, which must not pass for the end of the file.
 * @throws HarmonyError STORAGE_LOST
 */
export function readFully(handle: FileSystemSyncAccessHandle, bytes: Uint8Array, at: number): number {
  noteWork()
  let done = 0
  while (done < bytes.length) {
    const read = handle.read(bytes.subarray(done) as Uint8Array<ArrayBuffer>, { at: at + done })
    if (read > 0) done += read
    else if (at + done >= handle.getSize()) break
    else throw new HarmonyError('STORAGE_LOST', 'the browser failed to read a file; open the database again')
  }
  return done
}

/** @throws DOMException; HarmonyError QUOTA, which some browsers report by a short write. */
export function writeFully(handle: FileSystemSyncAccessHandle, bytes: Uint8Array, at: number): void {
  noteWork()
  try {
    if (handle.write(bytes as Uint8Array<ArrayBuffer>, { at }) === bytes.length) return
  } catch (cause) {
    throw isRefusedWrite(cause) ? quotaError('writing a file', cause) : cause
  }
  throw quotaError('writing a file')
}

/** @throws The cause, unless it says that there is no such entry. */
export function unlessMissing(cause: unknown): undefined {
  if (cause instanceof DOMException && cause.name === 'NotFoundError') return undefined
  throw cause
}

/** Returns undefined if the directory does not exist and `create` is false. @throws DOMException */
export async function directoryAt(
  path: readonly string[],
  create: boolean,
  root?: FileSystemDirectoryHandle,
): Promise<FileSystemDirectoryHandle | undefined> {
  let at = root ?? (await waitingFor('opfs', navigator.storage.getDirectory()))
  for (const name of path) {
    try {
      at = await waitingFor('opfs', at.getDirectoryHandle(name, { create }))
    } catch (cause) {
      if (create) throw cause
      return unlessMissing(cause)
    }
  }
  return at
}

/** @throws DOMException */
export function namesIn(directory: FileSystemDirectoryHandle): Promise<string[]> {
  const list = async (): Promise<string[]> => {
    const names: string[] = []
    for await (const name of directory.keys()) names.push(name)
    return names
  }
  return waitingFor('opfs', list())
}

/** Whether this realm has the functions. Only `opfsWorks` shows that they work. */
export const hasSyncAccess = (): boolean =>
  typeof FileSystemFileHandle !== 'undefined' && 'createSyncAccessHandle' in FileSystemFileHandle.prototype

/**
 * Tests access with a real file: some browsers define the functions but refuse them, or have an
 * older form that returns promises. A used-up quota does not mean that access is missing.
 */
export async function opfsWorks(root: FileSystemDirectoryHandle): Promise<boolean> {
  if (!hasSyncAccess()) return false
  const name = `${probePrefix}${crypto.getRandomValues(new Uint32Array(2)).join('-')}`
  const works = await canAccess(root, name).catch(cause => isQuota(cause) || isRefusedWrite(cause))
  // That a file cannot be removed says nothing about access.
  await (works ? whenFree(() => root.removeEntry(name)) : removeProbes(root)).catch(() => {})
  return works
}

const probePrefix = 'harmonydb-probe-'
const isQuota = (cause: unknown): boolean => cause instanceof DOMException && cause.name === 'QuotaExceededError'

async function canAccess(root: FileSystemDirectoryHandle, name: string): Promise<boolean> {
  const handle = await openHandle(root, name)
  try {
    const written: unknown = handle.write(Uint8Array.of(1, 2, 3), { at: 0 })
    handle.flush()
    const read: unknown = handle.read(new Uint8Array(3), { at: 0 })
    return [written, read, handle.getSize() as unknown].every(count => typeof count === 'number')
  } finally {
    handle.close()
  }
}

/**
 * Also those that earlier builds have left. Only where access is refused: elsewhere this would fail
 * the test that another tab is making.
 */
async function removeProbes(root: FileSystemDirectoryHandle): Promise<void> {
  const names = (await namesIn(root)).filter(name => name.startsWith(probePrefix))
  await Promise.allSettled(names.map(name => root.removeEntry(name)))
}

/**
 * Writes back what it reads, so that the next flush covers it.
 * @param target Where the first byte goes.
 */
export function rewriteBytes(
  handle: FileSystemSyncAccessHandle,
  name: string,
  from: number,
  to: number,
  target = from,
): void {
  const window = new Uint8Array(Math.min(rewriteBytesMax, Math.max(0, to - from)))
  for (let at = from; at < to; at += window.length) {
    const part = window.subarray(0, to - at)
    if (readFully(handle, part, at) < part.length)
      throw new HarmonyError('STORAGE_LOST', `${name} could not be written again: reopen the database`)
    writeFully(handle, part, target + at - from)
  }
}

const rewriteBytesMax = 1024 * 1024
