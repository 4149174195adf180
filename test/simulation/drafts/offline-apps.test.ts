/** Apps with `offline: true`: `db.draft` (D10, D11, D13), and reads without a quorum (D12). */

import { expect, test, vi } from 'vitest'
import { z } from 'zod'
import { coreOf } from '../../../platform/simulation/cluster.ts'
import { type SimulatedCluster, simulate } from '../../../platform/simulation/entry.ts'
import { HarmonyError } from '../../../src/base/errors.ts'
import {
  collection,
  convertField,
  type Database,
  type DatabaseEvent,
  type Draft,
  deriveFields,
  joinOnOpen,
  renameField,
} from '../../../src/index.ts'
import { deploy } from '../../support/next-release.ts'

let drawn = 0
const notes = collection({
  schema: z.object({
    id: z.string().default(() => `note ${++drawn}`),
    title: z.string().min(1),
    done: z.boolean().default(false),
  }),
  key: 'id',
  indexes: { byTitle: ['title'] },
})
const app = { collections: { notes }, offline: true }

const decided = (cluster: SimulatedCluster, drafts: readonly Draft[]) =>
  cluster.run(Promise.allSettled(drafts.map(({ committed }) => committed)))

test('D10 the caller knows the defaults of a draft, which hold after a crash and a merge', async () => {
  const cluster = simulate('alone, then shared')
  const [laptop, phone] = [cluster.peer('laptop', app), cluster.peer('phone', app)]
  const made = [(await laptop.open()).draft.notes.insert({ title: 'a' })]
  await decided(cluster, made)
  made.push((await phone.open()).draft.notes.put({ title: 'b' }))
  await cluster.run(made[1]!.kept)
  phone.crash()
  await phone.open()
  const link = await cluster.run(laptop.db.cluster.share({ via: 'wss://app.example/signal' }))
  await cluster.run(phone.db.cluster.join(link, { onConflict: 'merge' }))
  await cluster.run(phone.db.draft.notes.update(made[1]!.document.id, { done: true }).committed)
  expect(await cluster.run(laptop.db.collections.notes.find({ index: 'byTitle' }))).toEqual([
    made[0]!.document,
    { ...made[1]!.document, done: true },
  ])
})

test('D13 close commits the drafts of a lone database, and does not wait for one that hangs', async () => {
  const cluster = simulate('closing')
  const laptop = cluster.peer('laptop', { ...app, mutators: { hang: () => new Promise<void>(() => {}) } })
  const { draft, mutate } = await laptop.open()
  const drafts: Draft[] = [draft.notes.insert({ id: 'a', title: 'a' })]
  // One is being sent when the database closes.
  while (drafts[0]!.state === 'kept') await cluster.advance(0.1)
  for (let i = 0; i < 20; i++) drafts.push(draft.notes.update('a', { title: `${i}` }))
  drafts.push(draft.notes.update('absent', { done: true }), mutate.hang())
  const startMs = cluster.nowMs
  await laptop.close()
  expect(cluster.nowMs - startMs).toBeLessThan(5000)
  expect(drafts.map(({ state }) => state)).toEqual([...new Array(21).fill('committed'), 'refused', 'sending'])
  const db = await laptop.open()
  expect(db.drafts.current).toMatchObject([{ state: 'refused' }, { mutator: 'hang' }])
  expect(await cluster.run(db.collections.notes.get('a'))).toMatchObject({ title: '19' })
})

