/** A commit takes a right away, and the guest acts before the rule `read` has run again. */

import { expect, test } from 'vitest'
import { z } from 'zod'
import { collection } from '../../../platform/node/entry.ts'
import { simulate } from '../../../platform/simulation/cluster.ts'
import { defineRules } from '../../../src/hosting/sync/rules/typed-rules.ts'
import { strict } from '../../support/open-rules.ts'
import { sleepIn } from '../../support/virtual-time.ts'
import { GuestWorld } from '../guests/guest-world.ts'

const collections = {
  sales: collection({
    schema: z.object({ id: z.number(), amount: z.number() }),
    key: 'id',
    totals: { sold: { sum: 'amount', max: 9_000 } },
  }),
}

async function start() {
  const cluster = simulate('late rights')
  const [peer] = await cluster.peers(1, { collections })
  const world = new GuestWorld(cluster, 'late rights')
  const rules = defineRules({
    ...strict,
    version: 1,
    collections,
    async read(_, read) {
      if (!(await read.get('revoked'))) return [['note'], { sales: true }]
      await sleepIn(cluster, 500)
      return []
    },
    calls: {
      sell: { args: z.number(), run: (tx, amount) => tx.collections.sales.put({ id: amount, amount }).then(() => {}) },
    },
  })
  await cluster.run(world.serve(peer!, rules))
  const { db } = await cluster.run(world.guest(collections))
  return { cluster, db, revoke: () => cluster.run(peer!.db.put('revoked', true)) }
}

test('U13 an older snapshot is refused', async () => {
  const { cluster, db, revoke } = await start()
  const snapshot = await cluster.run(db.snapshot())
  await cluster.run(snapshot.get(['note', 1]))
  await revoke()
  await expect(cluster.run(snapshot.get(['note', 2]))).rejects.toMatchObject({ code: 'FORBIDDEN' })
})

test('SUM8 the refusal of a total has no amount', async () => {
  const { cluster, db, revoke } = await start()
  const sell = (amount: number) => cluster.run(db.call['sell']!(amount).catch((error: Error) => error.message))
  await sell(4_321)
  const withRight = await sell(5_000)
  await revoke()
  const atOnce = await sell(5_000)
  await cluster.advance(2_000)
  expect(atOnce).toBe(await sell(5_000))
  expect(atOnce).not.toBe(withRight)
})
