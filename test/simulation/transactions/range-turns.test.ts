/** Transactions of one process that write into a range which they have scanned. */
import { expect, test } from 'vitest'
import { z } from 'zod'
import { simulate } from '../../../platform/simulation/cluster.ts'
import type { Transaction, TransactionOptions } from '../../../src/api/types.ts'
import { collection } from '../../../src/app/collections/define.ts'

const callers = 40
const collections = {
  seats: collection({ schema: z.object({ id: z.string(), row: z.number() }), key: 'id', indexes: { row: ['row'] } }),
}

async function opened() {
  const cluster = simulate('ranges')
  const db = await cluster.peer('a', { collections }).open()
  type Tx = Parameters<Parameters<typeof db.transaction>[0]>[0]
  /** Returns how often the function ran for each caller, on average. */
  async function rush(fn: (tx: Tx, n: number) => Promise<unknown>, options?: TransactionOptions): Promise<number> {
    let runs = 0
    const call = (n: number) =>
      db.transaction(tx => {
        runs++
        return fn(tx, n)
      }, options)
    await cluster.run(Promise.all(Array.from({ length: callers }, (_, n) => call(n))))
    return runs / callers
  }
  return { cluster, db, rush }
}

type Work = Parameters<Awaited<ReturnType<typeof opened>>['rush']>[0]

async function book(tx: Pick<Transaction, 'scan' | 'put'>, n: number, prefix = 'seat', options = {}): Promise<void> {
  tx.put([prefix, n], (await tx.scan({ prefix }, options).toArray()).length)
}

test.each<[string, Work]>([
  ['a scan', book],
  ['a reverse scan', (tx, n) => book(tx, n, 'seat', { reverse: true })],
  ['the last key', (tx, n) => book(tx, n, 'seat', { reverse: true, limit: 1 })],
  ['the first key', (tx, n) => book(tx, -1 - n, 'seat', { limit: 1 })],
  ['count', async (tx, n) => tx.collections.seats.insert({ id: `${n}`, row: await tx.collections.seats.count() })],
  [
    'count in an index',
    async (tx, n) =>
      tx.collections.seats.insert({ id: `${n} ${await tx.collections.seats.count({ where: { row: 1 } })}`, row: 1 }),
  ],
  [
    'find',
    async (tx, n) => {
      await tx.collections.seats.find({ where: { row: 1 } })
      await tx.collections.seats.insert({ id: `${n}`, row: 1 })
    },
  ],
])('they take turns over %s', async (_, work) => {
  expect(await (await opened()).rush(work)).toBeLessThan(3)
})

test('they take turns while new ones keep arriving', async () => {
  const { cluster, db } = await opened()
  let runs = 0
  async function bookFive(caller: number): Promise<void> {
    for (let n = 0; n < 5; n++)
      await db.transaction(tx => {
        runs++
        return book(tx, caller * 5 + n)
      })
  }
  await cluster.run(Promise.all(Array.from({ length: callers }, (_, n) => bookFive(n))))
  expect(runs / (5 * callers)).toBeLessThan(3)
})

test('they take turns if they write into different pages of scans that run side by side', async () => {
  const { cluster, db, rush } = await opened()
  await cluster.run(
    db.transaction(tx => {
      for (let n = 0; n < 2000; n++) for (const prefix of ['seat', 'bed']) tx.put([prefix, n], 0)
    }),
  )
  const runs = await rush((tx, n) => Promise.all([book(tx, n * 50 + 0.5), tx.scan({ prefix: 'bed' }).toArray()]))
  expect(runs).toBeLessThan(3)
})

test.each<[string, Work, TransactionOptions?]>([
  ['disjoint ranges', (tx, n) => book(tx, n, `row ${n}`)],
  ['a range that all only read', async (tx, n) => tx.put(['sum', n], await tx.scan({ prefix: 'seat' }).toArray())],
  ['a range that the commit does not check', book, { isolation: 'snapshot' }],
  ['a locked range', (tx, n) => book(tx, n, 'seat', { forUpdate: true })],
])('none gives way over %s, although conflicts are common', async (_, work, options) => {
  const { rush } = await opened()
  await expect(rush(() => Promise.reject(new Error('on purpose')))).rejects.toThrow('on purpose')
  expect(await rush(work, options)).toBe(1)
})

test.each(['log', 'seat'])('a function may first await another transaction, over the range %s', async prefix => {
  const { db, rush, cluster } = await opened()
  const runs = await rush(async (tx, n) => {
    await db.transaction(inner => book(inner, callers + n, prefix))
    await book(tx, n)
  })
  expect(runs).toBeLessThan(3)
  expect(await cluster.run(db.scan({ prefix: 'seat' }).toArray())).toHaveLength(callers * (prefix === 'seat' ? 2 : 1))
})

test.each(['return', 'throw'])('once the seats are taken, the others %s at the same time', async ending => {
  const cluster = simulate('ranges')
  const { db, name } = (await cluster.peers(3))[2]!
  cluster.shape(name, { roundTripMs: 40 })
  let [running, together] = [0, 0]
  const call = (n: number) =>
    db.transaction(async tx => {
      running++
      const { length } = await tx.scan({ prefix: 'seat' }).toArray()
      together = Math.max(together, length === 3 ? running : 0)
      running--
      if (length < 3) tx.put(['seat', n], true)
      else if (ending === 'throw') throw new Error('full')
    })
  await cluster.run(Promise.allSettled(Array.from({ length: callers }, (_, n) => call(n))))
  expect(together).toBeGreaterThan(callers - 8)
})
