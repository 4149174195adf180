/** `ready` is current, and a committed draft is visible before a long queue has run. */
import { expect, it } from 'vitest'
import { z } from 'zod'
import { arrivalOf } from '../../../integrations/bindings/live-value.ts'
import { collection } from '../../../src/app/collections/define.ts'
import { sleep } from '../../support/waiting.ts'
import { offlineDevice } from '../drafts/device.ts'

async function opened() {
  const start = await offlineDevice(
    { rows: collection({ schema: z.object({ id: z.number() }), key: 'id' }) },
    {
      async addSlowly(tx, id: number) {
        await sleep(300)
        await tx.collections.rows.put({ id })
      },
    },
  )
  const { db, connect } = await start()
  return { db, connect, rows: db.collections.rows }
}

it('is the same promise until the value changes, while hooks keep the first one', async () => {
  const { db, rows } = await opened()
  const count = rows.liveCount()
  const [first, ofHooks] = [count.ready, arrivalOf(count)]
  expect(await first).toBe(0)
  await db.put('other', 1)
  expect(count.ready).toBe(first)
  await rows.put({ id: 1 })
  const second = rows.liveCount().ready
  expect(await second).toBe(1)
  expect(count.ready).toBe(second)
  expect(arrivalOf(count)).toBe(ofHooks)
})

it('has each draft that was made or withdrawn before', async () => {
  const { db, connect, rows } = await opened()
  const results = [rows.liveCount(), db.live(['count'], state => state.collections.rows.count())]
  for (const id of [1, 2, 3]) {
    db.draft.rows.insert({ id })
    const promises = results.map(({ ready }) => ready)
    expect(results[0]!.ready).toBe(promises[0])
    expect(await Promise.all(promises)).toEqual([id, id])
    expect(results[0]!.ready).toBe(promises[0])
  }
  const last = db.draft.rows.insert({ id: 4 })
  expect(await rows.liveCount().ready).toBe(4)
  await last.kept
  const withdrawing = last.withdraw()
  await rows.count()
  connect()
  await withdrawing
  expect(await rows.liveCount().ready).toBe(3)
})

it('tells React the value on the screen, also while it waits for a draft', async () => {
  const { db, rows } = await opened()
  const count = rows.liveCount()
  await count.ready
  expect(count.ready).toMatchObject({ status: 'fulfilled', value: 0 })
  db.draft.rows.insert({ id: 1 })
  const waiting = count.ready
  expect(waiting).toMatchObject({ status: 'fulfilled', value: 0 })
  expect(await waiting).toBe(1)
  expect(waiting).toMatchObject({ status: 'fulfilled', value: 1 })
  expect(count.ready).toMatchObject({ status: 'fulfilled', value: 1 })
})

it('rejects while its function fails, as that of a new result does', async () => {
  const { db } = await opened()
  const parsed = db.live(['parsed'], async state => JSON.parse((await state.get<string>('text')) ?? '0'))
  expect(await parsed.ready).toBe(0)
  await db.put('text', '{')
  await expect(parsed.ready).rejects.toThrow(SyntaxError)
  await db.put('text', '0')
  expect(await parsed.ready).toBe(0)
})

it('settles if the database closes before a draft is shown', async () => {
  const { db, rows } = await opened()
  const count = rows.liveCount()
  await count.ready
  db.mutate.addSlowly(1)
  expect(await Promise.all([count.ready, db.close()])).toEqual([expect.any(Number), undefined])
})

it('shows a commit before the rest of a long queue, and never steps back', async () => {
  const { db, rows } = await opened()
  const count = db.live(['count'], state => state.collections.rows.count())
  await rows.put({ id: 0 })
  await count.ready
  const seen: number[] = []
  count.subscribe(value => seen.push(value!))
  for (let id = 1; id <= 8; id++) db.mutate.addSlowly(id)
  const { ready } = count
  await rows.put({ id: 9 })
  expect(count.current).toBeGreaterThan(1)
  expect(count.current).toBeLessThan(10)
  expect(await ready).toBe(10)
  expect(seen).toEqual([...seen].sort((a, b) => a - b))
})

it.each(['before', 'after'])('does not wait for a function that awaits it %s a read', async when => {
  let other: { readonly ready: Promise<unknown> }
  async function counted(rows: { count(): Promise<number> }): Promise<number> {
    if (when === 'before') await other.ready
    const count = await rows.count()
    if (when === 'after') await other.ready
    return count
  }
  const start = await offlineDevice(
    { rows: collection({ schema: z.object({ id: z.number() }), key: 'id' }) },
    {
      async add({ collections: { rows } }, offset: number) {
        await rows.put({ id: offset + (await counted(rows)) })
      },
    },
  )
  const { db } = await start()
  other = db.collections.rows.liveCount()
  await other.ready
  const count = db.live(['count'], state => counted(state.collections.rows))
  expect(await count.ready).toBe(0)
  await db.collections.rows.put({ id: 0 })
  expect(count.current).toBe(1)
  for (const total of [2, 3]) {
    db.mutate.add(0)
    expect(await count.ready).toBe(total)
  }
})
