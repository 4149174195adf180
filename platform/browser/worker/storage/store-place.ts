/**
 * Decides where a slot's store is, and moves it: in the origin private file system (OPFS), which is
 * faster but needs a dedicated worker, or in IndexedDB.
 *
 * The rule: an OPFS directory with the file `complete` is the store. Without that file IndexedDB
 * is, if it has anything, and the directory is an unfinished copy.
 *
 *   to OPFS        copy, flush, write `complete`. IndexedDB's copy is deleted at the next opening.
 *   to IndexedDB   copy, wait for its transactions, remove `complete`. The directory is deleted at
 *                  the next opening.
 *
 * So a realm that dies at any point leaves one store and at most some garbage. `complete` without
 * the store's files means nothing: if IndexedDB has a store then, that one counts.
 */
import { assert } from '../../../../src/base/assert.ts'
import { HarmonyError } from '../../../../src/base/errors.ts'
import type { Completion, Directory, Done, LogFile, PageFile } from '../../../../src/platform.ts'
import { waitingFor } from '../progress.ts'
import { connecting } from './indexeddb/connecting.ts'
import { openDirectory } from './indexeddb/directory.ts'
import { type FoundDirectory, opfsDirectory } from './opfs/directory.ts'
import {
  directoryAt,
  hasSyncAccess,
  namesIn,
  openHandle,
  opfsError,
  opfsWorks,
  whenFree,
  writeFully,
} from './opfs/handles.ts'

export type PlaceKind = 'opfs' | 'indexeddb'

/** Maps a file's name to its kind; undefined if the store does not need it. */
export type FileKinds = (name: string) => 'pages' | 'log' | undefined

export interface StorePlace {
  readonly kind: PlaceKind
  readonly directory: Directory
  /** The previous place, if the store was moved. */
  readonly movedFrom: PlaceKind | undefined
  /** Why the store could not be moved to the preferred place. */
  readonly notMoved: HarmonyError | undefined
}

const completeName = 'complete'
const copyBytes = 256 * 1024
const syncEveryBytes = 8 * 1024 * 1024

/** The directory of a database's slots; each slot appends its number. */
export const opfsPathOf = (name: string): readonly string[] => ['harmonydb', encodeURIComponent(name)]

/**
 * @param storeName Name of the IndexedDB database.
 * @param path Path of the OPFS directory.
 * @param given The place that is wished for. `unmoved`: a store stays where it is.
 * @throws HarmonyError VALIDATION if this realm cannot use the requested place, or the one that has
 *   the data; CORRUPT, QUOTA, STORAGE_LOST…
 */
export async function openPlace(
  storeName: string,
  path: readonly string[],
  given: 'auto' | 'unmoved' | PlaceKind,
  kindOf: FileKinds,
): Promise<StorePlace> {
  const [found, databases] = await Promise.all([findDirectory(path), databaseNames()])
  const inIndexedDb = databases.includes(storeName)
  const owner = ownerOf(found?.names ?? [], inIndexedDb)
  const wish = given === 'unmoved' ? (owner ?? 'auto') : given
  // A store that is there has passed the test with a real file.
  const works = owner === 'opfs' ? hasSyncAccess() : wish !== 'indexeddb' && (await waitingFor('opfs', opfsWorks()))
  if (wish === 'opfs' && !works) throw unusable('storage: "opfs" is not available here')
  if (owner === 'opfs' && !works) throw unusable('this database is stored in the origin private file system')
  const target: PlaceKind = wish === 'auto' ? (works ? 'opfs' : 'indexeddb') : wish
  if (owner === undefined || owner === target) {
    if (target === 'indexeddb') return fresh(await openInIndexedDb(storeName, path), target)
    const directory = owner === undefined ? await completeDirectory(path) : found!
    // An old copy, from before a move.
    if (inIndexedDb) await deleteDatabase(storeName)
    return fresh(opfsDirectory(directory, path), target)
  }
  try {
    await move(storeName, path, target, kindOf)
  } catch (error) {
    // The copy takes the space that the database needs. If it is marked as complete already, it
    // would also pass for the store at the next opening.
    if (target === 'opfs')
      await removeDirectory(path).catch(async cause => {
        if ((await namesAt(path)).includes(completeName)) throw cause
      })
    if (wish !== 'auto') throw error
    return { ...fresh(await open(storeName, path, owner), owner), notMoved: opfsError(error, 'moving the database') }
  }
  return { ...fresh(await open(storeName, path, target), target), movedFrom: owner }
}

