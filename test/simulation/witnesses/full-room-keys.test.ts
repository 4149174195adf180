/** Idempotency keys in a room whose witness limits its size. */
import { expect, test } from 'vitest'
import { z } from 'zod'
import { coreOf } from '../../../platform/simulation/cluster.ts'
import { collection } from '../../../src/index.ts'
import { storedKeys, useKeys } from '../../support/key-rows.ts'
import { witnessWorld } from './witness-world.ts'

test('a deletion passes in a full room, with its key and its result', async () => {
  const w = await witnessWorld('keyed deletion')
  const { db } = w.laptop
  await w.run(db.put('a', new Uint8Array(40_000)))
  await w.restart(undefined, { roomBytesMax: 1 })
  await expect(w.run(db.put('b', 1, { idempotencyKey: 'put' }))).rejects.toMatchObject({ code: 'QUOTA' })
  const result = 'x'.repeat(2000)
  const remove = () => w.run(db.transaction(tx => [tx.delete('a'), result][1], { idempotencyKey: 'delete' }))
  expect([await remove(), await remove(), await w.run(db.get('a'))]).toEqual([result, result, undefined])
})

test('STAGE9 a few keys of a merge come along into a full room', async () => {
  const w = await witnessWorld('few keys of a merge')
  await w.run(w.laptop.db.put('a', 1))
  await w.restart(undefined, { roomBytesMax: 1 })
  const phone = w.cluster.peer('phone')
  await phone.open()
  const first = await w.run(phone.db.put('a', 1, { idempotencyKey: 'a' }))
  // The note with which a merge ends has to wait for space, as it does without keys.
  await expect(w.run(phone.db.cluster.join(w.link, { onConflict: 'merge' }))).rejects.toMatchObject({ code: 'QUOTA' })
  expect([...(await w.run(storedKeys(coreOf(w.laptop)))).keys()]).toEqual(['a'])
  expect(await w.run(w.laptop.db.put('a', 1, { idempotencyKey: 'a' }))).toEqual(first)
})

test('STAGE9 a merge that gives way leaves out the keys that exceed the reserve, and they become no conflicts', async () => {
  const w = await witnessWorld('keys of a merge')
  await w.restart(undefined, { roomBytesMax: 1 })
  await w.run(w.laptop.db.close())
  const collections = { notes: collection({ schema: z.object({ id: z.string() }), key: 'id' }) }
  const phone = w.cluster.peer('phone', { collections, offline: true })
  await phone.open()
  const { db } = phone
  for (const id of 'ab') await w.run(db.collections.notes.insert({ id }, { idempotencyKey: id }))
  await w.run(useKeys(coreOf(phone), 0, 3000))
  await expect(w.run(db.cluster.join(w.link, { onConflict: 'merge' }))).rejects.toMatchObject({ code: 'QUOTA' })
  // The room has no row yet.
  const repeated = await w.run(db.collections.notes.insert({ id: 'a' }, { idempotencyKey: 'a' }))
  expect(repeated.document).toEqual({ id: 'a' })
  await w.run(db.draft.notes.delete('a').committed)
  await w.until(phone, { merge: undefined })
  const conflicts: unknown[] = []
  await w.cluster.run(async () => {
    for await (const { id } of db.cluster.conflicts()) conflicts.push(id)
  })
  expect(conflicts.sort()).toEqual(['a', 'b'])
  expect((await w.run(storedKeys(coreOf(phone)))).size).toBeLessThan(3000)
})

test('ONCE6 the keys beyond the newest take at most a quarter of the limit, and an event says so', async () => {
  const w = await witnessWorld('many keys')
  const roomBytesMax = 5_000_000
  await w.restart(undefined, { roomBytesMax })
  await w.until(w.laptop, { health: 'ok' })
  const core = coreOf(w.laptop)
  const errors: unknown[] = []
  core.events(event => event.type === 'error' && errors.push(event.error))
  await w.run(useKeys(core, 0, 120_000))
  await w.cluster.advance(20_000)
  const keys = [...(await w.run(storedKeys(core)))].sort(([a], [b]) => Number(b) - Number(a))
  expect(keys.map(([key]) => Number(key))).toEqual(keys.map((_, n) => 119_999 - n))
  const furtherBytes = keys.slice(65_536).reduce((sum, [, bytes]) => sum + bytes, 0)
  expect(furtherBytes).toBeLessThan(roomBytesMax / 4)
  expect(furtherBytes).toBeGreaterThan(roomBytesMax / 8)
  expect(errors).toMatchObject([{ code: 'QUOTA', message: expect.stringContaining('idempotency keys') }])
})
