/** Mutators and jobs that call `commit()` themselves. */
import { expect, test } from 'vitest'
import { openDatabase } from '../../../platform/node/entry.ts'
import type { OpenTransaction, Transaction } from '../../../src/api/types.ts'

const pay = async (tx: Transaction): Promise<void> => {
  tx.add('paid', 7)
  await (tx as OpenTransaction).commit()
}

test('a mutator that commits by itself is refused before it writes', async () => {
  await using db = await openDatabase({ name: 'till', storage: 'memory', mutators: { pay } })
  await expect(db.mutate.pay().committed).rejects.toMatchObject({ maybeCommitted: false })
  expect(await db.get('paid')).toBeUndefined()
})

test('a job that commits by itself runs once', async () => {
  await using db = await openDatabase({ name: 'till', storage: 'memory', jobs: { pay } })
  await db.transaction(tx => void tx.schedule('pay', undefined, { afterMs: 0 }))
  await expect.poll(() => db.get('paid')).toBeDefined()
  expect([await db.get('paid'), await db.timers.list()]).toEqual([7, []])
})
