/** An import of several spaces that ends after some of them are complete. */
import { expect, test } from 'vitest'
import { z } from 'zod'
import { collection, openDatabase } from '../../../platform/node/entry.ts'
import { createDatabase } from '../../../src/app/assembly/create-database.ts'
import { equalBytes } from '../../../src/base/bytes.ts'
import { HarmonyError } from '../../../src/base/errors.ts'
import { importRow } from '../../../src/kv/rows/backup-rows.ts'
import { openLoneCore } from '../../support/lone-core.ts'
import { prepareOrder } from '../../support/prepared-order.ts'

const notes = collection({
  schema: z.object({ id: z.number(), mail: z.string() }),
  key: 'id',
  indexes: { mail: { on: ['mail'], unique: true } },
})

test.each(['binary', 'jsonl'] as const)('a complete space is not written again: %s', async format => {
  const from = await openDatabase({ name: 'notes', storage: 'memory', collections: { notes } })
  await from.put('own', 1)
  await from.space('a').put('k', 'saved')
  await from.space('b').collections.notes.insert({ id: 1, mail: 'a@x' })
  const file = await new Response(from.export({ format })).blob()
  const core = await openLoneCore()
  const db = createDatabase(core)
  const write = core.write.bind(core)
  core.write = request => {
    const last = request.ops.at(-1)
    if (last?.type !== 'delete' || !equalBytes(last.key, importRow)) return write(request)
    return Promise.reject(new HarmonyError('CLOSED', 'power failure'))
  }
  await expect(db.import(file)).rejects.toMatchObject({ code: 'CLOSED' })
  core.write = write
  await db.space('a').put('k', 'changed')
  await db.import(file)
  expect(await db.space('a').get('k')).toBe('changed')
  expect(await db.get('own')).toBe(1)
  await expect(db.import(file)).rejects.toMatchObject({ code: 'EXISTS' })
  await Promise.all([from.close(), db.close()])
})

test.each(['binary', 'jsonl'] as const)('documents of an interrupted import are not exported: %s', async format => {
  const from = await openDatabase({ name: 'notes', storage: 'memory', collections: { notes } })
  await from.collections.notes.insert({ id: 1, mail: 'a@x' })
  const file = await new Response(from.export()).blob()
  const core = await openLoneCore()
  const db = createDatabase(core)
  const write = core.write.bind(core)
  core.write = request =>
    request.ops.at(-1)?.type === 'delete' ? Promise.reject(new HarmonyError('CLOSED', 'power failure')) : write(request)
  await expect(db.import(file)).rejects.toMatchObject({ code: 'CLOSED' })
  core.write = write
  const exported = () => new Response(db.export({ format })).blob()
  await expect(exported()).rejects.toMatchObject({ code: 'CONFLICT', message: expect.stringContaining('interrupted') })
  expect(db.status().snapshots.held).toBe(0)
  await db.import(file)
  await from.import(await exported(), { replace: true })
  expect(await from.collections.notes.count()).toBe(1)
  await Promise.all([from.close(), db.close()])
})

test('with replace, nothing is deleted while a transaction is prepared', async () => {
  const db = createDatabase(await openLoneCore())
  const file = await new Response(db.export()).blob()
  const spaces = [db, db.space('room')]
  for (const space of spaces) await space.put('kept', 1)
  for (const space of spaces) {
    const tx = await space.begin()
    tx.put('seat', 'ada')
    await tx.prepare({ id: 'order-17' })
    const message = expect.stringContaining('"order-17" is prepared')
    await expect(db.import(file, { replace: true })).rejects.toMatchObject({
      code: 'CONFLICT',
      retryable: true,
      message,
    })
    for (const one of spaces) expect(await one.get('kept')).toBe(1)
    await space.prepared.rollback('order-17')
  }
  await db.import(file, { replace: true })
  for (const space of spaces) expect(await space.get('kept')).toBeUndefined()
  await db.close()
})

test('with replace, a space sees a prepared transaction that another space decides', async () => {
  const db = createDatabase(await openLoneCore())
  const { room, file } = await prepareOrder(db)
  const message = expect.stringContaining('"order-17" is prepared')
  await expect(room.import(file, { replace: true })).rejects.toMatchObject({ code: 'CONFLICT', message })
  expect(await room.prepared.list()).toEqual([])
  await db.prepared.commit('order-17')
  expect(await room.get('seat')).toBe('ada')
  await db.close()
})

test('an import of 0.4 that was interrupted while it deleted continues, although a transaction is prepared', async () => {
  const core = await openLoneCore()
  const db = createDatabase(core)
  const file = await new Response(db.export({ format: 'jsonl' })).blob()
  for (const space of [db, db.space('room')]) await space.put('old', 1)
  const clearing = { type: 'put', key: importRow, value: Uint8Array.of(1, 1, 0, 0) } as const
  await core.write({ ops: [clearing], checks: [], idempotencyKey: undefined, timeoutMs: 10_000 })
  const tx = await db.begin()
  tx.put('seat', 'ada')
  await tx.prepare({ id: 'order-17' })
  await db.import(file)
  expect(await db.get('old')).toBeUndefined()
  await db.prepared.commit('order-17')
  expect(await db.get('seat')).toBe('ada')
  await db.close()
})
