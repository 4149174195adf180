/** Adapts a browser's IndexedDB, OPFS and Web Locks to the port `Site`. */
import { assert } from '../../../../src/base/assert.ts'
import { waitingFor } from '../progress.ts'
import { browserListing, directoryBelow, doing, findRoot, listingBelow } from './browser-listing.ts'
import { openDirectory } from './indexeddb/directory.ts'
import { opfsDirectory } from './opfs/directory.ts'
import { hasSyncAccess, openHandle, opfsWorks, writeFully } from './opfs/handles.ts'
import type { Folder, Opfs, Path, Site } from './site.ts'

export const browserSite: Site = {
  ...browserListing,
  openDatabase: name =>
    new Promise((resolve, reject) => {
      openDirectory(name, opened => (opened.ok ? resolve(opened.value) : reject(opened.error)))
    }),
  async opfs() {
    const root = await findRoot()
    return root && opfsBelow(root)
  },
  ifFree: (name, work) =>
    doing(`locking ${name}`, async () =>
      navigator.locks.request(name, { ifAvailable: true }, lock => lock !== null && work()),
    ),
}

function opfsBelow(root: FileSystemDirectoryHandle): Opfs {
  const folderAt = async (path: Path, create: boolean): Promise<Folder | undefined> => {
    const found = await directoryBelow(root, path, create)
    return found && folderOf(found.handle, found.names, path)
  }
  return {
    ...listingBelow(root),
    hasSyncAccess: hasSyncAccess(),
    works: () => waitingFor('opfs', opfsWorks(root)),
    find: path => folderAt(path, false),
    async create(path) {
      const folder = await folderAt(path, true)
      assert(folder !== undefined, 'the directory was created')
      return folder
    },
  }
}

const folderOf = (handle: FileSystemDirectoryHandle, names: readonly string[], path: Path): Folder => ({
  names,
  open: () => opfsDirectory({ handle, names }, path),
  readText: name =>
    doing(`reading ${path.join('/')}/${name}`, async () => (await (await handle.getFileHandle(name)).getFile()).text()),
  writeText: (name, text) =>
    doing(`writing ${path.join('/')}/${name}`, async () => {
      const file = await openHandle(handle, name)
      try {
        writeFully(file, new TextEncoder().encode(text), 0)
        file.flush()
      } finally {
        file.close()
      }
    }),
})
