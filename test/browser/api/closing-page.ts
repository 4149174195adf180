/** The page of `closing.spec.ts`. */
import { open } from '../../../platform/browser/page/entry.ts'
import type { Database, OpenOptions } from '../../../src/api/types.ts'
import { codeOf } from '../../support/outcomes.ts'

let db: Database

export async function start(options: Pick<OpenOptions, 'tabs'> & { readonly worker?: false }): Promise<void> {
  db = await open({ name: 'closing', offline: true, ...options })
  await use()
}

export async function use(): Promise<void> {
  await db.put('lamp', 1)
  await db.live(['lamp'], reader => reader.get('lamp')).ready
}

/** Returns how a transaction ends whose function never returns. */
export async function close(): Promise<string> {
  const code = codeOf(db.transaction(() => new Promise(() => {})))
  await db.close()
  return code
}
