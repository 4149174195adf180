/** Runs in the page: two releases of an app. `drafts.spec.ts` calls these functions. */
import { z } from 'zod'
import { collection, openDatabase } from '../../../platform/browser/page/entry.ts'
import type { Transaction } from '../../../src/api/types.ts'

const schema = z.object({ id: z.number(), tag: z.string().optional() })
const current = { notes: collection({ key: 'id', schema }) }
const former = { notes: collection({ key: 'id', schema: schema.omit({ tag: true }) }) } as unknown as typeof current

let runCount = 0
const mutators = {
  save(tx: Transaction<typeof current>, note: z.infer<typeof schema>) {
    runCount++
    return tx.collections.notes.put(note)
  },
}

const openNotes = (collections: typeof current) =>
  openDatabase({ name: 'notes', tabs: 'shared', collections, mutators })
let db: Awaited<ReturnType<typeof openNotes>>

export async function start(release: 'old' | 'new'): Promise<void> {
  db = await openNotes(release === 'old' ? former : current)
}

export const save = (id: number, until: 'kept' | 'committed') => db.mutate.save({ id, tag: `tag ${id}` })[until]
export const runs = (): number => runCount
export const pending = () => db.drafts.current!.filter(({ state }) => state !== 'refused').map(({ args }) => args)
export const stored = () => db.collections.notes.find()

/** Takes the outbox lock, so that no tab sends a draft until this one is closed. */
export async function stopSending(): Promise<void> {
  const { name } = (await indexedDB.databases()).find(({ name }) => name!.includes('/outbox'))!
  await new Promise<void>(held => void navigator.locks.request(name!, () => new Promise(() => held())))
}
