/**
 * Renames a file in Node so that its new name survives a power failure. The caller syncs the file's
 * content first, or the name may lead to an empty file.
 *
 * POSIX systems need a sync of the directory. Windows has none, and Node renames there without
 * write-through. But a flush of the renamed file also writes the volume's journal up to the rename.
 */
import fs from 'node:fs'
import { open, rename } from 'node:fs/promises'
import { dirname } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { cannotSync, type Files, patiently, retryPauses, systemCode, systemFiles } from './files.ts'

/** Both names are in one directory. @throws The system's errors. */
export function renameDurably(from: string, to: string, files: Files = systemFiles): void {
  files.rename(from, to)
  if (process.platform === 'win32') patiently(() => flush(to))
  files.syncDirectory(dirname(to))
}

function flush(path: string): void {
  let file: number | undefined
  try {
    // Windows flushes only what is open for writing.
    file = fs.openSync(path, 'r+')
    fs.fsyncSync(file)
  } catch (error) {
    // What is renamed may be a directory, which not every volume can flush.
    if (!fs.statSync(path).isDirectory()) throw error
  } finally {
    if (file !== undefined) fs.closeSync(file)
  }
}

/** As `renameDurably`, in other threads, for a file on a mounted folder that may hang. */
export async function renameDurablyAsync(from: string, to: string): Promise<void> {
  await patientlyAsync(() => rename(from, to))
  if (process.platform === 'win32') await patientlyAsync(() => sync(to, 'r+'))
  await syncDirectoryAsync(dirname(to))
}

/** As `Files.syncDirectory`. */
export async function syncDirectoryAsync(directory: string): Promise<void> {
  if (process.platform === 'win32') return
  await sync(directory, 'r').catch(error => {
    if (!cannotSync.has(systemCode(error))) throw error
  })
}

async function sync(path: string, flags: 'r' | 'r+'): Promise<void> {
  const handle = await open(path, flags)
  await handle.sync().finally(() => handle.close())
}

async function patientlyAsync(run: () => Promise<void>): Promise<void> {
  for (const pauseAfter = retryPauses(); ;) {
    try {
      return await run()
    } catch (error) {
      await setTimeout(pauseAfter(error))
    }
  }
}
