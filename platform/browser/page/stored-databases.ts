/**
 * `deleteDatabase` and `listDatabases` in a browser. All that a database stores has a name that
 * begins with `harmonydb/<name>/`: in IndexedDB, in local and session storage, and as a path in the
 * origin private file system. `deletion.ts` has the rules of deleting.
 */

import type { DatabaseInfo, DeleteOptions, ListOptions } from '../../../src/api/types.ts'
import { folderOf } from '../../../src/base/database-folder.ts'
import { HarmonyError, isHarmonyError } from '../../../src/base/errors.ts'
import { deleteOptions, listOptions } from '../../../src/kv/database/options/open-options.ts'
import { readMain } from '../tabs/list.ts'
import { deletionNames, draftsLockName, holderLockName, nameIn, prefixOf } from '../tabs/names.ts'
import { browserListing } from '../worker/storage/browser-listing.ts'
import type { FileRecord } from '../worker/storage/indexeddb/connection.ts'
import { databaseNames } from '../worker/storage/indexeddb/database-names.ts'
import {
  eraseDatabase,
  expectedInOpfs,
  reachableInventory,
  storeNameOf,
  unreachable,
} from '../worker/storage/inventory.ts'
import { directoryAt } from '../worker/storage/opfs/handles.ts'
import type { OpfsListing } from '../worker/storage/site.ts'
import { assertNoServer, assertStorage } from './host-checks.ts'
import { pageLocks } from './page-locks.ts'
import { removeNotes } from './web-storage.ts'

/** Time for the tabs to leave their room and to close. */
const closeMsMax = 8000
/** For one request to IndexedDB, as in `waits.ts`. */
const blockedMsMax = 20_000
/** A part that a frozen tab blocks for this long is listed without its size. */
const sizeMsMax = 5000

/** @throws HarmonyError VALIDATION, LOCKED, STORAGE_LOST. */
export async function deleteStored(nameOrOptions: string | DeleteOptions, ...rest: unknown[]): Promise<void> {
  assertNoServer()
  const { name, storage } = deleteOptions(nameOrOptions, ...rest)
  if (assertStorage(storage) === 'memory' || !canStore()) return
  await asDeleter(name, () => erase(name))
}

/** Waits for a deletion that is under way, and finishes one that was interrupted. */
export const finishDeletion = (name: string): Promise<void> =>
  asDeleter(name, async () => {
    if ((await databaseNames()).includes(deletionNames(name).mark)) await erase(name)
  })

/** A page without Web Locks has never stored a database. */
const canStore = (): boolean => navigator.locks !== undefined

async function asDeleter(name: string, work: () => Promise<void>): Promise<void> {
  const signal = AbortSignal.timeout(4 * closeMsMax)
  try {
    await pageLocks().request(deletionNames(name).lock, { signal }, work)
  } catch (cause) {
    if (cause === signal.reason) throw kept(name, 'a frozen tab is opening or deleting it')
    throw storageError(cause, `deleting "${name}"`)
  }
}

async function erase(name: string): Promise<void> {
  // No tab leaves its room for a deletion that cannot begin.
  await reachableInventory(browserListing, name)
  broadcast(name, 'deleting')
  const site = { ...browserListing, deleteDatabase: (database: string) => removeIndexedDb(name, database) }
  const removeAllNotes = (): void => {
    for (const storage of ['localStorage', 'sessionStorage'] as const) removeNotes(name, storage)
  }
  await withLocks(name, [holderLockName(name), draftsLockName(name)], async () =>
    withLocks(name, await slotLocksOf(name), () => eraseDatabase(site, name, removeAllNotes)),
  )
  broadcast(name, 'erased')
}

function broadcast(name: string, step: 'deleting' | 'erased'): void {
  const channel = new BroadcastChannel(deletionNames(name).channel)
  channel.postMessage(step)
  channel.close()
}

/** Of slots that have a store, and of those that a tab has taken and is creating. */
async function slotLocksOf(name: string): Promise<string[]> {
  const prefix = prefixOf(name)
  const { held = [] } = await pageLocks().query()
  const stores = (await reachableInventory(browserListing, name)).slots.map(slot => storeNameOf(name, slot))
  const names = new Set([...held.map(lock => lock.name ?? ''), ...stores])
  return [...names].filter(one => one.startsWith(prefix) && /^\d+$/.test(one.slice(prefix.length)))
}

/** Never steals a lock: its holder would go on writing. */
async function withLocks(
  name: string,
  [first, ...rest]: readonly string[],
  work: () => Promise<void>,
  signal = AbortSignal.timeout(closeMsMax),
): Promise<void> {
  if (first === undefined) return work()
  await pageLocks()
    .request(first, { signal }, () => withLocks(name, rest, work, signal))
    .catch(cause => {
      if (cause !== signal.reason) throw cause
      throw kept(name, 'a tab that is frozen, or runs an older version of HarmonyDB, has it open; nothing was deleted')
    })
}

function removeIndexedDb(name: string, database: string): Promise<void> {
  return new Promise((resolve, reject) => {
    // `blocked` is not reported to a request that waits behind an earlier one.
    const message = `the database "${name}" is deleted, but a frozen tab keeps its part ${database}; close that tab to use the name again`
    const timer = setTimeout(() => reject(new HarmonyError('LOCKED', message)), blockedMsMax)
    const request = indexedDB.deleteDatabase(database)
    request.onsuccess = request.onerror = () => {
      clearTimeout(timer)
      if (request.error) reject(request.error)
      else resolve()
    }
  })
}

