/** Steps that a function has not awaited, where each read is answered from memory. */
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { z } from 'zod'
import { openDatabase } from '../../../platform/node/entry.ts'
import { testHost } from '../../../platform/node/hosting/entry.ts'
import type { Reader, Transaction } from '../../../src/api/types.ts'
import { defineRules } from '../../../src/hosting/sync/rules/typed-rules.ts'
import { patiently } from '../../support/patiently.ts'

const collections = { lamps: { schema: z.object({ id: z.string() }), key: 'id' } } as const
const refusal = { code: 'VALIDATION', message: expect.stringContaining('Await each read') }

const forget = (step: Promise<unknown>): void => void step.catch(() => {})
const soldOut = (): Promise<never> => Promise.reject(new Error('sold out'))

async function microtasks(count: number): Promise<void> {
  for (let left = count; left > 0; left--) await undefined
}

const code = {
  /** The step fails, so waiting for it would not help. */
  failing(tx: Transaction): void {
    forget(tx.get('stock').then(soldOut))
    tx.put('order', 1)
  },
  /** The step has its answer before the function returns, and writes long after that. */
  async slow(tx: Transaction): Promise<void> {
    const reading = tx.get('stock')
    forget(reading.then(() => microtasks(200)).then(() => tx.put('stock', 0)))
    tx.put('order', [await tx.get('price')])
  },
  onlyLate: (tx: Transaction): void => forget(tx.get('stock').then(() => tx.put('stock', 0))),
  reading: (tx: Transaction): void => forget(tx.get('stock')),
  noting: (tx: Transaction): void => tx.put('note', 1),
}
const wrong = ['failing', 'slow', 'onlyLate'] as const

async function opened() {
  const events: unknown[] = []
  const onEvent = (event: unknown): void => void events.push(event)
  const db = await openDatabase({ name: 'db', storage: 'memory', collections, mutators: code, jobs: code, onEvent })
  onTestFinished(() => db.close())
  const written = () => db.getMany(['order', 'stock'])
  return { db, events, written }
}

const nothing = [undefined, undefined]

describe.each(wrong)('the function %s is refused', name => {
  test.each(['commit', 'prepare'] as const)('by %s', async end => {
    const { db, written } = await opened()
    const tx = await db.begin()
    const running = code[name](tx)
    if (running !== undefined) await running
    await expect(tx[end]()).rejects.toMatchObject(refusal)
    expect([await written(), await db.prepared.list(), db.status().transactions.active]).toEqual([nothing, [], 0])
  })

  test('in another space', async () => {
    const { db } = await opened()
    const hall = db.space('hall')
    await hall.put('price', 1)
    await expect(db.transaction(tx => code[name](tx.in(hall)))).rejects.toMatchObject(refusal)
    expect(await hall.getMany(['order', 'stock'])).toEqual(nothing)
  })

  test('as a mutator, without the drafts around it', async () => {
    const { db, written } = await opened()
    const drafts = [db.mutate.noting(), db.mutate.reading(), db.mutate[name](), db.mutate.noting()]
    const outcomes = await Promise.allSettled(drafts.map(({ committed }) => committed))
    const done = { status: 'fulfilled' }
    expect(outcomes).toMatchObject([done, done, { reason: { code: 'REFUSED', cause: refusal } }, done])
    expect(await written()).toEqual(nothing)
  })

  test('as a job', async () => {
    const { db, events, written } = await opened()
    await db.transaction(tx => tx.schedule(name, null))
    await vi.waitFor(() => expect(events).toContainEqual(expect.objectContaining({ tries: 1 })), patiently)
    expect(await written()).toEqual(nothing)
  })
})

test('a host refuses such functions, and their writes through db', async () => {
  const inner = async (): Promise<void> => void (await host.db.put('order', 1))
  const calls = Object.fromEntries(Object.entries({ ...code, inner }).map(([name, run]) => [name, { args: null, run }]))
  const host = await testHost(defineRules({ strict: true, version: 1, access: 'guest', read: () => [[]], calls }))
  onTestFinished(host.close)
  const db = await host.as('app:ada')
  for (const name of wrong) await expect(db.call[name]!(), name).rejects.toThrow('Await each read')
  await expect(db.call['inner']!()).rejects.toThrow('Write through tx')
  await db.call['reading']!()
  expect(await host.db.getMany(['order', 'stock'])).toEqual(nothing)
})