/** Deletes a closed store. IndexedDB comes first: an old copy there would become the store. */
export async function removePlace(storeName: string, path: readonly string[]): Promise<void> {
  await deleteDatabase(storeName)
  await removeDirectory(path)
}

const fresh = (directory: Directory, kind: PlaceKind): StorePlace => ({
  kind,
  directory,
  movedFrom: undefined,
  notMoved: undefined,
})

function unusable(what: string): HarmonyError {
  const remedy =
    'the origin private file system needs a dedicated worker, a secure context and a browser with synchronous file access; leave `worker` at "auto"'
  return new HarmonyError('VALIDATION', `${what}; ${remedy}`)
}

/** @param names Those in the store's OPFS directory. */
function ownerOf(names: readonly string[], inIndexedDb: boolean): PlaceKind | undefined {
  if (names.includes(completeName) && (names.length > 1 || !inIndexedDb)) return 'opfs'
  return inIndexedDb ? 'indexeddb' : undefined
}

export async function databaseNames(): Promise<string[]> {
  const databases = await waitingFor('indexeddb', indexedDB.databases?.() ?? Promise.resolve([]))
  return databases.map(({ name = '' }) => name)
}

/** Names in a directory; empty if it does not exist or the browser has no OPFS. */
export const namesAt = async (path: readonly string[]): Promise<readonly string[]> =>
  (await findDirectory(path))?.names ?? []

async function findDirectory(path: readonly string[]): Promise<FoundDirectory | undefined> {
  let root: FileSystemDirectoryHandle
  try {
    root = await waitingFor('opfs', navigator.storage.getDirectory())
  } catch {
    return undefined // This realm has no OPFS.
  }
  try {
    const handle = await directoryAt(path, false, root)
    return handle && { handle, names: await namesIn(handle) }
  } catch (cause) {
    // No answer would mean that there is no store, and a new one would replace it.
    throw opfsError(cause, 'looking for the stored database')
  }
}

export async function createdDirectory(path: readonly string[]): Promise<FoundDirectory> {
  try {
    const handle = await directoryAt(path, true)
    assert(handle !== undefined, 'the directory was created')
    return { handle, names: await namesIn(handle) }
  } catch (cause) {
    throw opfsError(cause, `opening the directory ${path.join('/')}`)
  }
}

/** The directory of a new store. One that the first look has missed is kept. */
async function completeDirectory(path: readonly string[]): Promise<FoundDirectory> {
  let directory = await createdDirectory(path)
  if (directory.names.includes(completeName)) return directory
  if (directory.names.length > 0) {
    await removeDirectory(path)
    directory = await createdDirectory(path)
  }
  await markComplete(directory.handle)
  return directory
}

async function openInIndexedDb(storeName: string, path: readonly string[]): Promise<Directory> {
  await removeUnfinished(path)
  return open(storeName, path, 'indexeddb')
}

async function move(storeName: string, path: readonly string[], to: PlaceKind, kindOf: FileKinds): Promise<void> {
  const from: PlaceKind = to === 'opfs' ? 'indexeddb' : 'opfs'
  if (to === 'opfs') await removeDirectory(path)
  else await deleteDatabase(storeName)
  const source = await open(storeName, path, from)
  try {
    const target = await open(storeName, path, to)
    try {
      await copyStore(source, target, kindOf)
    } finally {
      await settled(done => target.close(done))
    }
  } finally {
    await settled(done => source.close(done))
  }
  if (to === 'opfs') await markComplete((await createdDirectory(path)).handle)
  else await (await directoryAt(path, false))?.removeEntry(completeName)
}

/** A directory whose new logs can start at any offset, because a copied log keeps its offsets. */
interface Home extends Directory {
  openLog(name: string, done: Completion<LogFile>, beginAt?: number): void
}