test('invalid input is refused at the call, and leaves no draft', async () => {
  const slow = collection({ schema: z.object({ id: z.string().refine(async () => true) }), key: 'id' })
  const ranges = collection({
    schema: z
      .object({ id: z.string().default('a'), from: z.number().default(0), to: z.number().default(0) })
      .refine(({ from, to }) => from <= to, { path: ['from'] }),
    key: 'id',
  })
  const cluster = simulate('invalid')
  const db = await cluster.peer('laptop', { collections: { notes, slow, ranges }, offline: true }).open()
  const { draft } = db
  const calls = [
    () => draft.notes.insert({ title: '' }),
    () => draft.notes.put(null as never),
    () => draft.notes.update('a', { title: '' }),
    () => draft.notes.update('a', { title: undefined as never }),
    () => draft.notes.update('a', { id: 'b' }),
    () => draft.notes.update('a', (() => ({})) as never),
    () => draft.slow.insert({ id: 'a' }),
  ]
  for (const call of calls) expect(call).toThrow(expect.objectContaining({ code: 'VALIDATION' }))
  expect(() => draft.notes.delete({} as never)).toThrow(expect.objectContaining({ code: 'INVALID_KEY' }))
  expect(db.drafts.current).toEqual([])
  // Whether this fits depends on the rest of the document.
  draft.ranges.insert({ to: 9 })
  await cluster.run(draft.ranges.update('a', { from: 5 }).committed)
})

test('updates of different fields both survive, and one of a deleted document is reported', async () => {
  const cluster = simulate('two devices')
  const events: DatabaseEvent[] = []
  const [a, b, c] = await cluster.peers(3, { ...app, onEvent: event => events.push(event) })
  for (const id of ['kept', 'gone']) await cluster.run(a!.db.draft.notes.insert({ id, title: id }).committed)
  await cluster.advance(500)
  cluster.isolate(c!.name)
  await cluster.run(a!.db.draft.notes.delete('gone').committed)
  cluster.isolate(b!.name)
  await cluster.advance(10_000)
  const list = c!.db.collections.notes.live()
  list.subscribe(() => {})
  const drafts = [
    b!.db.draft.notes.update('kept', { title: 'new' }),
    c!.db.draft.notes.update('gone', { title: 'lost' }),
    c!.db.draft.notes.update('kept', { done: true }),
  ]
  await cluster.advance(500)
  expect(list.current).toMatchObject([{ title: 'lost' }, { title: 'kept', done: true }])
  cluster.heal()
  await decided(cluster, drafts)
  await cluster.advance(500)
  expect(list.current).toEqual([{ id: 'kept', title: 'new', done: true }])
  const refused = { mutator: 'draft.notes.update', state: 'refused', args: { change: { title: 'lost' } } }
  expect(events.filter(({ type }) => type === 'refused')).toMatchObject([{ draft: refused }])
  expect(c!.db.drafts.current).toMatchObject([refused])
})

const old = z.object({ id: z.string(), name: z.string(), euros: z.number(), first: z.string(), last: z.string() })
const items1 = collection({ schema: old, key: 'id' })
const items2 = collection({
  schema: old
    .pick({ id: true, first: true, last: true })
    .extend({ title: z.string(), cents: z.number(), by: z.string(), stamp: z.number().default(() => ++drawn) }),
  key: 'id',
  migrations: {
    2: [
      convertField('name', (name: string) => name.trim()),
      renameField('name', 'title'),
      convertField('euros', (euros: number) => euros * 100),
      renameField('euros', 'cents'),
      deriveFields(['first', 'last'], ['by'], ({ first, last }) => ({ by: `${first} ${last}` })),
    ],
  },
})
const item = (id: string) => ({ id, name: 'lamp', euros: 1, first: 'A', last: 'B' })

test('D11 drafts of an old schema are migrated, and change only their own fields', async () => {
  const cluster = simulate('new schema')
  const [a, b, c] = await cluster.peers(3, { collections: { items: items1 }, offline: true })
  await cluster.run(a!.db.draft.items.insert(item('x')).committed)
  await cluster.advance(500)
  cluster.isolate(c!.name)
  await cluster.advance(10_000)
  const { items } = c!.db.draft
  items.insert(item('y'))
  items.update('x', { euros: 7 })
  items.update('x', { first: 'C' })
  await cluster.run(items.update('y', { name: ' desk ' }).kept)
  const upgraded = async (peer: typeof a) => {
    peer!.crash()
    deploy(peer!, { items: items2 })
    await peer!.open()
    return peer!.db as unknown as Database<{ items: typeof items2 }>
  }
  const newer = await upgraded(b)
  await b!.join()
  const { document } = await cluster.run(newer.collections.items.update('x', { title: 'from b' }))
  cluster.heal()
  const db = await upgraded(c)
  await c!.join()
  await decided(cluster, db.drafts.current!)
  expect(await cluster.run(db.collections.items.find())).toEqual([
    { ...document, cents: 700, first: 'C', by: 'C B' },
    { id: 'y', title: 'desk', cents: 100, first: 'A', last: 'B', by: 'A B', stamp: expect.any(Number) },
  ])
  expect(db.drafts.current).toEqual([])
})

