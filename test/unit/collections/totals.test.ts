/** Totals: their declaration and types, changes of the app, migrations, files and merges. */
import { describe, expect, expectTypeOf, it, vi } from 'vitest'
import { z } from 'zod'
import { convertDocument, openDatabase as openInNode } from '../../../platform/node/entry.ts'
import { coreOf, simulate } from '../../../platform/simulation/cluster.ts'
import type { CollectionDefinitions, Transaction } from '../../../src/api/types.ts'
import { createDatabase } from '../../../src/app/assembly/create-database.ts'
import { collection } from '../../../src/app/collections/define.ts'
import { collectionLayer } from '../../../src/app/collections/layer.ts'
import { sumKeyOf } from '../../../src/app/collections/totals/shares.ts'
import { encodeKey } from '../../../src/kv/encoding/key.ts'
import { encodeValue } from '../../../src/kv/encoding/value-encode.ts'
import type { Core } from '../../../src/kv/ports/ports.ts'
import { codeOf } from '../../support/outcomes.ts'
import { onDevice } from './device.ts'

const schema = z.object({ id: z.number(), sku: z.string(), count: z.number() })
const plain = collection({ schema, key: 'id' })
const upTo = (max: number) =>
  collection({ schema, key: 'id', totals: { stock: { by: ['sku'], sum: 'count', min: 0, max } } })
const line = (id: number, count: number, sku = 'lamp') => ({ id, sku, count })

it.each([
  [['sku'], 'totals by name'],
  [{ stock: ['sku'] }, 'totals.stock must be an object'],
  [{ stock: { by: 'sku' } }, 'such as ["sku"]'],
  [{ stock: { by: [1] } }, 'totals.stock.by'],
  [{ stock: { sum: 1 } }, 'totals.stock.sum'],
  [{ stock: { max: 0.5 } }, 'totals.stock.max must be a safe integer'],
  [{ stock: { min: 2 }, other: { max: 1n } }, 'greater than its max'],
  [{ stock: { limit: 1 } }, 'limit'],
])('the declaration %o is refused', (totals, message) => {
  expect(() => collectionLayer({ lines: { ...plain, totals } as never })).toThrow(message)
})

onDevice('groups have arrays, missing values or no fields, and sums have the type of their field', async ({ open }) => {
  const posts = collection({
    schema: z.object({
      id: z.number(),
      tags: z.array(z.string()),
      day: z.date().optional(),
      wei: z.bigint().optional(),
    }),
    key: 'id',
    totals: { all: {}, tagged: { by: ['tags'] }, daily: { by: ['day', 'tags'], sum: 'wei', max: 2n ** 70n } },
  })
  const list = open({ posts }).collections.posts
  const day = new Date(5)
  expect([await list.total('all'), await list.total('daily', [day, 'x'])]).toEqual([0, 0n])
  await list.insert({ id: 1, tags: ['x', 'y', 'x'], day, wei: 2n ** 70n })
  await list.insert({ id: 2, tags: ['x'], day })
  await list.insert({ id: 3, tags: [], wei: 1n })
  const counts = [
    list.total('all'),
    list.total('tagged', ['x']),
    list.total('tagged', ['y']),
    list.total('tagged', [null]),
  ]
  expect(await Promise.all(counts)).toEqual([3, 2, 1, 1])
  expect([await list.total('daily', [day, 'x']), await list.total('daily', [null, null])]).toEqual([2n ** 70n, 1n])
  expect(await codeOf(list.update(2, { wei: 1n }))).toBe('BOUND')
  expect(await codeOf(list.update(2, { wei: -(2n ** 9000n) }))).toBe('VALIDATION')

  expectTypeOf(list.total('all')).resolves.toEqualTypeOf<number>()
  expectTypeOf(list.liveTotal('daily', [day, 'x']).current).toEqualTypeOf<bigint | undefined>()
  // @ts-expect-error: no such total
  await expect(list.total('none')).rejects.toThrow('it has "all", "tagged", "daily"')
  // @ts-expect-error: a value is missing
  await expect(list.total('daily', [day])).rejects.toThrow('a value for day and tags')
  // @ts-expect-error: values are a list
  expect(() => list.liveTotal('tagged', 'x')).toThrow('takes a list')
  // @ts-expect-error: only numbers can be summed
  collection({ schema, key: 'id', totals: { wrong: { sum: 'sku' } } })
  // @ts-expect-error: no such field
  collection({ schema, key: 'id', totals: { wrong: { by: ['color'] } } })
})

