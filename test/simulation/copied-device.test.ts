/** Two devices of a room with a witness run with copies of one store. */
import { expect, test } from 'vitest'
import type { Database, NoNames, Transaction } from '../../src/api/types.ts'
import { witnessWorld } from './witness-world.ts'

const mutators = { add: async (tx: Transaction, n: number) => tx.put('sum', ((await tx.get<number>('sum')) ?? 0) + n) }

test.each([
  ['on', 2],
  ['off', 1],
])('both commit their drafts while a third device is %s', async (third, ids) => {
  const w = await witnessWorld('copied', { mutators } as never)
  const old = await w.join('old')
  await w.cluster.advance(5000)
  if (third === 'off') w.laptop.crash()
  w.cluster.world.process('new').disk.copyFrom(w.cluster.world.process('old').disk)
  const both = [old, await w.open('new')].map(({ db }) => db as unknown as Database<NoNames, { add: number }>)
  for (const [n, db] of [...both, ...both].entries()) {
    db.mutate.add(10 ** n)
    await w.cluster.advance(40_000)
  }
  expect(both.map(db => db.drafts.current!.length)).toEqual([0, 0])
  expect(await w.run((await w.join('other')).db.get('sum'))).toBe(1111)
  expect(new Set(both.map(db => db.cluster.status().self)).size).toBeGreaterThanOrEqual(ids)
})
