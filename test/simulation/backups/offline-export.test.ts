/** The export of an app with `offline`, which has just opened (D12), or has pending drafts. */
import { expect, test } from 'vitest'
import { coreOf, simulate } from '../../../platform/simulation/cluster.ts'
import type { Database, ExportOptions, Transaction } from '../../../src/api/types.ts'
import { joinOnOpen } from '../../../src/kv/database/cluster/joins.ts'
import { via } from '../witnesses/witness-world.ts'

async function textOf(db: Pick<Database, 'export'>, options?: ExportOptions): Promise<string> {
  let text = ''
  for await (const chunk of db.export({ ...options, format: 'jsonl' })) text += new TextDecoder().decode(chunk)
  return text
}

test.each([
  ['has what the device has missed', true],
  ['has the data of a device that is offline', false],
])('an export before the leader is known %s', async (_, isOnline) => {
  const cluster = simulate('export')
  const [laptop, phone] = [cluster.peer('laptop', { offline: true }), cluster.peer('phone', { offline: true })]
  await laptop.open()
  await phone.open()
  await cluster.run(laptop.db.put('seen', 1))
  const link = await cluster.run(laptop.db.cluster.share({ via }))
  await cluster.run(phone.db.cluster.join(link))
  await cluster.advance(3000)
  phone.crash()
  await cluster.run(laptop.db.put('missed', 2))
  if (!isOnline) cluster.isolate('phone')
  await phone.open()
  await cluster.run(joinOnOpen(coreOf(phone), { link }))
  expect(phone.db.cluster.status().health).toBe('electing')
  const file = await cluster.run(textOf(phone.db))
  expect([file.includes('seen'), file.includes('missed')]).toEqual([true, isOnline])
})

async function drafting() {
  const cluster = simulate('drafts')
  const mutators = { write: (tx: Transaction, text: string) => tx.put('note', text) }
  const [, , phone] = await cluster.peers(3, { offline: true, mutators })
  await cluster.advance(3000)
  cluster.shape(phone!.name, { roundTripMs: 100 })
  const { db } = phone!
  await cluster.run(db.mutate.write!('synced').committed)
  return { cluster, name: phone!.name, db }
}

test('an export has the drafts from before its call, and no later ones', async () => {
  const { cluster, db } = await drafting()
  db.mutate.write!('earlier')
  const file = textOf(db)
  const later = db.mutate.write!('later')
  expect(await cluster.run(file)).toContain('earlier')
  await cluster.run(later.committed)
})

test('an export that would lack a draft fails, unless it is local', async () => {
  const { cluster, name, db } = await drafting()
  cluster.isolate(name)
  const draft = db.mutate.write!('offline')
  await cluster.advance(5000)
  await expect(cluster.run(textOf(db))).rejects.toMatchObject({ code: 'NO_QUORUM', retryable: true })
  expect(await cluster.run(textOf(db, { consistency: 'local' }))).toContain('synced')
  cluster.heal()
  await cluster.run(Promise.all([draft.committed, db.mutate.write!('online').committed]))
})
