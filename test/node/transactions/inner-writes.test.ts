/** Writes through `db` within the function of a transaction. */
import { afterEach, describe, expect, onTestFinished, test, vi } from 'vitest'
import { z } from 'zod'
import { openDatabase } from '../../../platform/node/entry.ts'
import { createHost } from '../../../platform/node/hosting/create-host.ts'
import type { Transaction } from '../../../src/api/types.ts'
import { hostKey } from '../../../tools/runs/hosts/machine.ts'
import { patiently } from '../../support/patiently.ts'
import { temporaryFolder } from '../cli-kit.ts'

afterEach(() => void vi.restoreAllMocks())

const collections = { lamps: { schema: z.object({ id: z.string(), price: z.number() }), key: 'id' } } as const

async function opened() {
  const warn = vi.spyOn(console, 'warn').mockImplementation(() => {})
  const code = {
    right: (tx: Transaction) => tx.put('done', 1),
    circular: async (tx: Transaction): Promise<void> => void (await tx.get('n').then(() => db.add('n', 1))),
    wrong: async (): Promise<void> => void (await db.put('done', 1)),
  }
  const events: unknown[] = []
  const onEvent = (event: unknown): void => void events.push(event)
  const db = await openDatabase({ name: 'db', storage: 'memory', collections, mutators: code, jobs: code, onEvent })
  onTestFinished(() => db.close())
  await db.collections.lamps.put({ id: 'a', price: 0 })
  return { db, warn, events }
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
  'put without await': db => void db.put('n', 1),
  add: db => db.add('n', 1),
  'batch into a range': db => db.batch([{ type: 'put', key: ['row', crypto.randomUUID()], value: 1 }]),
  update: db => db.collections.lamps.update('a', { price: Math.random() }),
  insertMany: db => db.collections.lamps.insertMany([{ id: crypto.randomUUID(), price: 1 }]),
  transaction: db => db.transaction(tx => tx.put('n', 1)),
  mutate: db => db.mutate.right().committed,
  async begin(db) {
    const tx = await db.begin()
    tx.put('n', 1)
    await tx.commit()
  },
})

