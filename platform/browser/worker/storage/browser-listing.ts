/**
 * Adapts a browser's IndexedDB and OPFS to the port `Listing`. A page loads this to log out
 * offline, so it imports no code that opens a store.
 */
import { deleteDB, openDB } from 'idb'
import { readEntries } from '../../tabs/list.ts'
import { waitingFor } from '../progress.ts'
import { connecting } from './indexeddb/connecting.ts'
import { databaseNames } from './indexeddb/database-names.ts'
import { directoryAt, namesIn, opfsError, unlessMissing, whenFree } from './opfs/handles.ts'
import type { Listing, OpfsListing, Path } from './site.ts'

export const browserListing: Listing = {
  databaseNames,
  createEmptyDatabase: name => inIndexedDb(`creating ${name}`, async () => (await openDB(name)).close()),
  deleteDatabase: name => inIndexedDb(`deleting ${name}`, () => deleteDB(name)),
  listedSlots: async name => [...(await waitingFor('indexeddb', readEntries(name))).keys()],
  async opfs() {
    const root = await findRoot()
    return root && listingBelow(root)
  },
}

export const doing = <T>(what: string, run: () => Promise<T>): Promise<T> =>
  run().catch(cause => Promise.reject(opfsError(cause, what)))

const inIndexedDb = (what: string, request: () => Promise<void>): Promise<void> =>
  doing(what, async () => waitingFor('indexeddb', connecting(request)))

const retryPausesMs = [0, 5, 10, 20, 40, 80]
/** Those that are left. Only an answer renews them, so a private window waits once. */
let pausesMs = [...retryPausesMs]

export async function findRoot(): Promise<FileSystemDirectoryHandle | undefined> {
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

export const directoryBelow = (root: FileSystemDirectoryHandle, path: Path, create: boolean) =>
  doing(`opening the directory ${path.join('/')}`, async () => {
    const handle = await directoryAt(path, create, root)
    return handle && { handle, names: await namesIn(handle) }
  })

export const listingBelow = (root: FileSystemDirectoryHandle): OpfsListing => ({
  find: path => directoryBelow(root, path, false),
  remove: path =>
    doing(`removing ${path.join('/')}`, async () => {
      const parent = await directoryAt(path.slice(0, -1), false, root)
      await whenFree(async () => parent?.removeEntry(path.at(-1)!, { recursive: true })).catch(unlessMissing)
    }),
})
