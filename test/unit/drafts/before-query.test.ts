/** K31: a write by query waits for the earlier drafts that may touch its collection. */
import { expect, it } from 'vitest'
import { z } from 'zod'
import { collection } from '../../../src/app/collections/define.ts'
import { offlineDevice } from './device.ts'

const list = collection({ schema: z.object({ id: z.number(), done: z.boolean() }), key: 'id' })
const done = { where: { done: true } }

async function opened() {
  const start = await offlineDevice(
    { tasks: list, others: list },
    { reopen: async (tx, id: number) => void (await tx.collections.tasks.update(id, { done: false })) },
  )
  const { db, connect } = await start()
  await db.collections.tasks.putMany([1, 2, 3].map(id => ({ id, done: true })))
  return { db, connect, start, ...db.collections }
}

it.each([true, false])('runs after earlier drafts, and before later writes (atomic: %s)', async atomic => {
  const { db, connect, tasks, others } = await opened()
  db.draft.tasks.update(1, { done: false })
  db.mutate.reopen(404)
  db.mutate.reopen(2)
  const calls = [tasks.deleteMany(done, { atomic }), tasks.put({ id: 4, done: true })]
  for (const id of [1, 2, 3]) await others.put({ id, done: true })
  connect()
  await Promise.all(calls)
  expect((await tasks.find()).map(({ id }) => id)).toEqual([1, 2, 4])
})

it('ends at its timeout or signal, also for a draft from before a restart', async () => {
  const first = await opened()
  await first.db.mutate.reopen(1).kept
  await first.db.close()
  const { tasks } = (await first.start()).db.collections
  await expect(tasks.deleteMany(done, { timeoutMs: 20 })).rejects.toMatchObject({
    code: 'TIMEOUT',
    maybeCommitted: false,
    message: expect.stringContaining('drafts'),
  })
  const updating = tasks.updateMany(done, { done: false }, { signal: AbortSignal.timeout(20) })
  await expect(updating).rejects.toMatchObject({ code: 'ABORTED', maybeCommitted: false })
  await tasks.put({ id: 4, done: true })
  expect(await tasks.count(done)).toBe(4)
})

it('waits neither for other collections, nor for later drafts, nor in a transaction', async () => {
  const { db, tasks } = await opened()
  db.draft.others.insert({ id: 1, done: false })
  const deleting = tasks.deleteMany({ lte: 1 })
  db.mutate.reopen(2)
  expect(await deleting).toEqual({ count: 1 })
  expect(await db.transaction(tx => tx.collections.tasks.deleteMany(done))).toEqual({ count: 2 })
})

it.each([true, false])('a later draft outlasts every batch (atomic: %s)', async atomic => {
  const { db, connect, tasks } = await opened()
  connect()
  await tasks.putMany(Array.from({ length: 300 }, (_, id) => ({ id, done: false })))
  for (const write of [
    () => tasks.updateMany({}, { done: true }, { atomic }),
    () => tasks.updateMany({}, (async (task: object) => ({ ...task, done: true })) as never, { atomic }),
    () => tasks.deleteMany({}, { atomic }),
  ]) {
    await Promise.all([write(), db.draft.tasks.put({ id: 299, done: false }).committed])
    expect(await tasks.get(299)).toEqual({ id: 299, done: false })
  }
})

it.each([true, false])('an async change may wait for a later draft (atomic: %s)', async atomic => {
  const { db, connect, tasks, others } = await opened()
  connect()
  const change = async ({ id }: { id: number }) => {
    await db.draft.others.put({ id, done: true }).committed
    return { id, done: false }
  }
  expect(await tasks.updateMany(done, change as never, { atomic })).toEqual({ count: 3 })
  expect(await others.count()).toBe(3)
})

it.each(['before', 'after'])('an earlier update may wait for a later draft from %s the call', async when => {
  const { db, connect, tasks } = await opened()
  connect()
  let [start, proceed] = [(): void => {}, (): void => {}]
  const started = new Promise<void>(resolve => (start = resolve))
  const called = new Promise<void>(resolve => (proceed = resolve))
  const updating = tasks.update(1, (async (task: object) => {
    start()
    await called
    await db.draft.tasks.put({ id: 4, done: true }).committed
    return task
  }) as never)
  if (when === 'before') await started
  const many = [tasks.updateMany(done, { done: false }), tasks.deleteMany(done)]
  proceed()
  await updating
  expect(await Promise.all(many)).toEqual([{ count: 4 }, { count: 0 }])
})
