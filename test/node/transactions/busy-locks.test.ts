/** Transactions across spaces beside writes of the keys that they lock. */
import { expect, test } from 'vitest'
import { openDatabase } from '../../../platform/node/entry.ts'

test('orders and deliveries of the same items all count', async () => {
  await using db = await openDatabase({ name: 'shop', storage: 'memory' })
  const store = db.space('store')
  const items = ['lamp', 'desk', 'chair']
  await store.batch(items.map(key => ({ type: 'put', key, value: 100 })))
  const patient = { timeoutMs: 60_000 }
  const sell = async (item: string): Promise<void> => {
    for (let n = 0; n < 20; n++) {
      const order = db.transaction(tx => {
        tx.put(['order', item, n], true)
        tx.in(store).add(item, -1)
      }, patient)
      await Promise.all([order, ...items.map(other => store.add(other, 1, patient))])
    }
  }
  await Promise.all(items.map(sell))
  expect(await store.getMany(items)).toEqual([140, 140, 140])
})
