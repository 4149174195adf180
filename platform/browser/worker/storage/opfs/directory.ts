/**
 * A Directory in a directory of the origin private file system, for dedicated workers:
 *
 *   <name>.pages          a page file (`page-file.ts`)
 *   <log>.<number>.log    part of a log (`log-file.ts`)
 *   complete              marks the store; without it this is a copy (`store-place.ts`)
 *   source                the fingerprint of the store from which it was copied
 *
 * The caller already holds the slot's Web Lock.
 */
import { wrongKind } from '../../../../../src/base/storage-errors.ts'
import { type HostFiles, SerialDirectory } from '../serial-directory.ts'
import { FileWatch } from './file-watch.ts'
import { namesIn, openHandle, opfsError, whenFree } from './handles.ts'
import { openOpfsLog, parseLogName } from './log-file.ts'
import { OpfsPageFile, pageFileName } from './page-file.ts'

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
  /** Undefined once a file was opened or removed. */
  let known: readonly string[] | undefined = atFirst

  /** The files of this log or page file, which the caller may change. */
  async function filesOf(name: string): Promise<string[]> {
    const names = known ?? (await namesIn(handle))
    known = undefined
    return names.filter(one => ownerOf(one) === name)
  }

  return {
    name: path,
    failure: opfsError,
    async openLog(name, beginAt, onClosed) {
      const names = await filesOf(name)
      if (names.includes(pageFileName(name))) throw wrongKind(name, 'pages')
      const numbers = names.flatMap(one => parseLogName(one)?.number ?? [])
      return openOpfsLog(handle, name, numbers, beginAt, watch, onClosed)
    },
    async openPages(name, onClosed) {
      if ((await filesOf(name)).some(parseLogName)) throw wrongKind(name, 'log')
      const file = await openHandle(handle, pageFileName(name))
      try {
        return new OpfsPageFile(file, name, watch, onClosed)
      } catch (error) {
        file.close()
        throw error
      }
    },
    list: async () => new Set((known ?? (await namesIn(handle))).flatMap(one => ownerOf(one) ?? [])),
    async remove(name) {
      // Removes the last part of a log first, so that a crash in between leaves no gap.
      for (const fileName of (await filesOf(name)).sort().reverse()) await whenFree(() => handle.removeEntry(fileName))
    },
  }
}

/** The log or page file that a file belongs to. */
const ownerOf = (fileName: string): string | undefined => parseLogName(fileName)?.log ?? pagesForm.exec(fileName)?.[1]
