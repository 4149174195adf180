/** REPL5 for a store that cannot be read. */
import { expect, it } from 'vitest'
import { HarmonyError } from '../../../src/base/errors.ts'
import { refuseReplica } from '../../../src/kv/peer/replica-guard.ts'
import { CallOrder } from '../../../src/kv/ports/call-order.ts'

it.each([
  ['CORRUPT', 'joined'],
  ['STORAGE_LOST', 'STORAGE_LOST'],
] as const)('REPL5 a join after a read that fails with %s: %s', async (code, outcome) => {
  const core = { peek: () => undefined, getMany: () => Promise.reject(new HarmonyError(code, 'unread')) }
  const order = new CallOrder()
  const joining = order
    .run(
      async () => 'joined',
      () => refuseReplica(core),
    )
    .catch(error => error.code)
  expect(await Promise.all([joining, order.run(async () => 'next')])).toEqual([outcome, 'next'])
})
