/**
 * The IndexedDB database of one peer. Format, version 1:
 *
 *   store   key                value
 *   files   name               FileRecord: kind, and where the content begins and ends
 *   log     [name, offset]     at most 60 KiB: the log's bytes from `offset` on, contiguous;
 *                              for a page file, the ballast of `space-trial.ts`
 *   pages   [name, slot]       Uint8Array of 16 KiB: the page file's bytes from slot * 16 KiB on;
 *                              a missing record means zeros
 *
 * All writes go through `write`: one transaction with strict durability, because the default may
 * lose the last seconds in a power failure. A failed commit shows only as `abort`, so nothing is
 * acknowledged before `complete`.
 *
 * The connection can end by itself: the user clears the site's data, another program deletes the
 * database, the browser's storage process dies, or its page enters the back/forward cache. Then
 * every call fails with STORAGE_LOST, and the owner has to reopen the database.
 *
 * In WebKit, a call of `commit()` can block a database for every later page, so the database's
 * worker makes none. An outbox in an app's own worker lacks that precaution.
 */

import { type DBSchema, type IDBPDatabase, type IDBPTransaction, openDB } from 'idb'
import { AssertionError } from '../../../../../src/base/assert.ts'
import { HarmonyError, isHarmonyError } from '../../../../../src/base/errors.ts'
import { abort, endingWithPage, onPageCached } from '../../../../network/page-cached.ts'
import { waitingFor } from '../../progress.ts'
import { quotaError } from '../quota-error.ts'
import { connecting } from './connecting.ts'

/** A get of 60 KiB takes 265 µs, one of 128 KiB 970 µs. */
export const valueBytesMax = 60 * 1024

export interface LogRecord {
  readonly kind: 'log'
  readonly start: number
  readonly end: number
}

export interface PagesRecord {
  readonly kind: 'pages'
  readonly bytes: number
}

export type FileRecord = LogRecord | PagesRecord

export interface Schema extends DBSchema {
  files: { key: string; value: FileRecord }
  log: { key: [string, number]; value: Uint8Array }
  pages: { key: [string, number]; value: Uint8Array }
}

type Store = 'files' | 'log' | 'pages'
export type WriteTransaction = IDBPTransaction<Schema, Store[], 'readwrite'>
export type Write = (run: (transaction: WriteTransaction) => Promise<void>) => Promise<HarmonyError | undefined>
export type ReadTransaction = IDBPTransaction<Schema, Store[], 'readonly'>

const version = 1

/** A worker has no `navigator.vendor`. Chromium names WebKit too, but Chrome on iOS is `CriOS`. */
const isWebKit = (): boolean => /AppleWebKit(?!.*Chrome\/)/.test(navigator.userAgent)

export class Connection {
  readonly name: string
  /** Set once the connection has been lost. */
  lost: HarmonyError | undefined
  private readonly db: IDBPDatabase<Schema>
  private readonly stopListening: () => void
  /**
   * In WebKit, each transaction waits for the one before it. If a worker ends with two under way,
   * as at a reload, one may block the database for every later page (WebKit bug 324094).
   * Elsewhere, they wait only behind `alone`.
   */
  private queue: Promise<unknown> | undefined = isWebKit() ? Promise.resolve() : undefined

  private constructor(name: string, db: IDBPDatabase<Schema>) {
    this.name = name
    this.db = db
    this.stopListening = onPageCached(() => this.lose('the page was left or frozen'), name)
  }

  /**
   * @throws HarmonyError CORRUPT (another application's database), VERSION_MISMATCH, QUOTA,
   *   STORAGE_LOST.
   */
  static async open(name: string): Promise<Connection> {
    let connection: Connection | undefined
    try {
      const opening = connecting(() =>
        openDB<Schema>(name, version, {
          upgrade(created) {
            created.createObjectStore('files')
            created.createObjectStore('log')
            created.createObjectStore('pages')
          },
          blocking: () => connection?.lose('it is being deleted'),
          terminated: () => connection?.lose('the browser closed its connection'),
        }),
      )
      const db = await waitingFor('indexeddb', opening)
      connection = new Connection(name, db)
      const stores: readonly string[] = [...db.objectStoreNames]
      if (['files', 'log', 'pages'].every(store => stores.includes(store))) return connection
      connection.close()
      throw new HarmonyError(
        'CORRUPT',
        `the IndexedDB database ${name} belongs to another application; choose another name`,
      )
    } catch (cause) {
      throw isHarmonyError(cause) ? cause : openError(cause, name)
    }
  }

