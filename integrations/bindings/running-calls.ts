/**
 * Tells `useDatabase` whether a database is still in use. `close` makes running calls fail, and an
 * app cannot await its calls first if the hook does the closing.
 *
 * The database keeps no count of its calls, because every program would pay for that. So this file
 * gives one handle counting methods of its own. A proxy would not do: it is another object, and the
 * app may use the handle that its `open` has kept.
 *
 * Watches and live results never end, so they do not count.
 */
import type { Cluster, Collection, Database, PreparedTransactions, Space, Timers } from '../../src/api/types.ts'
import { byName } from '../../src/app/drafts/format/by-name.ts'
import { type Inside, insideKey } from '../../src/kv/database/inside.ts'

type OpenDatabase = Database & { [insideKey](): Inside }
type Method = (this: unknown, ...args: unknown[]) => unknown

type AsyncNames<T> = T extends unknown
  ? { [Name in keyof T]-?: T[Name] extends (...args: never) => Promise<unknown> ? Name : never }[keyof T]
  : never
type Callable = Database | Space | Collection<object, object, unknown, object> | Cluster | Timers | PreparedTransactions

/** The compiler accepts only a list that has each public method that returns a promise. */
const complete = <const Names extends readonly string[]>(
  names: Names & ([Exclude<AsyncNames<Callable>, Names[number] | 'close' | symbol>] extends [never] ? unknown : never),
): readonly string[] => names

const calls = complete([
  ...(['get', 'getEntry', 'getMany', 'put', 'delete', 'add', 'batch', 'transaction', 'begin'] as const),
  ...(['snapshot', 'at', 'import', 'spaces', 'drop', 'compact', 'find', 'page', 'explain', 'count'] as const),
  ...(['total', 'insert', 'insertMany', 'putMany', 'update', 'upsert', 'updateMany', 'deleteMany'] as const),
  ...(['share', 'move', 'join', 'leave', 'adopt', 'diagnose', 'promote', 'remove', 'recover'] as const),
  ...(['setVoters', 'setWitness', 'transferLeadership', 'invite', 'guestLink', 'guestLinks', 'revoke'] as const),
  ...(['list', 'retry', 'pause', 'resume', 'isPaused', 'commit', 'rollback'] as const),
])

/** Through these go the pages of scans, the reads of a snapshot's collections, and `history`. */
const steps = ['pageOf', 'entriesOf', 'next']
/** The results of these have calls of their own. */
const givers = ['space', 'spaces', 'snapshot', 'at', 'history']

const isDatabase = (value: unknown): value is OpenDatabase => insideKey in Object(value)

const counters = new WeakMap<OpenDatabase, Counter>()

/**
 * Begins to count, and returns a function that says whether calls are running, or have run since it
 * was last asked.
 * @param opened A database, or an app's object that has databases as properties.
 */
export function followCalls(opened: object): () => boolean {
  const databases = isDatabase(opened) ? [opened] : Object.values(Object(opened)).filter(isDatabase)
  for (const db of databases) if (!counters.has(db)) counters.set(db, new Counter(db))
  return () => databases.filter(db => counters.get(db)!.wasBusy()).length > 0
}

class Counter {
  private readonly db: OpenDatabase
  private readonly followed = new WeakSet<object>()
  private begun = 0
  private ended = 0
  private endedAtLastLook = 0

  constructor(db: OpenDatabase) {
    this.db = db
    for (const handle of [db, db.cluster, db.timers] as object[]) this.follow(handle)
    this.followHostCalls()
  }

  wasBusy(): boolean {
    const { db, begun, ended, endedAtLastLook } = this
    this.endedAtLastLook = ended
    const { isClosed, hasDrafts } = db[insideKey]()
    if (isClosed) return false
    // A transaction from `begin` is open between its calls, too.
    return begun > endedAtLastLook || db.status().transactions.active > 0 || (hasDrafts && isSending(db))
  }

  private follow(handle: object & Partial<Pick<Database, 'prepared' | 'collections'>>): void {
    if (this.followed.has(handle)) return
    this.followed.add(handle)
    for (const name of [...calls, ...steps]) around(handle, name, result => this.counted(result))
    for (const name of givers) around(handle, name, result => this.given(result))
    around(handle, 'export', stream => this.countedStream(stream as ReadableStream))
    for (const part of [handle.prepared, ...Object.values(handle.collections ?? {})]) if (part) this.follow(part)
  }

  private given(result: unknown): unknown {
    if (result instanceof Promise) return result.then(resolved => this.given(resolved))
    for (const handle of [result].flat()) this.follow(handle as object)
    return result
  }

  /** Returns another promise, so that a rejection that the app ignores is still reported. */
  private counted<T>(result: T): T {
    this.begun++
    if (result instanceof Promise) return result.finally(() => this.ended++) as T
    // A page of a scan may be in memory.
    this.ended++
    return result
  }

  private countedStream(stream: ReadableStream): ReadableStream {
    const reader = stream.getReader()
    const pull = async (controller: ReadableStreamDefaultController): Promise<void> => {
      const { done, value } = await this.counted(reader.read())
      if (done) controller.close()
      else controller.enqueue(value)
    }
    return new ReadableStream({ pull, cancel: reason => reader.cancel(reason) }, { highWaterMark: 0 })
  }

  /** `db.call` has a function for any name, and throws where no host answers. */
  private followHostCalls(): void {
    const { db } = this
    const functions = (): Record<string, Method> => Reflect.get(Object.getPrototypeOf(db), 'call', db)
    const call = byName<Method>(
      name =>
        (...args) =>
          this.counted(functions()[name]!(...args)),
    )
    Object.defineProperty(db, 'call', { configurable: true, get: () => functions() && call })
  }
}

/** An app may await a draft's commit. Offline, that is far off, and the draft outlasts `close`. */
function isSending(db: Database): boolean {
  const { health } = db.cluster.status()
  const isPending = db.drafts.current?.some(({ state }) => state === 'kept' || state === 'sending')
  return (health === 'ok' || health === 'solo') && isPending === true
}

/** Passes each result of the handle's method through `after`, if it has that method. */
function around(handle: object, name: string, after: (result: unknown) => unknown): void {
  const method = (handle as Record<string, Method | undefined>)[name]
  if (typeof method !== 'function') return
  const value: Method = (...args) => after(method.apply(handle, args))
  Object.defineProperty(handle, name, { configurable: true, writable: true, value })
}
