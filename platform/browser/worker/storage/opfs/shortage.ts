/**
 * How much space a store lacks after a refused write, and whether it has that space now (PAGE10).
 *
 * Chromium and WebKit grant quota to each open file by itself, in powers of two and all or nothing.
 * So a page file of 64 MiB needs another 64 MiB for its next byte, although a new file of half that
 * size would fit. An error therefore names the space with which the log can go on and the next
 * checkpoint can end. The probe lengthens those two files, which keep what they were granted.
 */
import type { HarmonyError } from '../../../../../src/base/errors.ts'
import { quotaError } from '../quota-error.ts'
import { writeFully } from './handles.ts'

const mib = 1024 * 1024
/** For the first writes after a pause, in each file. */
const marginBytes = mib
/** A longer append is refused again, rather than keep all others waiting. */
const appendBytesMax = 8 * mib
/** A checkpoint is due after this much log, and writes about as much. */
const checkpointBytesMax = 32 * mib
/** Each file that counts the age of a name takes the least that is granted. */
const countsBytes = 2 * mib
const stepBytesMax = 128 * mib

/** The quota that Chromium demands for a file of this length. */
export const granted = (bytes: number): number =>
  bytes > stepBytesMax ? Math.ceil(bytes / stepBytesMax) * stepBytesMax : 2 ** Math.ceil(Math.log2(bytes))

export interface StoreLog {
  /** What its owner has not dropped. */
  readonly keptBytes: number
  /** The file to which this many bytes would be appended. */
  fileFor(bytes: number): FileSystemSyncAccessHandle
}

export interface RefusedWrite {
  /** `other`: such as an incoming snapshot, whose data are meant for the page file. */
  readonly to: 'pages' | 'log' | 'other'
  readonly at: number
  readonly bytes: number
}

export class Shortage {
  /** The files of the store set these while they are open. */
  pages: FileSystemSyncAccessHandle | undefined
  log: StoreLog | undefined
  /** As of the last refusal. It outlasts the files, which a paused peer opens again. */
  private wanted = { pagesEnd: 0, logBytes: 0, otherBytes: 0 }

  /** Returns the error with the true amount, if it is QUOTA. */
  explain(error: HarmonyError, doing: string, write?: RefusedWrite): HarmonyError {
    const { pages, log } = this
    if (error.code !== 'QUOTA' || pages === undefined || log === undefined) return error
    const end = write === undefined ? 0 : write.at + write.bytes
    try {
      this.wanted = {
        pagesEnd: Math.max(
          write?.to === 'pages' ? end : 0,
          pages.getSize() + Math.min(log.keptBytes, checkpointBytesMax),
        ),
        logBytes: write?.to === 'log' ? Math.min(write.bytes, appendBytesMax) : 0,
        otherBytes: write?.to === 'other' ? end : 0,
      }
      const lacking = this.goals(pages, log, Infinity).map(({ size, goal }) => granted(goal) - size)
      return quotaError(doing, error.cause, lacking[0]! + lacking[1]! + countsBytes)
    } catch {
      return error
    }
  }

  /**
   * It never asks for more than the last error has named.
   * @throws DOMException if a file cannot get its length back.
   */
  hasSpace(changedBytes: number): boolean {
    const { pages, log } = this
    if (pages === undefined || log === undefined) return false
    const growths = this.goals(pages, log, changedBytes)
    try {
      for (const growth of growths) grow(growth)
      return true
    } catch {
      return false
    } finally {
      for (const { file, size } of growths) if (file.getSize() > size) file.truncate(size)
    }
  }

  private goals(pages: FileSystemSyncAccessHandle, log: StoreLog, changedBytes: number): Growth[] {
    const { pagesEnd, logBytes, otherBytes } = this.wanted
    const by = (file: FileSystemSyncAccessHandle, bytes: number): Growth => {
      const size = file.getSize()
      return { file, size, goal: size + bytes + marginBytes }
    }
    const checkpointBytes = Math.min(changedBytes, Math.max(0, pagesEnd - pages.getSize()))
    return [by(pages, checkpointBytes + otherBytes), by(log.fileFor(logBytes + marginBytes), logBytes)]
  }
}

interface Growth {
  readonly file: FileSystemSyncAccessHandle
  readonly size: number
  readonly goal: number
}

/** A crash may leave zeros at the end of the file, as after any write (LOG3). */
function grow({ file, size, goal }: Growth): void {
  // This asks for the quota. Only writes take space on the device.
  file.truncate(goal)
  const zeros = new Uint8Array(mib)
  for (let at = size; at < goal; at += mib) writeFully(file, zeros.subarray(0, goal - at), at)
}