onDevice('a fraction is refused, and one from before is reported', async ({ open, events, pause }) => {
  await open({ lines: plain }).collections.lines.insert(line(1, 0.5))
  const { lines } = open({ lines: upTo(9) }).collections
  await expect(lines.insert(line(2, 1.5))).rejects.toMatchObject({ code: 'VALIDATION', issues: [{ path: ['count'] }] })
  await lines.insert(line(2, 2))
  await pause()
  expect(events).toMatchObject([{ type: 'error', error: { message: expect.stringContaining('the document 1 as 0') } }])
  await lines.update(1, { count: 1 })
  expect(await lines.total('stock', ['lamp'])).toBe(3)
})

onDevice('an emptied group leaves no row', async ({ open, rowsIn, stored }) => {
  const { lines } = open({ lines: upTo(9) }).collections
  await lines.insert(line(1, 2))
  const { number } = (await stored()).totals![0]!
  expect(await rowsIn(number)).toBe(2)
  await lines.delete(1)
  expect(await rowsIn(number)).toBe(0)
})

onDevice('K10 of several calls on one document, only the one that crosses a bound fails', async ({ open }) => {
  const { lines } = open({ lines: upTo(9) }).collections
  const calls = [lines.insert(line(1, 1)), ...[2, 50, 3].map(count => lines.update(1, { count }))]
  expect(await Promise.all(calls.map(codeOf))).toEqual(['done', 'done', 'BOUND', 'done'])
})

onDevice('a repeated write counts once, also at the bound', async ({ open }) => {
  const { lines } = open({ lines: upTo(9) }).collections
  for (const _ of [1, 2]) await lines.insert(line(1, 9), { idempotencyKey: 'once' })
  expect(await lines.total('stock', ['lamp'])).toBe(9)
})

onDevice('SUM3 a new bound holds from the first write, and a change towards it passes', async ({ open }) => {
  const before = open({ lines: plain })
  const { version } = await before.collections.lines.insert(line(1, 20))
  const db = open({ lines: upTo(9) })
  const { lines } = db.collections
  const first = [lines.insert(line(2, 1)), db.transaction(tx => tx.collections.lines.insert(line(3, 1)))]
  expect(await Promise.all(first.map(codeOf))).toEqual(['BOUND', 'BOUND'])
  await lines.update(1, { count: 15 })
  expect(await lines.total('stock', ['lamp'])).toBe(15)
  // SUM6: that state has no such total.
  expect(await (await db.at(version)).collections.lines.total('stock', ['lamp'])).toBe(20)
})

onDevice('SUM5 the app that was opened last sets the bounds, and each keeps its own', async ({ open, pause }) => {
  const [small, large, unaware] = [upTo(5), upTo(9), plain].map(lines => open({ lines }).collections.lines)
  const allowed = async (count: number) => {
    const outcomes: unknown[] = []
    for (const app of [small!, large!, unaware!]) {
      outcomes.push(await codeOf(app.put(line(1, count))))
      await large!.delete(1)
    }
    return outcomes
  }
  await small!.insert(line(1, 5))
  await small!.count()
  await large!.update(1, { count: 9 })
  await pause()
  await large!.delete(1)
  expect(await allowed(9)).toEqual(['BOUND', 'done', 'done'])
  await open({ lines: upTo(2) }).collections.lines.count()
  await pause()
  expect(await allowed(3)).toEqual(['BOUND', 'BOUND', 'BOUND'])
})

onDevice('SUM5 an app that stays open sets the bounds of a space only once', async ({ open, pause }) => {
  const [before, after, unaware] = [upTo(9), upTo(2), plain].map(lines => open({ lines }))
  await before!.space('shop').collections.lines.insert(line(1, 1))
  await before!.space('shop').collections.lines.count()
  await after!.space('shop').collections.lines.count()
  await pause()
  // The database forgets its handle of the space.
  for (let i = 0; i < 100; i++) before!.space(i)
  await before!.space('shop').collections.lines.count()
  await pause()
  for (const app of [before!, unaware!])
    expect(await codeOf(app.space('shop').collections.lines.insert(line(2, 5)))).toBe('BOUND')
})

