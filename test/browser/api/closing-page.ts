/** The page of `closing.spec.ts`. */
import { openDatabase } from '../../../platform/browser/page/entry.ts'
import type { Database, OpenOptions } from '../../../src/api/types.ts'
import { codeOf } from '../../support/outcomes.ts'

let db: Database

export async function start(options: Pick<OpenOptions, 'tabs'> & { readonly worker?: false }): Promise<void> {
  db = await openDatabase({ tabs: 'separate', name: 'closing', offline: true, ...options })
  await use()
}

export async function use(): Promise<void> {
  await db.put('lamp', 1)
  await db.live(['lamp'], reader => reader.get('lamp')).ready
}

/** Returns how a transaction ends whose function outlasts `close`. */
export async function close(): Promise<string> {
  return codeOf(db.transaction(tx => db.close().then(() => tx.put('lamp', 2))))
}
