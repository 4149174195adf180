/**
 * Imports that an earlier release has left unfinished, and those that meet a prepared transaction.
 */
import { describe, expect, onTestFinished, test } from 'vitest'
import { z } from 'zod'
import { collection, openDatabase } from '../../../platform/node/entry.ts'
import { createDatabase } from '../../../src/app/assembly/create-database.ts'
import { lastLine } from '../../../src/app/backup/text-frame.ts'
import { collectionLayer } from '../../../src/app/collections/layer.ts'
import { equalBytes } from '../../../src/base/bytes.ts'
import { HarmonyError } from '../../../src/base/errors.ts'
import { encodeKey } from '../../../src/kv/encoding/key.ts'
import { encodeValue } from '../../../src/kv/encoding/value-encode.ts'
import { importRow } from '../../../src/kv/rows/backup-rows.ts'
import { openLoneCore } from '../../support/lone-core.ts'
import { beginOlderImport, interruptOlderImport } from '../../support/older-import.ts'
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
  await beginOlderImport(core, file)
  const write = core.write.bind(core)
  core.write = request => {
    const last = request.ops.at(-1)
    if (last?.type !== 'delete' || !equalBytes(last.key, importRow)) return write(request)
    return Promise.reject(new HarmonyError('CLOSED', 'power failure'))
  }
  await expect(db.import(file)).rejects.toMatchObject({ code: 'CLOSED' })
  core.write = write
  const changed = { type: 'put', key: encodeKey('k'), value: encodeValue('changed') } as const
  // Release 0.10 let the app write meanwhile. This deletion takes the write past the mark.
  const ops = [changed, { type: 'delete', key: importRow } as const]
  await core.space(encodeKey('a')).write({ ops, checks: [], idempotencyKey: undefined, timeoutMs: 10_000 })
  await db.import(file)
  expect(await db.space('a').get('k')).toBe('changed')
  expect(await db.get('own')).toBe(1)
  await expect(db.import(file)).rejects.toMatchObject({ code: 'EXISTS' })
  await Promise.all([from.close(), db.close()])
})

async function interrupted(format: 'binary' | 'jsonl') {
  await using from = await openDatabase({ name: 'notes', storage: 'memory', collections: { notes } })
  await from.put('own', 1)
  await from.collections.notes.insert({ id: 1, mail: 'a@x' })
  const file = await new Response(from.export({ format })).blob()
  const db = createDatabase(await openLoneCore(), undefined, { collections: collectionLayer({ notes }) })
  onTestFinished(() => db.close())
  await interruptOlderImport(db, file)
  return { db, file }
}

describe.each(['binary', 'jsonl'] as const)('a part of a file (%s)', format => {
  test('WHOLE1 is not read, written or exported until the import is finished', async () => {
    const { db, file } = await interrupted(format)
    const soon = { timeoutMs: 20 }
    const refusal = { code: 'TIMEOUT', message: expect.stringContaining('the same file again') }
    for (const call of [
      () => db.get('own', soon),
      () => db.get('own', { ...soon, consistency: 'local' }),
      () => db.space('hall').get('own', soon),
      () => db.scan({}, soon).toArray(),
      () => db.collections.notes.count({}, soon),
      () => db.put('own', 2, soon),
      () => new Response(db.export(soon)).blob(),
    ])
      await expect(call()).rejects.toMatchObject(refusal)
    await db.import(file)
    expect([await db.get('own'), await db.collections.notes.count()]).toEqual([1, 1])
  })

  test('can be replaced', async () => {
    const { db } = await interrupted(format)
    await db.import(new Blob(['{"key":["new"],"value":1}']), { replace: true })
    expect(await db.scan().toArray()).toMatchObject([{ key: ['new'] }])
  })

  test('keeps its keys if the file is lost, and leaves no document behind', async () => {
    const { db } = await interrupted(format)
    await db.import(new Blob([`${lastLine}\n`]))
    await db.collections.notes.insert({ id: 2, mail: 'a@x' })
    expect([await db.get('own'), await db.collections.notes.count()]).toEqual([1, 1])
  })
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
  const tx = await db.begin()
  tx.put('seat', 'ada')
  await tx.prepare({ id: 'order-17' })
  const clearing = { type: 'put', key: importRow, value: Uint8Array.of(1, 1, 0, 0) } as const
  await core.write({ ops: [clearing], checks: [], idempotencyKey: undefined, timeoutMs: 10_000 })
  await db.import(file)
  expect(await db.get('old')).toBeUndefined()
  await db.prepared.commit('order-17')
  expect(await db.get('seat')).toBe('ada')
  await db.close()
})
