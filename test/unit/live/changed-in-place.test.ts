/** An app changes an object of a live result in place, and writes it back (L7). */
import { describe, expect, it } from 'vitest'
import { effectScope, watch } from 'vue'
import { z } from 'zod'
import { useValue } from '../../../integrations/bindings/vue.ts'
import type { Live, Transaction } from '../../../src/api/types.ts'
import { collection } from '../../../src/app/collections/define.ts'
import { offlineDevice } from '../drafts/device.ts'

const schema = z.object({
  id: z.number(),
  rank: z.number(),
  owner: z.number(),
  note: z.string().optional(),
  steps: z.array(z.object({ isDone: z.boolean() })),
  due: z.date(),
  bytes: z.instanceof(Uint8Array),
  votes: z.map(z.string(), z.array(z.number())),
  tags: z.set(z.string()),
})
type Task = z.infer<typeof schema>
const collections = {
  people: collection({ schema: z.object({ id: z.number(), name: z.string() }), key: 'id' }),
  tasks: collection({ schema, key: 'id', indexes: { byRank: ['rank'] }, references: { owner: 'people' } }),
}
const save = (tx: Transaction<typeof collections>, task: Task) => tx.collections.tasks.put(task)

const taskOf = (id: number): Task => ({
  id,
  rank: id,
  owner: 1,
  steps: [{ isDone: false }],
  note: 'soon',
  due: new Date(0),
  bytes: Uint8Array.of(0),
  votes: new Map([['ada', []]]),
  tags: new Set(),
})

const edits: readonly ((task: Task) => unknown)[] = [
  task => task.rank--,
  task => delete task.note,
  task => Object.assign(task.steps[0]!, { isDone: true }),
  task => task.steps.push({ isDone: false }),
  task => task.due.setTime(1),
  task => task.bytes.fill(1),
  task => task.votes.get('ada')!.push(1),
  task => task.votes.set('bob', []),
  task => task.tags.add('home'),
]

async function open() {
  const { db } = await (await offlineDevice(collections, { save }))()
  const { people, tasks } = db.collections
  await people.insert({ id: 1, name: 'Ada' })
  for (const id of [1, 2, 3]) await tasks.insert(taskOf(id))
  return { db, people, tasks }
}

/** Counts the calls of a listener from now on. */
async function listenTo(live: Live<unknown>): Promise<{ calls: number }> {
  await live.ready
  const heard = { calls: -1 }
  live.subscribe(() => heard.calls++)
  return heard
}

describe.each(['liveOne', 'live', 'a function'] as const)('a document of %s', kind => {
  async function shown() {
    const { db, tasks } = await open()
    const live: Live<unknown> = {
      liveOne: () => tasks.liveOne(1),
      live: () => tasks.live({ index: 'byRank' }),
      'a function': () => db.live(['all'], state => state.collections.tasks.find()),
    }[kind]()
    return { db, tasks, heard: await listenTo(live), now: () => [live.current].flat() as Task[] }
  }

  it('is replaced once for each change, and the others stay', async () => {
    const { tasks, heard, now } = await shown()
    for (const [i, edit] of edits.entries()) {
      const [task, other] = now()
      edit(task!)
      await tasks.put(task!)
      await tasks.put(task!)
      expect([heard.calls, now()[0] === task, now()[1] === other], `${edit}`).toEqual([i + 1, false, true])
      expect(now()[0]).toEqual(task)
    }
  })

  it('is replaced for each waiting draft', async () => {
    const { db, heard, now } = await shown()
    for (const [i, edit] of edits.entries()) {
      const task = now()[0]!
      edit(task)
      db.mutate.save(task)
      await expect.poll(() => heard.calls, { interval: 2 }).toBeGreaterThan(i)
      expect(now()[0]).not.toBe(task)
    }
  })

  it('loses a change that was not written when the stored one is written again', async () => {
    const { tasks, now } = await shown()
    now()[0]!.note = 'never written'
    await tasks.put(taskOf(1))
    expect(now()[0]).toEqual(taskOf(1))
  })
})

it('a document moves to its new place, and leaves the results that it no longer meets', async () => {
  const { tasks } = await open()
  const [all, low] = [tasks.live({ index: 'byRank' }), tasks.liveCount({ index: 'byRank', lt: 5 })]
  await Promise.all([listenTo(all), listenTo(low)])
  // From now on both hold the same object.
  await tasks.update(1, { note: 'later' })
  await tasks.put(Object.assign(all.current![0]!, { rank: 9 }))
  expect([all.current?.map(({ id }) => id), low.current]).toEqual([[2, 3, 1], 2])
})

it('a document keeps its change and its stored place when the result is read again', async () => {
  const { tasks } = await open()
  for (const id of [4, 5, 6]) await tasks.insert(taskOf(id))
  const live = tasks.live({ index: 'byRank', limit: 2 })
  await listenTo(live)
  const task = Object.assign(live.current![0]!, { rank: 9 })
  for (const id of [2, 3, 4]) await tasks.delete(id)
  expect(live.current![0]).toBe(task)
  await tasks.put(task)
  expect(live.current?.map(({ id }) => id)).toEqual([5, 6])
})

it('a row with include is replaced, and so is an included document', async () => {
  const { tasks, people } = await open()
  const live = tasks.live({ include: { owner: true } })
  const heard = await listenTo(live)
  for (const text of ['first', 'second']) {
    const row = live.current![0]!
    await tasks.update(1, { note: Object.assign(row, { note: text }).note })
    expect(live.current![0]).not.toBe(row)
    await people.put(Object.assign(row.owner!, { name: text }))
    expect(live.current![0]!.owner).not.toBe(row.owner)
  }
  expect(heard.calls).toBe(4)
})

it('a ref of Vue gets another value, in which only the unchanged parts stay', async () => {
  const { db } = await open()
  await db.put('cart', { items: [], address: { city: 'Bonn' } })
  const scope = effectScope()
  const cart = scope.run(() => useValue<{ items: string[]; address: object }>(db, 'cart'))!
  await new Promise(resolve => watch(cart, resolve, { once: true }))
  const before = cart.value!
  before.items.push('lamp')
  await db.put('cart', before)
  expect([cart.value?.items === before.items, cart.value?.address === before.address]).toEqual([false, true])
  scope.stop()
})

it('a function may fill the same object in each run', async () => {
  const { db } = await open()
  const counts = new Map<string, unknown>()
  const live = db.live(['counts'], async state => ({ counts: counts.set('a', await state.get('a')) }))
  const heard = await listenTo(live)
  for (const count of [1, 1, 2]) await db.put('a', count)
  expect(heard.calls).toBe(2)
})
