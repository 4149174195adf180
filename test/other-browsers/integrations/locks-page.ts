/** Runs in the page: one tab that competes for the lock `clock`. */
import { type Lock, locksOf } from '../../../integrations/locks/entry.ts'
import { type Database, openDatabase } from '../../../platform/browser/page/entry.ts'
import { codeOf } from '../../support/outcomes.ts'

const prefix = ['harmonydb/locks', 'clock']

let db: Database
let held: Lock<unknown> | undefined
let answers = 0

/** Tabs that give the same name share one replica. */
export async function start(name: string): Promise<void> {
  db = await openDatabase(name)
}

export const share = (via: string) => db.cluster.share({ via, witness: true })
export const join = async (link: string) => void (await db.cluster.join(link))
export const witness = () => db.cluster.status().witness

/** Asks for the lock, and never releases it. */
export function request(): void {
  const keep = (lock: Lock<unknown>): Promise<never> => {
    held = lock
    return new Promise(() => {})
  }
  void locksOf(db).request('clock', keep)
}

export const state = () => (held === undefined ? 'waiting' : held.signal.aborted ? 'lost' : 'holding')
export const token = () => held!.token
export const write = (value: string) => codeOf(held!.transaction(tx => tx.put('holder', value)))
export const written = () => db.get('holder')
export const tickets = async () => (await db.scan({ prefix }).toArray()).filter(({ key }) => key.length === 3).length

/** Counts how often a holder has told a waiter that it is alive. */
export function countAnswers(): void {
  const count = async (): Promise<void> => {
    for await (const { events } of db.watch({ prefix }))
      answers += events.filter(({ value }) => value === 'here').length
  }
  void count()
}

export const answersSoFar = () => answers
