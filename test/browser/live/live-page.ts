/** Runs in the page: 100 live queries over 10,000 documents. */
import { z } from 'zod'
import { openDatabase } from '../../../platform/browser/page/entry.ts'
import type { Live } from '../../../src/api/types.ts'
import { collection } from '../../../src/app/collections/define.ts'
import { callsIn } from '../../../src/kv/rpc/protocol.ts'

const items = collection({
  schema: z.object({ id: z.number(), done: z.boolean(), at: z.number(), list: z.number(), text: z.string() }),
  key: 'id',
  indexes: { byDone: ['done', 'at'], byList: ['list', 'at'] },
})
let documents = 0
let sent = 0
const worker = () => {
  const made = new Worker(new URL('../../../platform/browser/worker/entry.ts', import.meta.url), { type: 'module' })
  const post = made.postMessage as (message: unknown, transfer: unknown) => void
  made.postMessage = (message: unknown, transfer: unknown) => {
    // The other messages acknowledge the status, which a timer sends: they would measure the time.
    if (callsIn(message) !== undefined) sent++
    post.call(made, message, transfer)
  }
  return made
}
const db = await openDatabase({ name: 'live', storage: 'memory', worker, collections: { items } })
const list = db.collections.items
const shown: Live<unknown>[] = []
let calls = 0

export async function fill(count: number): Promise<void> {
  documents = count
  for (let from = 0; from < documents; from += 1000) {
    const ids = Array.from({ length: Math.min(1000, count) }, (_, i) => from + i)
    await Promise.all(
      ids.map(id =>
        list.insert({ id, done: id % 3 === 0, at: (id * 7919) % 100_000, list: id % 50, text: `item ${id}` }),
      ),
    )
  }
}

export async function show(): Promise<number> {
  for (let i = 0; i < 50; i++) shown.push(list.live({ index: 'byList', eq: [i], limit: 50 }), list.liveOne(i * 199))
  shown[0] = list.live({ index: 'byDone' })
  for (const live of shown) live.subscribe(() => calls++)
  await Promise.all(shown.map(({ ready }) => ready))
  return shown.length
}

/** Commits this many changes, one after the other. Returns how often a listener was called. */
export async function change(commits: number): Promise<number> {
  const before = calls
  for (let n = 0; n < commits; n++) await list.update((n * 31) % documents, { at: (n * 104_729) % 100_000 })
  return calls - before
}

/** How many messages with calls the page sends to the worker for this many changes. */
export async function messages(commits: number): Promise<number> {
  const before = sent
  await change(commits)
  return sent - before
}

/** How many results differ from those of new queries. */
export async function wrong(): Promise<number> {
  const fresh = await Promise.all(
    Array.from({ length: 50 }, (_, i) =>
      list.find(i === 0 ? { index: 'byDone' } : { index: 'byList', eq: [i], limit: 50 }),
    ),
  )
  return fresh.filter((found, i) => JSON.stringify(found) !== JSON.stringify(shown[2 * i]?.current)).length
}
