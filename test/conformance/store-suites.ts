/**
 * LOCAL1: the suites of keys, transactions, documents, drafts, live queries and backups, over
 * `harmonydb/local`. Node and the browsers each pass their own entry.
 */
import { describe, test } from 'vitest'
import type { OpenOptions } from '../../src/api/local-types.ts'
import type { Database } from '../../src/api/types.ts'
import { acrossSuite } from './across-suite.ts'
import { databaseSuite } from './database-suite.ts'
import { reused } from './fresh-databases.ts'
import { lockingSuite } from './locking-suite.ts'
import { pastSuite } from './past-suite.ts'
import { preparedSuite } from './prepared-suite.ts'
import { transactionSuite } from './transaction-suite.ts'
import { watchAllSuite } from './watch-all-suite.ts'
import { watchSuite } from './watch-suite.ts'
import { type App, tasksApp } from './ways/app.ts'
import { rulesOf, runOver } from './ways/suite.ts'
import { inRealTime, type Way } from './ways/ways.ts'

export interface StoreSetup {
  /** Opens the database of this name. The suites also try the calls that its type lacks. */
  open(options: Omit<OpenOptions, 'collections' | 'mutators'>): Promise<unknown>
  readonly isEncrypted: boolean
  /** The rules run on a second handle, which reaches the holder as another tab does. */
  readonly isClient: boolean
}

/** A suite opens many databases, and V8 collects garbage whenever one allocates 64 MiB. */
const cacheBytes = 4 * 1024 * 1024
let opened = 0

/** The holder closes with its client. */
async function openStore<D extends Pick<Database, 'close'>>({ open, isEncrypted, isClient }: StoreSetup, given = {}) {
  const secret = new Uint8Array(32).fill(7)
  const key = isEncrypted && {
    encryptionKey: await crypto.subtle.importKey('raw', secret, 'HKDF', false, ['deriveBits']),
  }
  const options = { name: `store ${opened++}`, cacheBytes, ...key, ...given }
  const holder = (await open(options)) as D
  if (!isClient) return { db: holder, holder }
  const db = (await open(options)) as D
  const close = db.close.bind(db)
  db.close = () => close().then(() => holder.close())
  return { db, holder }
}

/** @returns Closes the databases that were kept for later rules. */
export function keySuites(name: string, setup: StoreSetup): () => Promise<unknown> {
  const fresh = async (given?: object) => (await openStore<Database>(setup, given)).db
  const again = Object.assign(reused(fresh), { isLocal: true })
  databaseSuite(`the database, ${name}`, again)
  transactionSuite(`transactions, ${name}`, again, 10, 8)
  lockingSuite(`locks, ${name}`, again, 8)
  preparedSuite(`prepared transactions, ${name}`, again)
  watchSuite(`watches, ${name}`, again)
  pastSuite(`past versions, ${name}`, () => fresh({ history: {} }))
  acrossSuite(`transactions across spaces, ${name}`, () => fresh())
  watchAllSuite(`watching several spaces, ${name}`, () => fresh())
  return again.close
}

/** Documents, drafts, live queries, timers and backups. */
export function appSuite(name: string, setup: StoreSetup): void {
  const open = async (): Promise<Way> => {
    const { collections, mutators } = tasksApp
    const { db, holder } = await openStore<App>(setup, { collections, mutators, history: {} })
    return { name: 'store', db, elsewhere: holder, ...inRealTime, close: () => db.close() }
  }
  describe(`an app, ${name}`, () => {
    for (const rule of rulesOf('store', [1])) test(rule.title, () => runOver(open, rule))
  })
}
