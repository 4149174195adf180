/** Runs in the page: an app with a job and an action. `timers.spec.ts` calls these functions. */
import { type Database, openDatabase, type Transaction } from '../../../platform/browser/page/entry.ts'

let db: Database
let signals = 0

const add = async (tx: Transaction, key: string) => tx.put([key], ((await tx.get<number>([key])) ?? 0) + 1)

export async function start(hasCode: boolean): Promise<void> {
  const actions = {
    mail(_: never, { signal }: { signal: AbortSignal }) {
      if (signal instanceof AbortSignal) signals++
    },
  }
  db = await openDatabase({ name: 'timers', ...(hasCode && { jobs: { add }, actions }) })
}

export async function schedule(key: string): Promise<void> {
  await db.transaction(tx => [tx.schedule('add', key, { afterMs: 100 }), tx.schedule('mail')])
}

export const waiting = async () => (await db.timers.list()).length
export const counts = () => db.getMany([['first'], ['second']])
export const mails = () => signals
