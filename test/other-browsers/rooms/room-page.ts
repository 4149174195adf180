/** Runs in the page: one tab of a database of `openRoom`. */
import { type Database, deleteDatabase, listDatabases, openRoom } from '../../../platform/browser/page/entry.ts'
import { codeOf } from '../../support/outcomes.ts'

let db: Database & { readonly name: string }

/** Resolves with the name of the database. */
export async function start(link: string | undefined, via?: string): Promise<string> {
  db = await openRoom({ link, via, witness: true, create: tx => tx.put('seats', 40) })
  return db.name
}

export const startOrFail = (via: string) => codeOf(start(undefined, via))

export const sell = () =>
  db.transaction(
    async tx => {
      const left = (await tx.get<number>('seats'))! - 1
      tx.put('seats', left)
      return left
    },
    { timeoutMs: Infinity },
  )

export const tryWrite = () => codeOf(db.put('seats', 0))
export const share = () => db.cluster.share()
export const move = () => db.cluster.move()
export const leave = () => db.cluster.leave()
/** Logs out while the room is being opened again. */
export async function removeWhileOpening(link: string): Promise<void> {
  await db.close()
  await Promise.all([codeOf(openRoom({ link })), deleteDatabase(db.name)])
}

export const names = async () => (await listDatabases()).map(({ name }) => name)
