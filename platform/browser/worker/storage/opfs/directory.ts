/**
 * A Directory in a directory of the origin private file system, for dedicated workers:
 *
 *   <name>.pages          a page file (`page-file.ts`)
 *   <log>.<number>.log    part of a log (`log-file.ts`)
 *   complete              marks the store; without it this is a copy (`store-place.ts`)
 *   kept-<random>         a young log has a copy in `complete` (`sheltered-logs.ts`)
 *   source                the fingerprint of the store from which it was copied
 *   young, ~<random>      what waits until new names are old (`replaced-files.ts`)
 *   reserve-<number>      empty files with old names (`reserved-files.ts`)
 *
 * The caller already holds the slot's Web Lock.
 */
import { wrongKind } from '../../../../../src/base/storage-errors.ts'
import type { LogFile } from '../../../../../src/platform.ts'
import { type HostFiles, SerialDirectory } from '../serial-directory.ts'
import { FileWatch } from './file-watch.ts'
import { cutFile, namesIn, openHandle, opfsError, whenFree } from './handles.ts'
import { logFileName, openOpfsLog, parseLogName } from './log-file.ts'
import { OpfsPageFile, pageFileName } from './page-file.ts'
import { erasedBytes, ReplacedFiles } from './replaced-files.ts'
import { ReservedFiles } from './reserved-files.ts'
import { ShelteredLogs } from './sheltered-logs.ts'
import { Shortage } from './shortage.ts'

/** The logs that outlast the data of their store (`engine/recovery/files.ts`). */
const permanentForm = /^(link$|merge-)/
const pagesForm = /^([a-z0-9-]{1,32})\.pages$/

export interface FoundDirectory {
  readonly handle: FileSystemDirectoryHandle
  /** The files that it has. */
  readonly names: readonly string[]
}

/** @param path Names it in error messages. */
export const opfsDirectory = (found: FoundDirectory, path: readonly string[]): SerialDirectory =>
  new SerialDirectory(filesIn(found, path.join('/')))

function filesIn({ handle, names: atFirst }: FoundDirectory, path: string): HostFiles {
  const watch = new FileWatch(handle)
  const shortage = new Shortage()
  const replaced = new ReplacedFiles(handle, atFirst)
  const reserved = new ReservedFiles(handle, atFirst)
  const sheltered = new ShelteredLogs(handle)
  /** Undefined once a file was opened or removed. */
  let known: Promise<readonly string[]> | undefined = restore()
  const restored = known.catch(() => {})

  /** Repairs what a power failure has done to the names, and returns them. */
  async function restore(): Promise<readonly string[]> {
    const names = await reserved.restore(atFirst)
    const create = async (name: string): Promise<LogFile> => {
      for (const file of names) if (ownerOf(file) === name) await cutFile(handle, file, 0)
      return openOpfsLog(handle, name, [], 0, watch, shortage, () => {})
    }
    return (await sheltered.restore(names, create)) ? namesIn(handle) : names
  }

  /** A merge relies on its new file at once, so that file is old, or else has a copy. */
  async function createPermanent(name: string): Promise<void> {
    const first = logFileName(name, 0)
    if (name === 'link') return void (await reserved.take(first, 'any'))
    if (await reserved.take(first, 'old')) return sheltered.erase(other => other === name)
    await handle.getFileHandle(first, { create: true })
    await sheltered.add(name)
  }

  /** An erased store that a power failure has brought back becomes a new one (DIR6). */
  async function finishErasing(name: string, pages: FileSystemSyncAccessHandle): Promise<void> {
    for (const file of await filesOf(name.replace('pages', 'log'))) await cutFile(handle, file, 0)
    pages.truncate(0)
    pages.flush()
  }

  const list = async (): Promise<Set<string>> =>
    new Set((await (known ?? namesIn(handle))).flatMap(one => ownerOf(one) ?? []))

  /** The files of this log or page file, which the caller may change. */
  async function filesOf(name: string): Promise<string[]> {
    const names = await (known ?? namesIn(handle))
    known = undefined
    return names.filter(one => ownerOf(one) === name)
  }

  return {
    name: path,
    failure: (cause, doing) => shortage.explain(opfsError(cause, doing), doing),
    async openLog(name, beginAt, onClosed) {
      const names = await filesOf(name)
      if (names.includes(pageFileName(name))) throw wrongKind(name, 'pages')
      const numbers = names.flatMap(one => parseLogName(one)?.number ?? [])
      if (numbers.length === 0 && permanentForm.test(name)) await createPermanent(name)
      return sheltered.follow(name, await openOpfsLog(handle, name, numbers, beginAt, watch, shortage, onClosed))
    },
    async openPages(name, onClosed) {
      if ((await filesOf(name)).some(parseLogName)) throw wrongKind(name, 'log')
      const file = await openHandle(handle, pageFileName(name))
      reserved.fill()
      try {
        if (file.getSize() === erasedBytes && name.startsWith('pages')) await finishErasing(name, file)
        return new OpfsPageFile(file, name, watch, shortage, onClosed)
      } catch (error) {
        file.close()
        throw error
      }
    },
    list,
    async remove(name, isReplaced) {
      // Removes the last part of a log first, so that a crash in between leaves no gap.
      const names = (await filesOf(name)).sort().reverse()
      if (isReplaced) return replaced.add(names)
      await sheltered.erase(other => other === name)
      for (const fileName of names) await whenFree(() => handle.removeEntry(fileName))
    },
    async eraseReplaced() {
      const existing = await list()
      await replaced.erase()
      await sheltered.erase(name => !existing.has(name))
    },
    async close() {
      await restored
      await Promise.all([reserved.close(), replaced.close(), sheltered.close()])
    },
  }
}

/** The log or page file that a file belongs to. */
const ownerOf = (fileName: string): string | undefined => parseLogName(fileName)?.log ?? pagesForm.exec(fileName)?.[1]