async function copyStore(from: Home, to: Home, kindOf: FileKinds): Promise<void> {
  const names = await asked<readonly string[]>(done => from.list(done))
  for (const name of names) {
    const kind = kindOf(name)
    if (kind === 'pages') await copyPages(name, from, to)
    // A partly received snapshot is useless after reopening.
    if (kind === 'log') await copyLog(name, from, to)
  }
}

async function finish(source: LogFile | PageFile, target: LogFile | PageFile): Promise<void> {
  await settled(done => target.sync(done))
  await settled(done => target.close(done))
  await settled(done => source.close(done))
}

async function copyPages(name: string, from: Home, to: Home): Promise<void> {
  const source = await asked<PageFile>(done => from.openPages(name, done))
  const target = await asked<PageFile>(done => to.openPages(name, done))
  assert(source.sectorBytes === target.sectorBytes, 'both places have the same sector size')
  for (let at = 0; at < source.bytes; at += copyBytes) {
    const length = Math.min(copyBytes, source.bytes - at)
    target.write(at, await asked<Uint8Array>(done => source.read(at, length, done)))
    if ((at + length) % syncEveryBytes === 0) await settled(done => target.sync(done))
  }
  await finish(source, target)
}

async function copyLog(name: string, from: Home, to: Home): Promise<void> {
  const source = await asked<LogFile>(done => from.openLog(name, done))
  const target = await asked<LogFile>(done => to.openLog(name, done, source.start))
  assert(target.start === source.start && target.end === source.start, 'a log is copied into an empty one')
  for (let at = source.start, unsynced = 0; at < source.end; at += copyBytes) {
    const length = Math.min(copyBytes, source.end - at)
    target.append(await asked<Uint8Array>(done => source.read(at, length, done)))
    unsynced += length
    if (unsynced < syncEveryBytes) continue
    await settled(done => target.sync(done))
    unsynced = 0
  }
  await finish(source, target)
}

async function open(storeName: string, path: readonly string[], kind: PlaceKind): Promise<Home> {
  if (kind === 'opfs') return opfsDirectory(await createdDirectory(path), path)
  return asked(done => openDirectory(storeName, done))
}

async function markComplete(directory: FileSystemDirectoryHandle): Promise<void> {
  try {
    const handle = await openHandle(directory, completeName)
    try {
      writeFully(handle, new TextEncoder().encode('HarmonyDB storage 1\n'), 0)
      handle.flush()
    } finally {
      handle.close()
    }
  } catch (cause) {
    throw opfsError(cause, 'marking the storage as complete')
  }
}

/** @throws HarmonyError STORAGE_LOST for a complete store, which an earlier look did not find. */
async function removeUnfinished(path: readonly string[]): Promise<void> {
  const names = await namesAt(path)
  if (names.includes(completeName) && names.length > 1) {
    throw new HarmonyError('STORAGE_LOST', 'the browser failed to find the stored database; open it again')
  }
  await removeDirectory(path)
}

export async function removeDirectory(path: readonly string[]): Promise<void> {
  const name = path.at(-1)
  if (name === undefined || (await namesAt(path.slice(0, -1))).includes(name) === false) return
  try {
    const [parent, directory] = [await directoryAt(path.slice(0, -1), false), await directoryAt(path, false)]
    // The mark first, because the removal may be interrupted.
    if ((await namesAt(path)).includes(completeName)) await whenFree(() => directory!.removeEntry(completeName))
    if (parent !== undefined) await whenFree(() => parent.removeEntry(name, { recursive: true }))
  } catch (cause) {
    throw opfsError(cause, `removing the directory ${path.join('/')}`)
  }
}

function deleteDatabase(storeName: string): Promise<void> {
  const remove = () =>
    new Promise<void>((resolve, reject) => {
      const request = indexedDB.deleteDatabase(storeName)
      request.onsuccess = () => resolve()
      request.onerror = () => reject(opfsError(request.error, 'deleting the previous copy'))
    })
  return waitingFor('indexeddb', connecting(remove))
}

function asked<T>(ask: (done: Completion<T>) => void): Promise<T> {
  return new Promise((resolve, reject) => {
    ask(result => (result.ok ? resolve(result.value) : reject(result.error)))
  })
}

function settled(ask: (done: Done) => void): Promise<void> {
  return new Promise((resolve, reject) => {
    ask(error => (error === undefined ? resolve() : reject(error)))
  })
}
