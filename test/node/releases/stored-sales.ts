/** Repeats the sale that a release has stored with `test/released/kiosk.ts`. */
import { expect } from 'vitest'
import { callsOfSale, type Kiosk, peerBuyer, storedSale } from '../../released/kiosk.ts'

async function effectsOf(db: Kiosk, buyer: string) {
  const orders = await db.collections.orders.find()
  return {
    status: await db.get(['status', buyer]),
    sold: await db.get(['sold', buyer]),
    orders: orders.filter(order => order.buyer === buyer).length,
    calls: (await db.get<string[]>(['book', buyer]))?.length ?? 0,
  }
}

/** The stored keys stop their calls. Under new keys, the same calls take effect. */
export async function expectSoldOnce(db: Kiosk, buyer: string): Promise<void> {
  const after = (sales: number) => ({ sold: sales, orders: sales, calls: buyer === peerBuyer ? 0 : sales })
  expect(await effectsOf(db, buyer)).toEqual({ status: 'served', ...after(1) })
  // A repeated call may fail. Only its effect counts here.
  for (const call of callsOfSale(db, buyer, storedSale)) await call().catch(() => {})
  expect(await effectsOf(db, buyer)).toEqual({ status: 'served', ...after(1) })
  for (const call of callsOfSale(db, buyer, 'second sale')) await call()
  expect(await effectsOf(db, buyer)).toEqual({ status: 'ordered', ...after(2) })
}