it('SUM1 64 callers on three peers fill one bounded group without a conflict', async () => {
  const cluster = simulate('crowd')
  const peers = await cluster.peers(3, { collections: { lines: upTo(100) } })
  await cluster.run(peers[0]!.db.collections.lines.insert(line(0, 0)))
  for (const { db } of peers) await cluster.run(db.collections.lines.count())
  const writes = peers.map(peer => vi.spyOn(coreOf(peer), 'write'))
  const call = async (caller: number): Promise<string[]> => {
    const { db } = peers[caller % 3]!
    const inserted = await codeOf(db.collections.lines.insert(line(100 + caller, 1)))
    return [inserted, await codeOf(db.transaction(tx => tx.collections.lines.insert(line(200 + caller, 1))))]
  }
  const outcomes = (await cluster.run(Promise.all(Array.from({ length: 64 }, (_, caller) => call(caller))))).flat()
  expect(['done', 'BOUND'].map(code => outcomes.filter(one => one === code).length)).toEqual([100, 28])
  expect(writes.flatMap(({ mock }) => mock.calls)).toHaveLength(128)
})

describe('a new version of the schema', () => {
  const renamed = collection({
    schema: z.object({ id: z.number(), sku: z.string(), pieces: z.number().min(0) }),
    key: 'id',
    migrations: {
      2: [convertDocument(({ count, ...rest }: ReturnType<typeof line>) => ({ ...rest, pieces: 2 * count }))],
    },
    totals: { stock: { by: ['sku'], sum: 'pieces', min: 0, max: 9 } },
  })

  onDevice('removes totals that it does not declare, and their rows', async ({ open, pause, stored, rowsIn }) => {
    await open({ lines: upTo(5) }).collections.lines.insert(line(1, 5))
    const { number } = (await stored()).totals![0]!
    await open({ lines: { ...plain, migrations: { 2: [] } } }).collections.lines.insert(line(2, 100))
    await pause()
    expect([(await stored()).totals, await rowsIn(number)]).toEqual([undefined, 0])
  })

  onDevice('has the totals of the migrated documents at once', async ({ open, pause }) => {
    await open({ lines: upTo(5) }).collections.lines.insert(line(1, 4))
    const { lines } = open({ lines: renamed }).collections
    const live = lines.liveTotal('stock', ['lamp'])
    const shown = new Set<unknown>()
    const stop = live.subscribe(sum => shown.add(sum))
    const calls = [lines.total('stock', ['lamp']), codeOf(lines.insert({ id: 2, sku: 'lamp', pieces: 2 }))]
    expect(await Promise.all(calls)).toEqual([8, 'BOUND'])
    await lines.insert({ id: 2, sku: 'lamp', pieces: 1 })
    await pause()
    expect([...shown]).toEqual([undefined, 8, 9])
    stop()
  })

  onDevice('keeps writes waiting until a document that cannot be migrated is deleted', async ({ open }) => {
    await open({ lines: plain }).collections.lines.insert(line(1, -1))
    const { lines } = open({ lines: renamed }).collections
    const insert = () => lines.insert({ id: 2, sku: 'lamp', pieces: 2 }, { timeoutMs: 8000 })
    await expect(insert()).rejects.toMatchObject({
      code: 'TIMEOUT',
      maybeCommitted: false,
      message: expect.stringContaining('"stock"'),
    })
    await lines.delete(1)
    await insert()
    expect(await lines.total('stock', ['lamp'])).toBe(2)
  })
})

onDevice('spaces have their own totals, also in one transaction, and in a prepared one', async ({ open }) => {
  const db = open({ lines: upTo(9) })
  const shop = db.space('shop')
  const move = async (tx: Transaction<{ lines: ReturnType<typeof upTo> }>, id: number, count: number) => {
    await tx.collections.lines.insert(line(id, -count))
    await tx.in(shop).collections.lines.insert(line(id, count))
  }
  await db.collections.lines.insert(line(0, 5))
  await db.transaction(tx => move(tx, 1, 3))
  expect(await codeOf(db.transaction(tx => move(tx, 2, 3)))).toBe('BOUND')
  const tx = await db.begin()
  await move(tx, 3, 1)
  await db.prepared.commit((await tx.prepare()).id)
  expect(await Promise.all([db, shop].map(one => one.collections.lines.total('stock', ['lamp'])))).toEqual([1, 4])
})

for (const format of ['binary', 'jsonl'] as const) {
  onDevice(`an export (${format}) has totals and bounds`, async ({ open }) => {
    const lines = collection({ schema, key: 'id', totals: { stock: { by: ['sku'], sum: 'count', max: 9n } } })
    const source = open({ lines }).space('source')
    for (const id of [1, 2]) await source.collections.lines.insert(line(id, 4))
    const unaware = open({ lines: plain }).space('copy')
    await unaware.import(source.export({ format }))
    expect(await codeOf(unaware.collections.lines.insert(line(3, 2)))).toBe('BOUND')
    await unaware.collections.lines.insert(line(3, 1))
    expect(await open({ lines }).space('copy').collections.lines.total('stock', ['lamp'])).toBe(9)
  })
}

