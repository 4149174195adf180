/** Two devices of a room with a witness run with copies of one store. */
import { expect, test } from 'vitest'
import type { Database, NoNames, Transaction } from '../../../src/api/types.ts'
import { witnessWorld } from './witness-world.ts'

const mutators = { add: async (tx: Transaction, n: number) => tx.put('sum', ((await tx.get<number>('sum')) ?? 0) + n) }

test.each(['on', 'off'])('both commit their drafts while a third device is %s', async third => {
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
  expect(new Set(both.map(db => db.cluster.status().self)).size).toBe(2)
  expect(await w.run((await w.join('other')).db.get('sum'))).toBe(1111)
})

test.each([20, 300, 1200])(
  'copies that meet only at the witness stop deposing each other: %i ms',
  async roundTripMs => {
    const w = await witnessWorld('rivals')
    w.cluster.world.network.configure({ delayMsMin: roundTripMs / 2, delayMsMax: roundTripMs / 2 })
    await w.cluster.advance(5000)
    w.cluster.world.process('new').disk.copyFrom(w.cluster.world.process('laptop').disk)
    const { self } = w.laptop.db.cluster.status()
    const both = [w.laptop, await w.open('new')]
    const terms = () => both.map(({ db }) => db.cluster.status().term)
    await w.cluster.advance(60_000)
    const settled = terms()
    for (const [n, { db }] of [...both, ...both].entries()) {
      await w.run(db.put('n', n))
      await w.cluster.advance(10_000)
    }
    expect(terms()).toEqual(settled)
    expect(both.filter(({ db }) => db.cluster.status().self === self)).toHaveLength(1)
  },
)

test('a copy keeps its data through a crash at any step to its new id, and can lead', async () => {
  for (let steps = 0, hasNewId = false; !hasNewId; steps++) {
    const w = await witnessWorld('renamed')
    const { world } = w.cluster
    const old = await w.join('old')
    await w.cluster.advance(5000)
    world.process('new').disk.copyFrom(world.process('old').disk)
    const events: string[] = []
    const copy = w.cluster.peer('new', { onEvent: ({ type }) => void events.push(type) })
    await copy.open()
    for (let ms = 0; !events.includes('paused') && ms < 5000; ms++) await w.cluster.advance(1)
    expect(events).toContain('paused')
    await w.cluster.advance(steps)
    hasNewId = copy.db.cluster.status().self !== old.db.cluster.status().self
    const { self } = copy.db.cluster.status()
    for (const process of [copy, old, w.laptop, w.witness]) process.crash()
    await copy.open()
    if (hasNewId) expect(copy.db.cluster.status().self).toBe(self)
    expect(await w.run(copy.db.get('note', { consistency: 'local' }))).toBe('milk')
    await w.run(w.witness.start())
    await w.ready(copy)
    await w.run(copy.db.put('note', 'tea'))
  }
})