test('D12 reads wait once for a lost quorum, and are linearizable again when it is back', async () => {
  const cluster = simulate('reads')
  const peers = await cluster.peers(3, app)
  const { db, name } = peers.find(peer => peer.db.cluster.status().role === 'follower')!
  const other = peers.find(peer => peer.db.cluster.status().role === 'leader')!.db
  const write = async (title: string): Promise<void> => {
    await other.put('k', title)
    await other.space('s').put('k', title)
    await other.collections.notes.put({ id: 'a', title })
  }
  const reads = [
    async () => (await db.collections.notes.find({ index: 'byTitle' }))[0]?.title,
    async () => (await db.collections.notes.get('a'))?.title,
    () => db.get('k'),
    () => db.space('s').get('k', { timeoutMs: 5000 }),
    async () => (await db.scan().toArray())[0]?.value,
    async () => (await db.snapshot()).get('k'),
  ]
  for (const [i, first] of reads.entries()) {
    await cluster.run(write(`${i}`))
    for (const read of [...reads].reverse()) expect(await cluster.run(read)).toBe(`${i}`)
    cluster.isolate(name)
    const startMs = cluster.nowMs
    for (const read of [first, ...reads]) expect(await cluster.run(read)).toBe(`${i}`)
    expect(cluster.nowMs - startMs).toBeLessThan(1600)
    const soon = { timeoutMs: 200 }
    await expect(cluster.run(db.get('k', { ...soon, consistency: 'linearizable' }))).rejects.toThrow()
    await expect(cluster.run(db.transaction(tx => tx.get('k'), soon))).rejects.toThrow()
    cluster.heal()
    while (db.cluster.status().health !== 'ok') await cluster.advance(200)
    await cluster.advance(1000)
  }
})

test('D12 a new device shows its draft at once, but reads nothing before it has met its room', async () => {
  const cluster = simulate('first start')
  const phone = cluster.peer('phone', app)
  const db = await phone.open()
  await cluster.run(joinOnOpen(coreOf(phone), { room: 'r', secret: 'hs1_simulationsimulationsimulation' }))
  const startMs = cluster.nowMs
  const { document } = db.draft.notes.insert({ title: 'a' })
  expect(await cluster.run(db.collections.notes.live().ready)).toEqual([document])
  expect(cluster.nowMs - startMs).toBeLessThan(100)
  await expect(cluster.run(db.collections.notes.find())).rejects.toMatchObject({ code: 'NO_QUORUM' })
})

test('D12 a read that is refused at once for lack of a quorum is answered locally', async () => {
  const cluster = simulate('refused read')
  const peer = cluster.peer('laptop', app)
  const db = await peer.open()
  await cluster.run(db.put('a', 1))
  const read = vi.spyOn(coreOf(peer), 'getMany')
  const refusedWith = (code: HarmonyError['code']) => {
    read.mockImplementationOnce(() => {
      throw new HarmonyError(code, 'refused')
    })
    return cluster.run(db.getMany(['a', 'b']))
  }
  expect(await refusedWith('NO_QUORUM')).toEqual([1, undefined])
  expect(read.mock.lastCall![1]).toMatchObject({ consistency: 'local' })
  await expect(refusedWith('CORRUPT')).rejects.toMatchObject({ code: 'CORRUPT' })
})
