/** What a device shows between its admission and the end of its merge (STAGE7). */
import { expect, test } from 'vitest'
import { z } from 'zod'
import { simulate } from '../../../platform/simulation/cluster.ts'
import { collection } from '../../../src/app/collections/define.ts'
import type { Transaction } from '../../../src/index.ts'

const local = { consistency: 'local' } as const
const schema = z.object({ id: z.string(), rank: z.number() })
const collections = { notes: collection({ schema, key: 'id', indexes: { byRank: { on: ['rank'] } } }) }
const mutators = { count: async (tx: Transaction) => tx.put('count', (await tx.get<number>('count'))! + 1) }

test.each([
  ['nothing', 'stays on'],
  ['nothing', 'is killed'],
  ['a part', 'stays on'],
  ['a part', 'is killed'],
])('a device that has added %s, loses the quorum and %s shows its data', async (added, then) => {
  const cluster = simulate('merge screen')
  const device = (name: string) => cluster.peer(name, { collections, mutators })
  const [laptop, tablet] = [device('laptop'), device('tablet')]
  for (const peer of [laptop, tablet]) await peer.open()
  await cluster.run(async () => {
    await laptop.db.collections.notes.insert({ id: 'room', rank: -1 })
    await tablet.db.space('attic').put('box', 'books')
    await tablet.db.transaction(async tx => {
      tx.put('count', 1)
      for (let rank = 0; rank < 250; rank++) await tx.collections.notes.insert({ id: `n${rank}`, rank })
    })
  })
  const link = await cluster.run(laptop.db.cluster.share({ via: 'wss://app.example/signal' }))
  const lengths = new Set<number>()
  const show = () => {
    const notes = tablet.db.collections.notes.live({ index: 'byRank' })
    const count = tablet.db.live(['count'], read => read.get('count'))
    const box = tablet.db.space('attic').live(['box'], read => read.get('box'))
    for (const live of [notes, count, box]) live.subscribe(() => notes.current && lengths.add(notes.current.length))
    return () => [notes.current?.length, count.current, box.current]
  }
  let screen = show()
  tablet.db.cluster.join(link, { onConflict: 'merge' }).catch(() => {})
  while (tablet.db.cluster.status().merge !== 'adding') await cluster.advance(1)
  while (added === 'a part' && !(await cluster.run(laptop.db.collections.notes.get('n0')))) await cluster.advance(1)
  laptop.crash()
  await cluster.advance(40_000)
  if (then === 'is killed') {
    tablet.crash()
    await tablet.open()
    screen = show()
  }
  await cluster.run(tablet.db.mutate.count().kept)
  await cluster.advance(200)
  expect(screen()).toEqual([250, 2, 'books'])
  const last = await cluster.run(
    tablet.db.collections.notes.find({ index: 'byRank', reverse: true, limit: 120 }, local),
  )
  expect(last.map(({ rank }) => rank)).toEqual(Array.from({ length: 120 }, (_, at) => 249 - at))
  expect(await cluster.run(tablet.db.space('attic').get('box', local))).toBe('books')
  await laptop.open()
  await cluster.advance(20_000)
  expect([screen(), [...lengths]]).toEqual([
    [251, 2, 'books'],
    [250, 251],
  ])
  await cluster.run(tablet.db.put('count', 7))
  expect(screen()[1]).toBe(7)
})