test('a rule may decide without a read that it has begun', async () => {
  const allow = (_who: unknown, _change: unknown, read: Reader): Promise<boolean> => {
    const isShared = async (): Promise<boolean> => {
      for await (const { value } of read.scan({ prefix: 'share' })) if (value === 'ada') return true
      return false
    }
    return Promise.any([read.get('role').then(role => role === 'admin'), isShared()])
  }
  const write = { order: { prefix: ['order'], allow } }
  const host = await testHost(defineRules({ strict: true, version: 1, access: 'guest', write }))
  onTestFinished(host.close)
  await host.db.put('role', 'admin')
  await host.db.batch(Array.from({ length: 2000 }, (_, n) => ({ type: 'put', key: ['share', n], value: 'bob' })))
  await (await host.as('app:ada')).put('order', 1)
  expect(await host.db.get('order')).toBe(1)
})

test('STEP2 a read stays open while the function returns through others', async () => {
  const { db } = await opened()
  const inner = async (tx: Transaction) => code.failing(tx)
  const outer = async (tx: Transaction) => inner(tx)
  await expect(db.transaction(async tx => await outer(tx))).rejects.toMatchObject(refusal)
})

test('STEP3 a step that reads on after the end refuses a function that has written', async () => {
  const { db } = await opened()
  const ordering = db.transaction(async tx => {
    const later = tx.get('stock').then(() => microtasks(50))
    forget(later.then(() => tx.get('limit')).then(soldOut))
    tx.put('order', [await tx.get('price')])
  })
  await expect(ordering).rejects.toMatchObject(refusal)
})

test('STEP4 the wait for an open read ends with the transaction', async () => {
  const { db } = await opened()
  const holder = await db.begin()
  await holder.get('stock', { forUpdate: true })
  const aborter = new AbortController()
  const tx = await db.begin({ signal: aborter.signal })
  forget(tx.get('stock', { forUpdate: true }))
  const committing = tx.commit()
  aborter.abort()
  await expect(committing).rejects.toMatchObject({ code: 'ABORTED' })
})

test('STEP4 a function can give up on a lock that another transaction keeps', async () => {
  const { db } = await opened()
  const holder = await db.begin({ timeoutMs: 600_000 })
  await holder.get('stock', { forUpdate: true })
  expect(await db.transaction(tx => Promise.race([tx.get('stock', { forUpdate: true }), 'busy']))).toBe('busy')
})

test('a rollback does not undo a commit that lets the continuations of its reads run', async () => {
  const { db } = await opened()
  const tx = await db.begin()
  tx.put('order', await Promise.all([tx.get('stock'), tx.get('price')]))
  const [committing, again] = [tx.commit(), tx.commit()]
  await Promise.all([tx.rollback(), committing, expect(again).rejects.toThrow('being committed')])
  expect(await db.get('order')).toEqual(nothing)
})

test('writes of documents that no code waits for any more are committed', async () => {
  const { db } = await opened()
  await db.transaction(async ({ collections: { lamps } }) => {
    await Promise.all(['a', 'a', 'b', 'c'].map(id => lamps.insert({ id }))).catch(() => {})
    lamps.insert({ id: 'd' }).catch(() => {})
  })
  expect(await db.collections.lamps.count()).toBe(4)
})

describe('STEP5 the function of an update that no code awaits', () => {
  type Lamp = { id: string }
  async function updated(change: (tx: Transaction, lamp: Lamp) => Lamp | Promise<Lamp>) {
    const { db, written } = await opened()
    await db.collections.lamps.put({ id: 'a' })
    await db.transaction(tx => {
      void tx.collections.lamps.update('a', (lamp: Lamp) => change(tx, lamp))
      void tx.collections.lamps.updateMany({}, (lamp: Lamp) => change(tx, lamp))
    })
    return written()
  }

  test('may read and write through tx', async () => {
    const ordering = async (tx: Transaction, lamp: Lamp): Promise<Lamp> => {
      tx.add('stock', -1)
      tx.put('order', [await tx.get('price'), await tx.get('stock')])
      return lamp
    }
    expect(await updated(ordering)).toEqual([[undefined, -2], -2])
  })

  test('must await its own steps', async () => {
    const failing = (tx: Transaction, lamp: Lamp): Lamp => {
      code.failing(tx)
      return lamp
    }
    await expect(updated(failing)).rejects.toMatchObject(refusal)
  })
})
