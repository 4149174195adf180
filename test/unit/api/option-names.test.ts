/** A misspelt option must not be ignored: the caller would believe that it holds. */

import { expect, test } from 'vitest'
import type { Database, OpenTransaction } from '../../../src/api/types.ts'
import { createDatabase } from '../../../src/app/assembly/create-database.ts'
import { rooms } from '../../../src/app/assembly/rooms.ts'
import { openOptions } from '../../../src/kv/database/options/open-options.ts'
import { MemoryCore } from '../../conformance/memory-core.ts'
import { secret } from '../../support/room-secret.ts'

// What a program in JavaScript can pass.
const any = (options: object): never => options as never
const room = { room: 'r', secret }
const tx = async (db: Database, run: (tx: OpenTransaction) => unknown): Promise<void> => {
  await using open = await db.begin()
  await run(open)
}

test.each<[string, string, (db: Database) => unknown]>([
  ['storge', 'storage', () => openOptions(any({ name: 'a', storge: 'memory' }), rooms)],
  ['sekret', 'secret', () => openOptions(any({ name: 'a', cluster: { ...room, sekret: 'x' } }), rooms)],
  ['drftMax', 'driftMax', () => openOptions(any({ name: 'a', leaseReads: { drftMax: 2 } }), rooms)],
  ['path', 'dir', () => openOptions(any({ name: 'a', storage: { dir: 'a', path: 'b' } }), rooms)],
  ['consistancy', 'consistency', db => db.get('a', any({ consistancy: 'local' }))],
  ['timeoutMS', 'timeoutMs', db => db.getEntry('a', any({ timeoutMS: 1 }))],
  ['singal', 'signal', db => db.getMany(['a'], any({ singal: 1 }))],
  ['limt', 'limit', db => db.scan({}, any({ limt: 1 })).toArray()],
  ['ifversion', 'ifVersion', db => db.put('a', 1, any({ ifversion: null }))],
  ['idempotencykey', 'idempotencyKey', db => db.delete('a', any({ idempotencykey: 'x' }))],
  ['checks', 'check', db => db.batch([{ type: 'delete', key: 'a' }], any({ checks: [] }))],
  ['retry', 'retries', db => db.transaction(() => 1, any({ retry: 1 }))],
  ['isolaton', 'isolation', db => db.begin(any({ isolaton: 'snapshot' }))],
  ['forupdate', 'forUpdate', db => tx(db, open => open.get('a', any({ forupdate: true })))],
  ['holdMS', 'holdMs', db => tx(db, open => open.prepare(any({ holdMS: 1 })))],
  ['timeout', 'timeoutMs', db => db.prepared.list(any({ timeout: 1 }))],
  ['sinc', 'since', db => db.watch({}, any({ sinc: '0' })).next()],
  ['consistenc', 'consistency', db => db.snapshot(any({ consistenc: 'local' }))],
  ['signalling', 'signaling', db => db.cluster.join(any({ ...room, signalling: 'ws://a' }))],
])('%s is refused, and %s suggested', async (wrong, right, call) => {
  const db = createDatabase(new MemoryCore())
  const run = async (): Promise<void> => void (await call(db))
  await expect(run()).rejects.toMatchObject({ code: 'VALIDATION', message: expect.stringContaining(`"${wrong}"`) })
  if (wrong !== 'path') await expect(run()).rejects.toThrow(`did you mean "${right}"?`)
})

test('undefined is as good as absent, and inherited properties are no options', async () => {
  const db = createDatabase(new MemoryCore())
  await db.put('a', 1, any({ other: undefined }))
  expect(await db.get('a', any(Object.create({ inherited: 1 })))).toBe(1)
})

test('what resembles no option gets the list', async () => {
  const db = createDatabase(new MemoryCore())
  await expect(db.prepared.list(any({ colour: 1 }))).rejects.toThrow('the options are signal, timeoutMs')
})
