/** Whatever a program passes, the error is typed. */
import { expect, test } from 'vitest'
import type { Database } from '../../../src/api/types.ts'
import { createDatabase } from '../../../src/app/assembly/create-database.ts'
import { MemoryCore } from '../../conformance/memory-core.ts'

const revoked = (target: object = {}): never => {
  const { proxy, revoke } = Proxy.revocable(target, {})
  revoke()
  return proxy as never
}

const throwing = {
  get a() {
    throw new Error('mine')
  },
}

test.each<[string, string, (db: Database) => unknown]>([
  ['a key', 'INVALID_KEY', db => db.put(revoked(), 1)],
  ['a key that was an array', 'INVALID_KEY', db => db.get(revoked([]))],
  ['a part of a key', 'INVALID_KEY', db => db.get(['a', revoked()])],
  ['a value', 'INVALID_VALUE', db => db.put('k', revoked())],
  ['a value within another', 'INVALID_VALUE', db => db.put('k', { list: [revoked([])] })],
  ['a getter that throws', 'INVALID_VALUE', db => db.put('k', throwing)],
  ['a getter in a batch', 'INVALID_VALUE', db => db.batch([{ type: 'put', key: 'k', value: [throwing] }])],
  ['a getter in a transaction', 'INVALID_VALUE', db => db.transaction(tx => tx.put('k', throwing))],
  ['the options', 'VALIDATION', db => db.get('k', revoked())],
  ['the operations', 'VALIDATION', db => db.batch(revoked([]))],
  ['the keys', 'VALIDATION', db => db.getMany(revoked([]))],
  ['a range', 'INVALID_KEY', db => db.scan(revoked()).toArray()],
  ['a watch', 'INVALID_KEY', db => db.watch(revoked([])).next()],
])('%s that cannot be read is %s %s', async (_, code, call) => {
  const db = createDatabase(new MemoryCore())
  await expect((async () => void (await call(db)))()).rejects.toMatchObject({ code })
  await db.put('k', 1)
  expect(await db.get('k')).toBe(1)
})
