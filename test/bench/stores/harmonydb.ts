/**
 * HarmonyDB as its users run it: the built package, `open` with a directory, and default settings.
 */
import { existsSync } from 'node:fs'
import { pathToFileURL } from 'node:url'
import type * as Package from '../../../platform/node/entry.ts'
import type { TransactionOptions } from '../../../src/api/types.ts'
import { harmonyStore } from './harmonydb-store.ts'
import { NotInstalled, type OpenedFrom, type Store } from './store.ts'

/** @param transactions Options of all transactions. */
export async function openHarmony(
  { dir, modulePath, cacheBytes }: OpenedFrom,
  transactions?: TransactionOptions,
): Promise<Store> {
  if (!existsSync(modulePath)) throw new NotInstalled(`${modulePath} does not exist; run npm run build`)
  const { openDatabase } = (await import(pathToFileURL(modulePath).href)) as typeof Package
  const db = await openDatabase({
    name: 'bench',
    storage: { dir },
    ...(cacheBytes === undefined ? {} : { cacheBytes }),
  })
  return harmonyStore(db, transactions)
}
