/** A prepared transaction whose part in a space is decided by another one. */
import type { Database, Space } from '../../src/api/types.ts'

/**
 * Prepares `order-17`, which sells the free seat of the space `room`. The database decides it.
 * @returns The space, and its backup from before.
 */
export async function prepareOrder(db: Database): Promise<{ readonly room: Space; readonly file: Blob }> {
  const room = db.space('room')
  await room.put('seat', 'free')
  const file = await new Response(room.export()).blob()
  const tx = await db.begin()
  tx.put('order', 'paid')
  tx.in(room).put('seat', 'ada')
  await tx.prepare({ id: 'order-17' })
  return { room, file }
}
