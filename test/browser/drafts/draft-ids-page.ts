/** Runs in the page: an app whose schema draws the ids. `drafts.spec.ts` calls these functions. */
import { z } from 'zod'
import { collection, openDatabase } from '../../../platform/browser/page/entry.ts'
import type { Transaction } from '../../../src/api/types.ts'
import { secret } from '../../support/room-secret.ts'

const schema = z.object({ id: z.string().default(() => crypto.randomUUID()), done: z.boolean().default(false) })
const collections = { tasks: collection({ schema, key: 'id' }) }
type Tx = Transaction<typeof collections>
const mutators = {
  add: (tx: Tx) => tx.collections.tasks.insert({}),
  tick: (tx: Tx, id: string) => tx.collections.tasks.update(id, { done: true }),
}

const openTasks = (bootstrap: boolean) =>
  openDatabase({
    tabs: 'separate',
    name: 'tasks',
    cluster: { room: 'tasks', secret, bootstrap },
    collections,
    mutators,
  })
let db: Awaited<ReturnType<typeof openTasks>>

export async function start(bootstrap: boolean): Promise<void> {
  db = await openTasks(bootstrap)
  db.collections.tasks.live().subscribe(() => {})
}

export const add = (): void => void db.mutate.add()

export function tickAndClose(id: string): Promise<void> {
  db.mutate.tick(id)
  return db.close()
}

export const close = (): Promise<void> => db.close()
export const onScreen = () => db.collections.tasks.live().current ?? []
export const stored = () => db.collections.tasks.find()
