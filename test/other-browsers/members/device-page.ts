/** Runs in a page, or in its worker: a member of `released/board.ts`. */

import { board } from '../../released/board.ts'
import { openBoard, run } from '../../released/board-tab.ts'
import { putBackDatabases } from '../../released/browser-stores.ts'

export { run }

type Package = Parameters<typeof openBoard>[0] & {
  deleteDatabase(name: string): Promise<void>
  listDatabases(): Promise<{ readonly name: string }[]>
}

const load = (): Promise<Package> => import(`${location.origin}/current/index.js`)

/** Under WebDriver, Firefox may never return from `new Worker` in a worker. */
const worker = 'document' in globalThis || !navigator.userAgent.includes('Firefox') ? 'auto' : false

/** Arguments reach the page as JSON, so `databases` has `{ $bytes }` for each array of bytes. */
export async function putBack(databases: string, local: Readonly<Record<string, string>>): Promise<void> {
  await putBackDatabases(JSON.parse(databases, (_, value) => (value?.$bytes ? Uint8Array.from(value.$bytes) : value)))
  Object.assign(localStorage, local)
}

export async function enter(host: string): Promise<void> {
  await openBoard(await load(), { name: 'ada', storage: 'indexeddb', host, worker })
}

/** Opens the database in a worker of the app, and runs one step there. */
export function inWorker(host: string, ...step: Parameters<typeof run>): Promise<unknown> {
  const script = `import(${JSON.stringify(import.meta.url)})
    .then(page => page.enter(${JSON.stringify(host)}).then(() => page.run(...${JSON.stringify(step)})))
    .catch(String).then(result => postMessage(result ?? null))`
  const own = new Worker(URL.createObjectURL(new Blob([script], { type: 'text/javascript' })), { type: 'module' })
  return new Promise(resolve => own.addEventListener('message', ({ data }) => resolve(data)))
}

export function breakLocalStorage(how: 'cleared' | 'blocked' | 'full'): void {
  const refuse = (name: string) => () => {
    throw new DOMException(how, name)
  }
  localStorage.clear()
  if (how === 'full') Storage.prototype.setItem = refuse('QuotaExceededError')
  if (how === 'blocked') Object.defineProperty(window, 'localStorage', { get: refuse('SecurityError') })
}

export function breakNotes(): void {
  const { get } = IDBObjectStore.prototype
  IDBObjectStore.prototype.get = function (key) {
    if (this.name === 'notes') throw new DOMException('broken', 'UnknownError')
    return get.call(this, key)
  }
}

export async function enterAs(name: string, host: string): Promise<void> {
  await (await load()).openDatabase({ name, ...board, cluster: { host, room: 'home', token: 'ada' } })
}

/** @returns The name of the database that has written into this store before. */
export async function sign(name: string): Promise<unknown> {
  const db = await (await load()).openDatabase({ name, offline: true })
  const before = await db.get('name')
  await db.put('name', name)
  return before
}

export const remove = async (name: string) => (await load()).deleteDatabase(name)
export const listed = async () => (await (await load()).listDatabases()).map(({ name }) => name)
