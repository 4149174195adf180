/** Runs in the page: tabs of this build and of 0.2, which share an outbox. */
import { z } from 'zod'
import * as current from '../../../platform/browser/page/entry.ts'
import type { Transaction } from '../../../src/api/types.ts'
import { secret } from '../../support/room-secret.ts'

const cluster = { room: 'notes', secret }
const notes = current.collection({ schema: z.object({ id: z.string(), title: z.string() }), key: 'id' })
const app = { name: 'notes', collections: { notes } }
const mutators = {
  rename: async (tx: Transaction<typeof app.collections>, title: string) => {
    await tx.collections.notes.update('a', { title })
  },
}

const openWith = ({ open }: typeof current, bootstrap: boolean) =>
  open({ ...app, mutators, cluster: { ...cluster, bootstrap } })
let db: Awaited<ReturnType<typeof openWith>>

/** Leaves a draft for a room that does not exist yet. */
export async function leaveDraft(): Promise<void> {
  await using own = await current.open({ ...app, cluster, offline: true })
  await own.draft.notes.insert({ id: 'a', title: 'built in' }).kept
}

export async function foundAsReleased(): Promise<void> {
  db = await openWith(await import(`${location.origin}/released/index.js`), true)
  await db.put('room', 'works')
}

export async function join(): Promise<void> {
  db = await openWith(current, false)
}

export const rename = (title: string): Promise<void> => db.mutate.rename(title).kept
export const drafts = () => db.drafts.current!.map(({ mutator, state }) => `${mutator} ${state}`)
export const stored = () => db.collections.notes.find()