  close(): void {
    this.stopListening()
    this.db.close()
  }

  private lose(how: string): void {
    const message = `the storage of ${this.name} was lost: ${how}; open the database again`
    this.lost ??= new HarmonyError('STORAGE_LOST', message)
    this.close()
  }

  /**
   * Writes all or nothing; durable when it resolves to undefined. `run` need not await its
   * requests.
   */
  write(stores: Store[], run: (transaction: WriteTransaction) => Promise<void>): Promise<HarmonyError | undefined> {
    return this.inTurn(() => this.writeNow(stores, run))
  }

  /** @throws HarmonyError */
  read<T>(stores: Store[], run: (transaction: ReadTransaction) => Promise<T>): Promise<T> {
    return this.inTurn(() => this.readNow(stores, run))
  }

  /** Runs the writes of `work` after all earlier transactions, and before all later ones. */
  alone<T>(work: (write: Write) => Promise<T>): Promise<T> {
    this.queue ??= Promise.resolve()
    const write: Write = run => this.writeNow(['files', 'log', 'pages'], run)
    // An empty transaction on all stores ends after those that began without the queue.
    return this.inTurn(() => write(async () => {}).then(() => work(write)))
  }

  private inTurn<T>(transact: () => Promise<T>): Promise<T> {
    if (this.queue === undefined) return transact()
    const result = this.queue.then(transact)
    const last: Promise<unknown> = Promise.allSettled([result]).then(() => {
      if (this.queue === last && !isWebKit()) this.queue = undefined
    })
    this.queue = last
    return result
  }

  private async writeNow(
    stores: Store[],
    run: (transaction: WriteTransaction) => Promise<void>,
  ): Promise<HarmonyError | undefined> {
    let transaction: WriteTransaction
    try {
      transaction = endingWithPage(this.db.transaction(stores, 'readwrite', { durability: 'strict' }))
    } catch (cause) {
      return this.failure(cause, 'writing')
    }
    // The transaction may abort while `run` still waits for a request.
    let aborted: unknown
    const done = waitingFor('indexeddb', transaction.done).catch(cause => {
      aborted = cause ?? new Error('the transaction was aborted')
    })
    try {
      await run(transaction)
    } catch (cause) {
      if (aborted === undefined) abort(transaction)
      await done
      // A failed request aborts the transaction. The error of that names the reason.
      return this.failure(transaction.error ?? cause, 'writing')
    }
    await done
    return aborted === undefined ? undefined : this.failure(aborted, 'writing')
  }

  private async readNow<T>(stores: Store[], run: (transaction: ReadTransaction) => Promise<T>): Promise<T> {
    try {
      const transaction = endingWithPage(this.db.transaction(stores, 'readonly'))
      const result = waitingFor('indexeddb', run(transaction))
      // The transaction is still under way after its last answer.
      if (this.queue !== undefined) await Promise.allSettled([result, transaction.done])
      return await result
    } catch (cause) {
      throw this.failure(cause, 'reading')
    }
  }

  private failure(cause: unknown, doing: string): HarmonyError {
    if (cause instanceof AssertionError) throw cause
    if (isHarmonyError(cause)) return cause
    return this.lost ?? storageError(cause, `${doing} the storage of ${this.name}`)
  }
}

/** The records of a file in `log` or `pages`, from this offset or slot on. */
export const rangeFrom = (name: string, at: number): IDBKeyRange =>
  IDBKeyRange.bound([name, at], [name, Number.MAX_VALUE])

/** For requests whose outcome the transaction reports. */
export function fireAndForget(request: Promise<unknown>): void {
  request.catch(() => {})
}

function nameOf(cause: unknown): unknown {
  return typeof cause === 'object' && cause !== null && 'name' in cause ? cause.name : undefined
}

function openError(cause: unknown, name: string): HarmonyError {
  if (nameOf(cause) === 'VersionError') {
    const message = `the storage of ${name} was written by a newer version of HarmonyDB; reload the page, or upgrade HarmonyDB`
    return new HarmonyError('VERSION_MISMATCH', message, { cause })
  }
  return storageError(cause, `opening the storage of ${name}`)
}

function storageError(cause: unknown, doing: string): HarmonyError {
  const reason = cause instanceof Error || cause instanceof DOMException ? cause.message : String(cause)
  if (nameOf(cause) === 'QuotaExceededError') return quotaError(doing, cause)
  return new HarmonyError('STORAGE_LOST', `IndexedDB failed while ${doing}: ${reason}; open the database again`, {
    cause,
  })
}
