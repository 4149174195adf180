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

const reads = [
  ...(['get', 'getEntry', 'getMany', 'snapshot', 'at', 'spaces', 'find', 'page', 'explain', 'count'] as const),
  ...(['total', 'diagnose', 'guestLinks', 'list', 'isPaused'] as const),
]
const calls = complete([
  ...reads,
  ...(['put', 'delete', 'add', 'batch', 'transaction', 'begin', 'import', 'drop', 'compact'] as const),
  ...(['insert', 'insertMany', 'putMany', 'update', 'upsert', 'updateMany', 'deleteMany'] as const),
  ...(['share', 'move', 'join', 'leave', 'adopt', 'promote', 'remove', 'recover'] as const),
  ...(['setVoters', 'setWitness', 'transferLeadership', 'invite', 'guestLink', 'revoke'] as const),
  ...(['retry', 'pause', 'resume', 'commit', 'rollback'] as const),
])

/** Through these go the pages of scans, the reads of a snapshot's collections, and `history`. */
const steps = ['pageOf', 'entriesOf', 'next']
const readNames = new Set<string>([...reads, ...steps])
/** The results of these have calls of their own. */
const givers = ['space', 'spaces', 'snapshot', 'at', 'history']

const isDatabase = (value: unknown): value is OpenDatabase => insideKey in Object(value)

/** @param opened A database, or an app's object that has databases as properties. */
export const databasesIn = (opened: object): OpenDatabase[] =>
  isDatabase(opened) ? [opened] : Object.values(Object(opened)).filter(isDatabase)

const counters = new WeakMap<OpenDatabase, Counter>()

/**
 * Begins to count, and returns a function that says whether calls are running, or have run since it
 * was last asked. With `isLate`, it leaves out the reads that wait for a connection.
 */
export function followCalls(opened: object): (isLate?: boolean) => boolean {
  const databases = databasesIn(opened)
  for (const db of databases) if (!counters.has(db)) counters.set(db, new Counter(db))
  return (isLate = false) => databases.filter(db => counters.get(db)!.wasBusy(isLate)).length > 0
}

class Counter {
  private readonly db: OpenDatabase
  private readonly followed = new WeakSet<object>()
  private readonly running = { read: 0, other: 0 }
  private ended = 0
  private endedAtLastLook = 0

  constructor(db: OpenDatabase) {
    this.db = db
    for (const handle of [db, db.cluster, db.timers] as object[]) this.follow(handle)
    this.followHostCalls()
  }

  wasBusy(isLate: boolean): boolean {
    const { db, running, ended, endedAtLastLook } = this
    this.endedAtLastLook = ended
    const { isClosed, hasDrafts } = db[insideKey]()
    if (isClosed) return false
    if (ended > endedAtLastLook || running.other > 0) return true
    if (running.read > 0 && (!isLate || isConnected(db))) return true
    // A transaction from `begin` is open between its calls, too.
    return db.status().transactions.active > 0 || (hasDrafts && isSending(db))
  }

  private follow(handle: object & Partial<Pick<Database, 'prepared' | 'collections'>>): void {
    if (this.followed.has(handle)) return
    this.followed.add(handle)
    for (const name of [...calls, ...steps])
      around(handle, name, result => this.counted(readNames.has(name) ? 'read' : 'other', result))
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
  private counted<T>(kind: 'read' | 'other', result: T): T {
    const end = (): void => {
      this.running[kind]--
      this.ended++
    }
    this.running[kind]++
    if (result instanceof Promise) return result.finally(end) as T
    // A page of a scan may be in memory.
    end()
    return result
  }

  private countedStream(stream: ReadableStream): ReadableStream {
    const reader = stream.getReader()
    const pull = async (controller: ReadableStreamDefaultController): Promise<void> => {
      const { done, value } = await this.counted('read', reader.read())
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
          this.counted('other', functions()[name]!(...args)),
    )
    Object.defineProperty(db, 'call', { configurable: true, get: () => functions() && call })
  }
}

const isConnected = (db: Database): boolean => ['ok', 'solo'].includes(db.cluster.status().health)

/** An app may await a draft's commit. Offline, that is far off, and the draft outlasts `close`. */
function isSending(db: Database): boolean {
  const isPending = db.drafts.current?.some(({ state }) => state === 'kept' || state === 'sending')
  return isConnected(db) && isPending === true
}

/** Passes each result of the handle's method through `after`, if it has that method. */
function around(handle: object, name: string, after: (result: unknown) => unknown): void {
  const method = (handle as Record<string, Method | undefined>)[name]
  if (typeof method !== 'function') return
  const value: Method = (...args) => after(method.apply(handle, args))
  Object.defineProperty(handle, name, { configurable: true, writable: true, value })
}
