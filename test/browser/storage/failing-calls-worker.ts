/**
 * Fails the n-th call of OPFS, IndexedDB and Web Locks, for each n. The database runs in this
 * worker's own thread, so one counter sees all its calls, and no opening has to start a worker.
 */
import { deleteDatabase, listDatabases, openDatabase } from '../../../platform/browser/page/entry.ts'
import { isHarmonyError } from '../../../src/base/errors.ts'

type Place = 'opfs' | 'indexeddb'

export interface Sweep {
  readonly from: Place
  /** The storage to open with, or another call. */
  readonly action: Place | 'auto' | 'delete' | 'list' | 'finish a deletion'
  /** `onward`: all later calls of the same API fail, too. */
  readonly fails: 'once' | 'onward'
}

export interface Swept {
  readonly calls: number
  readonly violations: readonly string[]
}

let fault: { left: number; readonly fails: Sweep['fails']; api?: string; call?: string } | undefined

type Method = (...args: unknown[]) => unknown

function patch(api: string, type: string, names: string, fail: (real: () => unknown) => unknown): void {
  const { prototype } = Reflect.get(globalThis, type) as { prototype: Record<string, Method> }
  for (const name of names.split(' ')) {
    const real = prototype[name]!
    prototype[name] = function (...args) {
      const isFirst = fault !== undefined && fault.left-- === 0
      if (isFirst) Object.assign(fault!, { api, call: `${type}.${name}` })
      const fails = isFirst || (fault?.fails === 'onward' && fault.api === api)
      return fails ? fail(() => real.apply(this, args)) : real.apply(this, args)
    }
  }
}

function throwing(): never {
  throw new DOMException('the storage process is gone', 'UnknownError')
}
const rejecting = async () => throwing()

const openIndexedDb = indexedDB.open.bind(indexedDB)

function failingRequest(): IDBRequest {
  const request = openIndexedDb('never created')
  request.addEventListener('upgradeneeded', event => {
    event.stopImmediatePropagation()
    request.transaction?.abort()
  })
  return request
}

function aborting(real: () => unknown): IDBRequest {
  const request = real() as IDBRequest
  request.transaction?.abort()
  return request
}

patch('opfs', 'StorageManager', 'getDirectory', rejecting)
patch('opfs', 'FileSystemDirectoryHandle', 'getDirectoryHandle getFileHandle removeEntry', rejecting)
patch('opfs', 'FileSystemDirectoryHandle', 'keys', throwing)
patch('opfs', 'FileSystemFileHandle', 'createSyncAccessHandle getFile', rejecting)
patch('opfs', 'FileSystemSyncAccessHandle', 'read write flush truncate getSize', throwing)
patch('indexeddb', 'IDBFactory', 'databases', rejecting)
patch('indexeddb', 'IDBFactory', 'open deleteDatabase', failingRequest)
patch('indexeddb', 'IDBDatabase', 'transaction', throwing)
patch('indexeddb', 'IDBObjectStore', 'get getAll getAllKeys put delete openCursor', aborting)
patch('locks', 'LockManager', 'request query', rejecting)

const name = 'notes'

/** Reads the note, and replaces it if there is a `text`. */
async function visit(storage: Place | 'auto', text?: string, onRead = (_: unknown) => {}): Promise<unknown> {
  const db = await openDatabase({ name, storage, worker: false, cacheBytes: 1024 * 1024 })
  fault = undefined
  try {
    const found = await db.get('note')
    onRead(found)
    if (text !== undefined) await db.put('note', text)
    return found
  } finally {
    await db.close().catch(() => {})
  }
}

/** As a tab leaves it that is killed at the start of `deleteDatabase`. */
const markDeletion = (): Promise<void> =>
  new Promise(resolve => {
    const request = openIndexedDb(`harmonydb/${name}/deleted`)
    request.onsuccess = () => resolve(request.result.close())
  })

async function sweep({ from, action, fails }: Sweep): Promise<Swept> {
  const violations: string[] = []
  await visit(from, 'old')
  for (let n = 0; ; n++) {
    const armed: typeof fault = { left: n, fails }
    const report = (what: string) => void violations.push(`call ${n}, ${armed.call}: ${what}`)
    /** What the next opening may find. */
    let allowed: unknown[] = [action === 'finish a deletion' ? undefined : 'old']
    if (action === 'finish a deletion') await markDeletion()
    fault = armed
    try {
      if (action === 'list') {
        if ((await listDatabases()).length !== 1) report('the database is not listed')
      } else if (action === 'delete') {
        allowed.push(undefined)
        await deleteDatabase(name)
        allowed = [undefined]
      } else {
        await visit(action === 'finish a deletion' ? from : action, 'new', found => {
          if (!allowed.includes(found)) report(`it has opened with ${found}`)
          allowed.push('new')
        })
        allowed = ['new']
      }
    } catch (error) {
      const isFitting = isHarmonyError(error) && !['CORRUPT', 'TIMEOUT'].includes(error.code)
      if (!isFitting || armed.call === undefined) report(`${error}`)
    }
    fault = undefined
    const found = await visit(from, 'old').catch(error => error)
    if (!allowed.includes(found)) report(`the next opening has found ${found}`)
    if (armed.call !== undefined && violations.length < 3) continue
    if ((await listDatabases()).length !== 1) report('a copy is left')
    return { calls: n, violations }
  }
}

addEventListener('message', ({ data }) => {
  sweep(data).then(
    swept => postMessage(swept),
    error => postMessage({ calls: 0, violations: [`${error}`] }),
  )
})
