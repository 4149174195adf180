/** REPL5 for a store that cannot be read. */
import { expect, it } from 'vitest'
import { HarmonyError } from '../../../src/base/errors.ts'
import { CallOrder } from '../../../src/core-ports/call-order.ts'
import { refuseReplica } from '../../../src/peer-core/replica-guard.ts'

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
