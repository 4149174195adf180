/** The embedded engines of the suites `storage` and `transactions`, by name. */
import { mkdirSync } from 'node:fs'
import { otherEngine } from '../suite-options.ts'
import { openHarmony } from './harmonydb.ts'
import { openLevel, openLmdb, openRaw, openSqlite } from './peers.ts'
import type { OpenedFrom, Store } from './store.ts'
import { transactionPolicies } from './transaction-policies.ts'

type Opens = Readonly<Record<string, (from: OpenedFrom) => Store | Promise<Store>>>
const ofStorage: Opens = {
  harmonydb: from => openHarmony(from),
  lmdb: openLmdb,
  'better-sqlite3': openSqlite,
  'classic-level': openLevel,
  raw: openRaw,
}
const ofTransactions: Opens = {
  ...Object.fromEntries(
    Object.entries(transactionPolicies).map(([name, policy]) => [
      name,
      (from: OpenedFrom) => openHarmony(from, policy),
    ]),
  ),
  lmdb: openLmdb,
  'better-sqlite3': openSqlite,
  raw: openRaw,
}
const opens: Opens = { ...ofStorage, ...ofTransactions, [otherEngine]: from => openHarmony(from) }
export const engineNames: readonly string[] = Object.keys(ofStorage)
export const embeddedEngineNames: readonly string[] = Object.keys(ofTransactions)

export function openEngine(engine: string, from: OpenedFrom): Store | Promise<Store> {
  mkdirSync(from.dir, { recursive: true })
  return opens[engine]!(from)
}
