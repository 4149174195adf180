/** Writes through `db` within the function of a transaction. */
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { z } from 'zod'
import { locksOf } from '../../../integrations/locks/entry.ts'
import { openDatabase } from '../../../platform/node/entry.ts'
import { createHost } from '../../../platform/node/hosting/create-host.ts'
import type { Transaction } from '../../../src/api/types.ts'
import { hostKey } from '../../../tools/runs/hosts/machine.ts'
import { patiently } from '../../support/patiently.ts'
import { temporaryFolder } from '../cli-kit.ts'

const collections = { lamps: { schema: z.object({ id: z.string(), price: z.number() }), key: 'id' } } as const

async function opened() {
  const code = {
    right: (tx: Transaction) => tx.put('done', 1),
    early: async (): Promise<void> => void (await db.add('n', 1)),
    late: async (tx: Transaction): Promise<void> => void (await tx.get('n').then(() => db.add('n', 1))),
  }
  const events: unknown[] = []
  const onEvent = (event: unknown): void => void events.push(event)
  const db = await openDatabase({ name: 'db', storage: 'memory', collections, mutators: code, jobs: code, onEvent })
  onTestFinished(() => db.close())
  await db.collections.lamps.put({ id: 'a', price: 0 })
  return { db, events }
}

type Db = Awaited<ReturnType<typeof opened>>['db']

/** Returns a function that has `work` run in the present async context, as by another request. */
function elsewhere(work: () => Promise<unknown>): () => Promise<unknown> {
  let start!: () => void
  const done = new Promise<void>(resolve => (start = resolve)).then(work)
  return () => {
    start()
    return done
  }
}

const slips = Object.entries<(db: Db) => unknown>({
  put: db => db.put('n', 1),
  add: db => db.add('n', 1),
  batch: db => db.batch([{ type: 'put', key: 'n', value: 1 }]),
  'put into a space': db => db.space('hall').put('n', 1),
  update: db => db.collections.lamps.update('a', { price: 1 }),
  insertMany: db => db.collections.lamps.insertMany([{ id: 'b', price: 1 }]),
  updateMany: db => db.collections.lamps.updateMany({}, { price: 1 }),
  draft: db => db.draft.lamps.update('a', { price: 1 }).committed,
  'a pause of timers': db => db.timers.pause(),
  drop: db => db.space('hall').drop(),
  transaction: db => db.transaction(tx => tx.put('n', 1)),
  mutate: db => db.mutate.right().committed,
  async begin(db) {
    const tx = await db.begin()
    tx.put('n', 1)
    await tx.commit()
  },
})

const refusal = { code: 'VALIDATION', message: expect.stringContaining('Write through tx, or after the transaction') }

describe('INNER1 an inner write', () => {
  test.each([
    ...slips,
    ['import', (db: Db) => db.import(new Blob([]))],
    ['the commit of a prepared transaction', (db: Db) => db.prepared.commit('order')],
  ])('by %s is refused, and has no effect', async (_, slip) => {
    const { db } = await opened()
    const running = db.transaction(async tx => {
      tx.put('outer', [await tx.get('n')])
      await slip(db)
    })
    await expect(running).rejects.toMatchObject(refusal)
    expect(await db.scan().toArray()).toEqual([])
    expect(await db.collections.lamps.find()).toEqual([{ id: 'a', price: 0 }])
    expect([await db.spaces(), await db.timers.isPaused()]).toEqual([[], false])
  })

  test('is refused in each run of a busy function', async () => {
    const { db } = await opened()
    const many = Array.from({ length: 200 }, (_, n) => n)
    const run = (n: number, isInner: boolean) =>
      db.transaction(async tx => {
        const value = (await tx.get(n)) ?? 0
        await (isInner ? db : tx).put(n, value)
      })
    await Promise.all(many.map(n => run(n, false)))
    for (const n of many) await expect(run(n, true)).rejects.toMatchObject(refusal)
  })

  test.each(['early', 'late'] as const)('of a mutator is refused in its previews, too: %s', async name => {
    const { db } = await opened()
    const live = db.live(['n'], state => state.get('n'))
    onTestFinished(live.subscribe(() => {}))
    onTestFinished(db.collections.lamps.liveOne('a').subscribe(() => {}))
    await live.ready
    await expect(db.mutate[name]().committed).rejects.toMatchObject({ code: 'REFUSED', cause: refusal })
    expect(await db.get('n')).toBeUndefined()
  })

  test('fails its job', async () => {
    const { db, events } = await opened()
    await db.transaction(tx => tx.schedule('late', null))
    await vi.waitFor(() => expect(events).toContainEqual(expect.objectContaining({ tries: 1 })), patiently)
    expect(await db.get('n')).toBeUndefined()
  })

  test('in a hosted room is refused only for that room', async () => {
    const folder = temporaryFolder()
    onTestFinished(folder.remove)
    const errors: unknown[] = []
    const host = await createHost({ dir: folder.path, key: hostKey, control: false, onError: one => errors.push(one) })
    onTestFinished(host.close)
    await host.rooms.create('hall')
    await host.use('hall', db => db.transaction(() => host.rooms.create('porch')))
    await host.use('hall', db => db.transaction(() => host.use('porch', other => other.put('n', 1))))
    expect(errors).toEqual([])
    const inner = host.use('hall', db => db.transaction(() => host.use('hall', same => same.put('n', 1))))
    await expect(inner).rejects.toMatchObject(refusal)
  })
})

describe('nothing is refused for', () => {
  test('work that outlives the function, also while another one runs', async () => {
    const { db } = await opened()
    const later = await db.transaction(async () => elsewhere(() => db.put('n', 1)))
    await db.transaction(later)
    expect(await db.get('n')).toBe(1)
  })

  test('reads, and writes to another database', async () => {
    const other = await opened()
    const { db } = await opened()
    await db.transaction(async () => {
      await db.transaction(tx => tx.get('n'))
      await db.collections.lamps.find()
      for (const [, slip] of slips) await slip(other.db)
    })
    expect(await other.db.get('n')).toBe(1)
  })

  test('a listener that the function has subscribed', async () => {
    const { db } = await opened()
    const listen = (heard: (writing: unknown) => void) =>
      onTestFinished(db.collections.lamps.live().subscribe(() => heard(db.put('n', 1))))
    await db.transaction(() => new Promise(listen))
    expect(await db.get('n')).toBe(1)
  })

  test('a lock that the function releases', async () => {
    const { db } = await opened()
    await db.transaction(() => locksOf(db).request('door', () => {}))
    await vi.waitFor(async () => expect(await db.scan().toArray()).toEqual([]), patiently)
  })

  test('drafts and jobs that commit meanwhile', async () => {
    const { db } = await opened()
    const meanwhile = elsewhere(async () => {
      await db.transaction(tx => tx.schedule('right', null, { afterMs: 0 }))
      await vi.waitUntil(() => db.get('done'), patiently)
      await db.mutate.right().committed
    })
    await db.transaction(tx => Promise.all([tx.collections.lamps.put({ id: 'b', price: 1 }), meanwhile()]))
    expect(await db.get('done')).toBe(1)
  })
})