const kept = (name: string, why: string): HarmonyError =>
  new HarmonyError('LOCKED', `the database "${name}" cannot be deleted: ${why}; close that tab, and try again`)

function storageError(cause: unknown, doing: string): HarmonyError {
  if (isHarmonyError(cause)) return cause
  return new HarmonyError('STORAGE_LOST', `${doing} failed (${cause}); try again`, { cause })
}

/** A store or an outbox. */
interface Part {
  readonly name: string
  /** Undefined: drafts for a room, which belong to no slot. */
  readonly slot: number | undefined
  readonly bytes: number
}

/** @throws HarmonyError VALIDATION, STORAGE_LOST. */
export async function listStored(options?: ListOptions): Promise<DatabaseInfo[]> {
  assertNoServer()
  if (assertStorage(listOptions(options).storage) === 'memory' || !canStore()) return []
  try {
    const stored = await databaseNames()
    const isKept = (name: string | undefined): boolean =>
      name !== undefined && !stored.includes(deletionNames(name).mark)
    const live = stored.filter(database => isKept(nameIn(database)))
    const opfs = await browserListing.opfs()
    if (opfs === undefined) {
      for (const name of namesIn(live))
        if ((await expectedInOpfs(browserListing, name, live)).length > 0) throw unreachable(name)
    }
    const parts = (
      await Promise.all([opfs ? partsInOpfs(opfs, namesIn(stored)) : [], ...live.map(partInIndexedDb)])
    ).flat()
    const names = new Set(parts.map(({ name }) => name).filter(isKept))
    const described = [...names].sort().map(name => describe(name, parts))
    return (await Promise.all(described)).flat()
  } catch (cause) {
    throw storageError(cause, 'listing the databases')
  }
}

/** Once tabs share a main slot, each other slot has an entry of its own. */
async function describe(name: string, all: readonly Part[]): Promise<DatabaseInfo[]> {
  const main = (await readMain(name))?.slot
  const sizes = new Map<number | undefined, number>([[undefined, 0]])
  for (const { slot, bytes } of all.filter(part => part.name === name)) {
    const other = main === undefined || slot === main ? undefined : slot
    sizes.set(other, (sizes.get(other) ?? 0) + bytes)
  }
  return [...sizes]
    .sort(([a = -1], [b = -1]) => a - b)
    .map(([slot, bytes]) => (slot === undefined ? { name, bytes } : { name, bytes, slot }))
}

const namesIn = (databases: readonly string[]): string[] => [...new Set(databases.flatMap(one => nameIn(one) ?? []))]

/** @param known Has the name of each folder with a digest, because that has a pointer (PLACE1). */
async function partsInOpfs(opfs: OpfsListing, known: readonly string[]): Promise<Part[]> {
  const byFolder = new Map(known.map(name => [folderOf(name), name]))
  const namesAt = async (path: readonly string[]) => (await opfs.find(path))?.names ?? []
  const parts: Part[] = []
  for (const folder of await namesAt(['harmonydb'])) {
    for (const slot of await namesAt(['harmonydb', folder])) {
      const path = ['harmonydb', folder, slot]
      const directory = await directoryAt(path, false)
      // An open store removes parts of its log at any time.
      const sizeOf = async (file: string) => (await (await directory!.getFileHandle(file)).getFile()).size
      const sizes = await Promise.all((await namesAt(path)).map(file => sizeOf(file).catch(() => 0)))
      parts.push({ name: byFolder.get(folder) ?? decodeURIComponent(folder), slot: Number(slot), bytes: sum(sizes) })
    }
  }
  return parts
}

async function partInIndexedDb(database: string): Promise<Part[]> {
  const name = nameIn(database)
  const [, slot, isOutbox] = /^harmonydb\/[^/]+\/(?:(\d+)(?:\/|$))?(outbox|guest)?/.exec(database) ?? []
  if (name === undefined || (slot === undefined && isOutbox === undefined)) return []
  const bytes = isOutbox
    ? sum((await recordsOf<{ args: Uint8Array }>(database, 'drafts')).map(({ args }) => args.length))
    : sum(
        (await recordsOf<FileRecord>(database, 'files')).map(one =>
          one.kind === 'log' ? one.end - one.start : one.bytes,
        ),
      )
  return [{ name, slot: slot === undefined ? undefined : Number(slot), bytes }]
}

/** Creates nothing, if the database was deleted meanwhile. */
function recordsOf<T>(database: string, store: string): Promise<T[]> {
  return new Promise((resolve, reject) => {
    const timer = setTimeout(resolve, sizeMsMax, [])
    const answer = (records: T[]): void => {
      clearTimeout(timer)
      resolve(records)
    }
    const opening = indexedDB.open(database)
    opening.onupgradeneeded = () => opening.transaction?.abort()
    opening.onerror = () => answer([])
    opening.onsuccess = () => {
      const db = opening.result
      const reading = db.objectStoreNames.contains(store)
        ? db.transaction(store).objectStore(store).getAll()
        : undefined
      db.close()
      if (reading === undefined) return answer([])
      reading.onsuccess = () => answer(reading.result)
      reading.onerror = () => reject(reading.error)
    }
  })
}

const sum = (numbers: readonly number[]): number => numbers.reduce((total, one) => total + one, 0)
