/** Runs in the page: two releases of an app, of which the second declares steps. */
import { z } from 'zod'
import { collection, convertField, openDatabase, renameField } from '../../../platform/browser/page/entry.ts'

const [id, price] = [z.string(), z.number()]
const first = collection({ schema: z.object({ id, title: z.string(), price }), key: 'id' })
const second = collection({
  schema: z.object({ id, name: z.string(), price }),
  key: 'id',
  indexes: { byName: ['name'] },
  migrations: { 2: [renameField('title', 'name'), convertField('price', (euros: number) => euros * 100)] },
})

export async function storeInFirst(): Promise<void> {
  const db = await openDatabase({ name: 'shop', collections: { items: first } })
  await db.collections.items.insert({ id: 'a', title: 'Lamp', price: 12.5 })
}

export async function findInSecond() {
  const db = await openDatabase({ name: 'shop', collections: { items: second } })
  return db.collections.items.find({ index: 'byName', eq: ['Lamp'] })
}