describe('an inner write', () => {
  test.each(slips)('by %s is reported once, with its place', async (_, slip) => {
    const { db, warn } = await opened()
    for (const key of [1, 2])
      await db.transaction(async tx => {
        await tx.get(key)
        await slip(db)
      })
    expect(warn.mock.calls).toEqual([[expect.stringMatching(/through tx.*inner-writes\.test/s)]])
  })

  test.each(slips)('by %s ends the retries that it causes', async (_, slip) => {
    const { db } = await opened()
    let runs = 0
    const running = db.transaction(async tx => {
      runs++
      await Promise.all([tx.getMany(['n', 'done']), tx.scan({ prefix: 'row' }).toArray(), tx.collections.lamps.find()])
      await slip(db)
      tx.put('outer', 1)
    })
    await expect(running).rejects.toMatchObject({ code: 'CONFLICT', retryable: false })
    expect(runs).toBe(3)
  })

  test('ends them in another space, too', async () => {
    const { db } = await opened()
    const hall = db.space('hall')
    await hall.put('n', 0)
    const running = db.transaction(async tx => {
      tx.put('copy', await tx.in(hall).get('n'))
      await hall.add('n', 1)
    })
    await expect(running).rejects.toThrow('through tx')
    expect(await hall.get('n')).toBe(3)
  })

  test('is not blamed for the conflicts of other writers', async () => {
    const { db } = await opened()
    const rivals = Array.from({ length: 5 }, () => elsewhere(() => db.add('n', 1)))
    await db.transaction(async tx => {
      await db.put('before', 1)
      await tx.getMany(['n', 'before', 'absent'])
      await Promise.all([db.add('runs', 1), db.delete('absent'), db.space('hall').put('n', 1), rivals.pop()?.()])
      tx.put('outer', 1)
    })
    expect(await db.get('runs')).toBe(6)
  })

  test('may fill in another key at each attempt', async () => {
    const { db } = await opened()
    await db.transaction(async tx => {
      const missing = (await tx.getMany([0, 1, 2, 3, 4])).indexOf(undefined)
      if (missing >= 0) await db.put(missing, 1)
      tx.put('missing', missing)
    })
    expect(await db.get('missing')).toBe(-1)
  })

  test('is found among many other transactions', async () => {
    const { db, warn } = await opened()
    await Promise.all(
      Array.from({ length: 200 }, (_, n) => db.transaction(async tx => tx.put(n, (await tx.get(n)) ?? 0))),
    )
    expect(warn).not.toHaveBeenCalled()
    await db.transaction(async tx => db.put('n', await tx.get(1)))
    expect(warn).toHaveBeenCalledOnce()
  })

  test.each(['mutator', 'job'])('of a %s is reported', async kind => {
    const { db, warn } = await opened()
    await (kind === 'job'
      ? db.transaction(tx => tx.schedule('wrong', null, { afterMs: 0 }))
      : db.mutate.wrong().committed)
    await vi.waitFor(() => expect(warn).toHaveBeenCalledOnce(), patiently)
  })

  test('refuses a draft, and fails a job, that it keeps from committing', async () => {
    const { db, events } = await opened()
    await expect(db.mutate.circular().committed).rejects.toMatchObject({ code: 'REFUSED', cause: { code: 'CONFLICT' } })
    await db.transaction(tx => tx.schedule('circular', null))
    await vi.waitFor(() => expect(events).toContainEqual(expect.objectContaining({ tries: 1 })), patiently)
  })

  test('in a hosted room goes to onError', async () => {
    const folder = temporaryFolder()
    onTestFinished(folder.remove)
    const errors: unknown[] = []
    const host = await createHost({ dir: folder.path, key: hostKey, control: false, onError: one => errors.push(one) })
    onTestFinished(host.close)
    await host.rooms.create('hall')
    await host.use('hall', db => db.transaction(() => host.rooms.create('porch')))
    await host.use('hall', db => db.transaction(() => host.use('porch', other => other.put('n', 1))))
    expect(errors).toEqual([])
    await host.use('hall', db => db.transaction(() => host.use('hall', same => same.put('n', 1))))
    expect(errors.map(String)).toEqual([expect.stringContaining('through tx')])
  })
})

describe('nothing is reported for', () => {
  test('work that outlives the function, also while another one runs', async () => {
    const { db, warn } = await opened()
    const later = await db.transaction(async () => elsewhere(() => db.put('n', 1)))
    await db.transaction(later)
    expect(await db.get('n')).toBe(1)
    expect(warn).not.toHaveBeenCalled()
  })

  test('reads, and writes to another database', async () => {
    const other = await opened()
    const { db, warn } = await opened()
    await db.transaction(async () => {
      await db.transaction(tx => tx.get('n'))
      await db.collections.lamps.find()
      for (const [, slip] of slips) await slip(other.db)
    })
    expect(warn).not.toHaveBeenCalled()
  })

  test('a listener that the function has subscribed', async () => {
    const { db, warn } = await opened()
    const listen = (heard: (writing: unknown) => void) =>
      onTestFinished(db.collections.lamps.live().subscribe(() => heard(db.put('n', 1))))
    await db.transaction(() => new Promise(listen))
    expect(warn).not.toHaveBeenCalled()
  })

  test('drafts and jobs that commit meanwhile', async () => {
    const { db, warn } = await opened()
    const meanwhile = elsewhere(async () => {
      await db.transaction(tx => tx.schedule('right', null, { afterMs: 0 }))
      await vi.waitUntil(() => db.get('done'), patiently)
      await db.mutate.right().committed
    })
    await db.transaction(tx => Promise.all([tx.collections.lamps.put({ id: 'b', price: 1 }), meanwhile()]))
    expect(warn).not.toHaveBeenCalled()
  })
})