it('a merge keeps the bounds of the room, whatever the order of the documents', async () => {
  const cluster = simulate('merge')
  const [room, phone] = ['room', 'phone'].map(name => cluster.peer(name, { collections: { lines: upTo(9) } }))
  for (const peer of [room!, phone!]) await peer.open()
  await room!.join()
  await cluster.run(room!.db.collections.lines.insert(line(0, 7, 'desk')))
  const own = [line(4, 5), line(1, -3), line(2, 3, 'desk'), line(3, 1, 'desk')]
  for (const one of own) await cluster.run(phone!.db.collections.lines.insert(one))
  await cluster.run(phone!.enter({ onConflict: 'merge' }), 20_000)
  await cluster.run(async () => {
    const conflicts: unknown[] = []
    for await (const conflict of phone!.db.cluster.conflicts()) conflicts.push(conflict)
    expect(conflicts).toMatchObject([{ code: 'BOUND', id: 2 }])
    const { lines } = room!.db.collections
    expect([await lines.total('stock', ['lamp']), await lines.total('stock', ['desk'])]).toEqual([2, 8])
  })
})

it('a live total counts drafts without a quorum, and one that has lost its place is refused later', async () => {
  const cluster = simulate('offline')
  const collections = { lines: upTo(9) }
  const add = (tx: Transaction<typeof collections>, one: ReturnType<typeof line>) => tx.collections.lines.insert(one)
  const [away, other] = await cluster.peers(3, { collections, mutators: { add } })
  await cluster.run(away!.db.collections.lines.insert(line(0, 2)))
  await cluster.advance(20_000)
  const live = away!.db.collections.lines.liveTotal('stock', ['lamp'])
  live.subscribe(() => {})
  cluster.partition(['p0'], ['p1', 'p2'])
  const drafts = [line(1, 3), line(2, 4)].map(one => codeOf(away!.db.mutate.add(one).committed))
  await cluster.advance(10_000)
  expect(live.current).toBe(9)
  await cluster.run(other!.db.collections.lines.insert(line(3, 1)))
  cluster.heal()
  expect(await cluster.run(Promise.all(drafts))).toEqual(['done', 'REFUSED'])
  await cluster.advance(1000)
  expect(live.current).toBe(6)
})

it('counts a sum as one key of a transaction, however many documents change it', async () => {
  await using db = await openInNode({ name: 'totals', storage: 'memory', collections: { lines: upTo(10_000) } })
  const lines = Array.from({ length: 4999 }, (_, id) => line(id, 1))
  await db.transaction(tx => Promise.all(lines.map(one => tx.collections.lines.insert(one))))
  expect(await db.collections.lines.count()).toBe(4999)
})

onDevice('a stored sum that is no integer is reported as damage', async ({ open, stored, putRow }) => {
  const { lines } = open({ lines: upTo(9) }).collections
  await lines.insert(line(1, 4))
  await putRow(sumKeyOf((await stored()).totals![0]!.number, encodeKey('lamp')), encodeValue('4'))
  expect(await codeOf(lines.total('stock', ['lamp']))).toBe('CORRUPT')
})

it('a merge by an app without the collection waits for a total, and keeps its bounds', async () => {
  const cluster = simulate('merge')
  const [room, phone] = [cluster.peer('room'), cluster.peer('phone')]
  const appOn = <C extends CollectionDefinitions>(core: Core, collections: C) =>
    createDatabase<C>(core, undefined, { collections: collectionLayer(collections) }).collections
  for (const peer of [room, phone]) await peer.open()
  await room.join()
  const core = coreOf(room)
  const { lines } = appOn(core, { lines: plain })
  await cluster.run(lines.insert(line(0, 7)))
  await cluster.run(appOn(coreOf(phone), { lines: plain }).lines.insertMany([line(1, 3), line(2, 1)]))
  // This app adds the total to the catalog, and stalls before it has counted a document.
  const stalled = Object.create(core, { scan: { value: () => new Promise(() => {}) } })
  await cluster.run(appOn(stalled, { lines: upTo(9) }).lines.get(0))
  await cluster.advance(1000)
  const merged = phone.enter({ onConflict: 'merge' })
  await cluster.advance(5000)
  expect(await cluster.run(lines.count())).toBe(1)

  const counting = appOn(core, { lines: upTo(9) }).lines
  await cluster.run(counting.get(0))
  await cluster.run(merged, 60_000)
  expect(await cluster.run(lines.find())).toEqual([line(0, 7), line(2, 1)])
  expect(await cluster.run(counting.total('stock', ['lamp']))).toBe(8)
})
