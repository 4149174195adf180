/** Live results of guests: beside their drafts, and within a part of a collection. */
import { afterEach, expect, it } from 'vitest'
import { z } from 'zod'
import { collection, defineRules } from '../../../platform/node/entry.ts'
import type { Database, Transaction } from '../../../src/api/types.ts'
import { strict, withAnyArgs } from '../../support/open-rules.ts'
import { until } from '../../support/waiting.ts'
import { startHost, type TestHost } from './guest-kit.ts'

let host: TestHost
afterEach(() => host.close())

const orders = collection({
  schema: z.object({ id: z.string(), owner: z.string(), item: z.string() }),
  key: 'id',
  indexes: { byOwner: ['owner'] },
})
const collections = { orders }
type Shop = Database<typeof collections>
type InShop = Transaction<typeof collections>

const calls = {
  order: (tx: InShop, id: string) => tx.collections.orders.insert({ id, owner: tx.who.id, item: 'lamp' }),
  change: (tx: InShop, id: string) => tx.collections.orders.update(id, { item: 'table' }),
}
const rules = defineRules({
  ...strict,
  version: 1,
  collections,
  calls: withAnyArgs(calls),
  read: who => [{ orders: { byOwner: [who.id] } }],
  write: { notes: { prefix: 'note', allow: () => true } },
  guests: { limits: { requestsPerSecond: 1000, writesPerSecond: 1000 } },
})

async function shop() {
  host = await startHost(rules)
  const guest = await host.guest(calls as never, collections)
  const mutate = guest.mutate as unknown as Record<keyof typeof calls, (id: string) => { committed: Promise<unknown> }>
  return {
    guest,
    mutate,
    me: guest.cluster.status().guest!.id,
    member: (host.db as unknown as Shop).collections.orders,
  }
}

it('a list has its documents after the drafts that showed them are committed', async () => {
  const { guest, mutate, me, member } = await shop()
  const list = guest.collections.orders.live({ index: 'byOwner', eq: [me] })
  await list.ready
  const lengths: number[] = []
  list.subscribe(found => void lengths.push(found!.length))
  for (const id of ['a', 'b']) await mutate.order(id).committed
  for (const id of ['a', 'b']) await mutate.change(id).committed
  await member.insert({ id: 'c', owner: me, item: 'chair' })
  await until(() => list.current!.some(({ id }) => id === 'c'), 'the last order is shown')
  expect(list.current).toEqual(await member.find())
  expect(lengths).toEqual(lengths.toSorted())
})

it('liveOne follows a document while it is readable, and shows a closed one as absent', async () => {
  const { guest, me, member } = await shop()
  await member.insert({ id: 'a', owner: me, item: 'lamp' })
  await member.insert({ id: 'a\0', owner: 'bob', item: 'closed' })
  await member.insert({ id: 'b', owner: 'bob', item: 'closed' })
  const [own, closed] = [guest.collections.orders.liveOne('a'), guest.collections.orders.liveOne('b')]
  expect(await own.ready).toMatchObject({ item: 'lamp' })
  expect(await closed.ready).toBeNull()
  const items: unknown[] = []
  for (const one of [own, closed]) one.subscribe(order => void items.push(order?.item))

  await member.update('a', { item: 'table' })
  await until(() => own.current?.item === 'table', 'the change is shown')
  await member.update('a', { owner: 'bob', item: 'closed' })
  await until(() => own.current === null, 'the order is gone')
  await member.update('b', { owner: me, item: 'gift' })
  await until(() => closed.current?.item === 'gift', 'the gift is shown')
  expect(items).not.toContain('closed')
})

it('a query for one id tells no more of a closed document than get does', async () => {
  const { guest, me, member } = await shop()
  await member.insert({ id: 'a', owner: me, item: 'lamp' })
  await member.insert({ id: 'b', owner: 'bob', item: 'closed' })
  const only = (id: string) => ({ gte: id, lte: id })
  for (const [id, count] of Object.entries({ a: 1, b: 0, c: 0 })) {
    expect(await guest.collections.orders.find(only(id))).toHaveLength(count)
    expect(await guest.collections.orders.count(only(id))).toBe(count)
    await guest.transaction(async tx => tx.put('note', await tx.collections.orders.count(only(id))))
    expect(await host.db.get('note')).toBe(count)
  }
  await expect(guest.collections.orders.find({ gte: 'a', lte: 'b' })).rejects.toMatchObject({ code: 'FORBIDDEN' })

  const tx = await guest.begin()
  tx.put('note', await tx.collections.orders.count(only('a')))
  await member.update('a', { item: 'table' })
  await expect(tx.commit()).rejects.toMatchObject({ code: 'CONFLICT' })
})

it('live results go on after a draft that writes a key which its guest may not read', async () => {
  const tell = (tx: Transaction, text: string): void => tx.put(['mail', text], true)
  host = await startHost({ ...strict, version: 1, read: () => [['news']], calls: withAnyArgs({ tell }) })
  const guest = await host.guest({ tell })
  const news = guest.live(['news'], state => state.get('news'))
  news.subscribe(() => {})
  await news.ready
  await guest.mutate.tell('hello').committed
  await host.db.put('news', 1)
  await until(() => news.current === 1, 'the news are shown')
})
