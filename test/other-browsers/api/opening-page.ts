/** Runs in the page: opens databases while the browser fails, stalls or leaves the page. */
import { isHarmonyError, openDatabase } from '../../../platform/browser/page/entry.ts'
import type { Mutator, OpenOptions } from '../../../src/api/types.ts'
import { patchedWorker } from '../../browser/patched-worker.ts'

export interface Setup extends Pick<OpenOptions, 'storage' | 'cluster'> {
  readonly name: string
  /** Source that runs in a worker of the application before HarmonyDB. */
  readonly patch?: string
  readonly onPage?: boolean
  readonly isEncrypted?: boolean
}

const count: Mutator<undefined> = async tx => tx.put('drafts', ((await tx.get<number>('drafts')) ?? 0) + 1)

const makeKey = () => crypto.subtle.importKey('raw', new Uint8Array(32).fill(7), 'HKDF', false, ['deriveBits'])

const openWith = async ({ patch, onPage, isEncrypted, ...options }: Setup) =>
  openDatabase({
    tabs: 'separate',
    ...options,
    // With them, `openDatabase` would not wait for a room.
    ...(options.cluster === undefined && { mutators: { count } }),
    worker: patch === undefined ? !onPage && 'auto' : () => patchedWorker(patch),
    ...(isEncrypted && { encryptionKey: await makeKey() }),
  })

/** Returns the id of the peer once it has written and closed, or the error's code and message. */
export async function outcomeOf(setup: Setup): Promise<string> {
  try {
    const db = await openWith(setup)
    const { self } = db.cluster.status()
    await db.put('lamp', 1)
    await db.close()
    return `opened ${self}`
  } catch (error) {
    return isHarmonyError(error) ? `${error.code}: ${error.message}` : `? ${error}`
  }
}

/**
 * Opens a database, and makes drafts until the page is left, and one more then. Returns once a
 * draft is committed, with the number of those that were lost although they had been kept.
 */
export async function keepDrafting(setup: Setup): Promise<{ self: string; lost: number }> {
  let db: Awaited<ReturnType<typeof openWith>> | undefined
  // Before HarmonyDB's listener, which closes the database.
  addEventListener('pagehide', () => void db?.mutate.count(undefined).kept.catch(() => {}), { once: true })
  const key = `kept by ${setup.name}`
  const kept = Number(sessionStorage.getItem(key))
  db = await openWith(setup)
  await db.mutate.count(undefined).committed
  const found = (await db.get<number>('drafts')) ?? 0
  const goOn = async (): Promise<void> => {
    for (let made = found + 1; ; made++) {
      const draft = db.mutate.count(undefined)
      await draft.kept
      sessionStorage.setItem(key, String(made))
      await draft.committed
    }
  }
  goOn().catch(() => {})
  return { self: db.cluster.status().self, lost: Math.max(0, kept + 1 - found) }
}

/** Stops for good in a transaction of the database with the name in its message. */
const freezing = `onmessage = ({ data }) => {
  indexedDB.open(data).onsuccess = ({ target: { result: db } }) => {
    const stores = [...db.objectStoreNames]
    db.transaction(stores, 'readwrite').objectStore(stores[0]).count().onsuccess = () => {
      postMessage('frozen')
      Atomics.wait(new Int32Array(new WebAssembly.Memory({ initial: 1, maximum: 1, shared: true }).buffer), 0, 0)
    }
  }
}`
const frozen: Worker[] = []

/** Keeps a transaction open on this database of IndexedDB, as a frozen page does. */
export async function block(name: string): Promise<void> {
  const worker = new Worker(URL.createObjectURL(new Blob([freezing], { type: 'text/javascript' })))
  frozen.push(worker)
  worker.postMessage(name)
  await new Promise(resolve => worker.addEventListener('message', resolve))
}

export function unblock(): void {
  for (const worker of frozen.splice(0)) worker.terminate()
}

/** Acts as a frozen tab that has this room's data. A join waits for that tab. */
export async function holdRoom(room: string, names: readonly string[]): Promise<void> {
  const hold = (lock: string) =>
    new Promise<void>(held => void navigator.locks.request(lock, { mode: 'shared' }, () => new Promise(() => held())))
  await hold(`harmonydb:has:${room}`)
  for (const slot of names.map(name => `harmonydb/${name}/7`)) {
    await hold(slot)
    await new Promise(opened => indexedDB.open(slot).addEventListener('success', opened))
  }
}

/** Terminates a worker `afterMs` after its first write to the list of slots. */
export async function interruptListWriter(afterMs: number): Promise<string> {
  const worker = new Worker(new URL('./list-worker.ts', import.meta.url), { type: 'module' })
  const outcome = await new Promise<string>(resolve => {
    worker.onmessage = ({ data }) => setTimeout(resolve, afterMs, data)
    setTimeout(resolve, 20_000, 'blocked')
  })
  worker.terminate()
  return outcome
}
