/** When a peer sweeps its idempotency keys, with the real numbers. */
import { expect, test } from 'vitest'
import { coreOf } from '../../../platform/simulation/cluster.ts'
import { simulate } from '../../../platform/simulation/entry.ts'
import { encodeKey } from '../../../src/kv/encoding/key.ts'
import { keysInCommit, storedKeys, useKeys } from '../../support/key-rows.ts'

const hourMs = 3_600_000

test('ONCE5 a key outlasts 65,536 newer ones for a day, and is then swept while nothing happens', async () => {
  const cluster = simulate('old keys')
  const server = cluster.peer('server')
  await server.open()
  const pay = () => cluster.run(server.db.space('till').add('paid', 1, { idempotencyKey: 'first' }))
  const till = () => coreOf(server).space(encodeKey('till'))
  const first = await pay()
  await cluster.run(useKeys(till(), 0, 65_536 + keysInCommit))
  await cluster.run(server.db.close())
  await cluster.advance(23.99 * hourMs)
  await server.open()
  await cluster.advance(5000)
  expect(await pay()).toEqual(first)
  expect((await cluster.run(storedKeys(till()))).size).toBe(1 + 65_536 + keysInCommit)
  await cluster.advance(1.01 * hourMs)
  const left = await cluster.run(storedKeys(till()))
  expect([left.size, left.has('first'), left.has(`${keysInCommit}`)]).toEqual([65_536, false, true])
})
