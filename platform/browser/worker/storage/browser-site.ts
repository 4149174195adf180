/** Adapts a browser's IndexedDB, OPFS and Web Locks to the port `Site`. */
import { deleteDB, openDB } from 'idb'
import { assert } from '../../../../src/base/assert.ts'
import { readEntries } from '../../tabs/list.ts'
import { waitingFor } from '../progress.ts'
import { connecting } from './indexeddb/connecting.ts'
import { databaseNames } from './indexeddb/database-names.ts'
import { openDirectory } from './indexeddb/directory.ts'
import { opfsDirectory } from './opfs/directory.ts'
import {
  directoryAt,
  hasSyncAccess,
  namesIn,
  openHandle,
  opfsError,
  opfsWorks,
  unlessMissing,
  whenFree,
  writeFully,
} from './opfs/handles.ts'
import type { Folder, Opfs, Path, Site } from './site.ts'

export const browserSite: Site = {
  databaseNames,
  createEmptyDatabase: name => inIndexedDb(`creating ${name}`, async () => (await openDB(name)).close()),
  openDatabase: name =>
    new Promise((resolve, reject) => {
      openDirectory(name, opened => (opened.ok ? resolve(opened.value) : reject(opened.error)))
    }),
  deleteDatabase: name => inIndexedDb(`deleting ${name}`, () => deleteDB(name)),
  listedSlots: async name => [...(await waitingFor('indexeddb', readEntries(name))).keys()],
  async opfs() {
    const root = await findRoot()
    return root && opfsBelow(root)
  },
  ifFree: (name, work) =>
    doing(`locking ${name}`, async () =>
      navigator.locks.request(name, { ifAvailable: true }, lock => lock !== null && work()),
    ),
}

const doing = <T>(what: string, run: () => Promise<T>): Promise<T> =>
  run().catch(cause => Promise.reject(opfsError(cause, what)))

const inIndexedDb = (what: string, request: () => Promise<void>): Promise<void> =>
  doing(what, async () => waitingFor('indexeddb', connecting(request)))

const retryPausesMs = [0, 5, 10, 20, 40, 80]
/** Those that are left. Only an answer renews them, so a private window waits once. */
let pausesMs = [...retryPausesMs]

async function findRoot(): Promise<FileSystemDirectoryHandle | undefined> {
  while (navigator.storage?.getDirectory !== undefined) {
    try {
      const root = await waitingFor('opfs', navigator.storage.getDirectory())
      pausesMs = [...retryPausesMs]
      return root
    } catch {
      if (pausesMs.length === 0) break
      await new Promise(resolve => setTimeout(resolve, pausesMs.shift()))
    }
  }
  return undefined
}

function opfsBelow(root: FileSystemDirectoryHandle): Opfs {
  const folderAt = (path: Path, create: boolean): Promise<Folder | undefined> =>
    doing(`opening the directory ${path.join('/')}`, async () => {
      const handle = await directoryAt(path, create, root)
      return handle && folderOf(handle, await namesIn(handle), path)
    })
  return {
    hasSyncAccess: hasSyncAccess(),
    works: () => waitingFor('opfs', opfsWorks(root)),
    find: path => folderAt(path, false),
    async create(path) {
      const folder = await folderAt(path, true)
      assert(folder !== undefined, 'the directory was created')
      return folder
    },
    remove: path =>
      doing(`removing ${path.join('/')}`, async () => {
        const parent = await directoryAt(path.slice(0, -1), false, root)
        await whenFree(async () => parent?.removeEntry(path.at(-1)!, { recursive: true })).catch(unlessMissing)
      }),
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
