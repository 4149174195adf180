/** A device brings its own data into a room as a member with a login (`onConflict: 'merge'`). */

import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { z } from 'zod'
import {
  collection,
  type Database,
  type DatabaseEvent,
  generateSecret,
  type MergeConflict,
  type Op,
  openDatabase,
} from '../../../platform/node/entry.ts'
import { createHost } from '../../../platform/node/hosting/entry.ts'
import type { Rules } from '../../../src/hosting/sync/rules/rules.ts'
import type { CoreTransaction } from '../../../src/kv/database/transaction/transaction.ts'
import { type TemporaryFolder, temporaryFolder } from '../cli-kit.ts'
import { startHost, type TestHost } from '../guests/guest-kit.ts'

const collections = {
  boards: collection({
    schema: z.object({ id: z.string(), slug: z.string() }),
    key: 'id',
    indexes: { slug: { on: ['slug'], unique: true } },
  }),
  cards: collection({
    schema: z.object({ id: z.number(), board: z.string(), after: z.number().optional() }),
    key: 'id',
    references: { board: 'boards', after: 'cards' },
  }),
}
type App = Database<typeof collections>

const rules: Rules = {
  version: 1,
  strict: true,
  members: { write: 'allow' },
  collections,
  authenticate: async sub => ({ sub, expiresMs: Date.now() + 3_600_000 }),
  access: who => (who.id === 'token:guest' ? 'guest' : 'member'),
  write: {
    roles: { prefix: ['role'], allow: () => 'ask the owner' },
    answers: { prefix: ['answer'], allow: async (_who, _change, read) => (await read.get(['question'])) !== undefined },
  },
}

let host: TestHost
let folder: TemporaryFolder

const onDevice = (more: object = {}): Promise<App> =>
  openDatabase({ name: 'app', storage: { dir: folder.in('app') }, collections, ...more })
const enter = (user: string, onConflict?: 'merge') =>
  onDevice({ cluster: { guest: host.address, token: () => user, onConflict } })
const items = (count: number): Op[] =>
  Array.from({ length: count }, (_, n) => ({ type: 'put', key: ['item', n], value: n }))
const itemsIn = async (db: Pick<Database, 'scan'>) => (await db.scan({ prefix: 'item' }).toArray()).length

async function conflictsOf(db: App): Promise<MergeConflict[]> {
  const all: MergeConflict[] = []
  for await (const conflict of db.cluster.conflicts()) all.push(conflict)
  return all
}

async function fill(write: (db: App) => Promise<unknown>): Promise<void> {
  await using db = await onDevice()
  await write(db)
}

beforeEach(() => {
  folder = temporaryFolder()
})
afterEach(async () => {
  await host?.close()
  folder.remove()
})

test('OWN1: what the room lacks is added under the rules, and the rest is kept as conflicts', async () => {
  host = await startHost(rules)
  const room = host.db as unknown as App
  await room.batch(['same', 'title'].map(key => ({ type: 'put', key, value: 'theirs' })))
  await room.collections.boards.insert({ id: 'theirs', slug: 'taken' })
  await fill(async db => {
    await db.batch(items(250))
    await db.transaction(async tx => {
      for (const key of ['answer', 'question', 'role', 'title']) tx.put(key, 'mine')
      tx.put('same', 'theirs')
      tx.put('large', new Uint8Array(600_000))
      tx.schedule('remind', 7, { id: 'later', atMs: 5 })
      tx.in(db.space('notes')).put('note', 1)
      for (const [id, slug] of Object.entries({ mine: 'free', twin: 'taken' }))
        await tx.collections.boards.insert({ id, slug })
      await tx.collections.cards.insert({ id: 2, board: 'mine' })
      await tx.collections.cards.insert({ id: 1, board: 'mine', after: 2 })
      await tx.collections.cards.insert({ id: 3, board: 'twin' })
    })
  })
  await expect(enter('ada')).rejects.toMatchObject({ code: 'ROOM_CONFLICT' })
  {
    await using db = await enter('ada', 'merge')
    expect([db.cluster.status().merge, await itemsIn(db), await itemsIn(room)]).toEqual([undefined, 250, 250])
    expect(await room.getMany(['answer', 'role', 'title'])).toEqual(['mine', undefined, 'theirs'])
    expect((await room.collections.cards.find()).map(({ id }) => id)).toEqual([1, 2])
  }
  await using db = await enter('ada')
  const conflicts = await conflictsOf(db)
  const shown = conflicts.map(({ space = [], key, collection, id, timer, code }) =>
    [...space, key ?? timer ?? `${collection} ${id}`, code].join(' '),
  )
  expect(shown.sort()).toEqual([
    'boards twin UNIQUE',
    'cards 3 ABSENT',
    'large TOO_LARGE',
    'later FORBIDDEN',
    'notes note FORBIDDEN',
    'role FORBIDDEN',
    'title EXISTS',
  ])
  const role = { key: ['role'], value: 'mine', message: expect.stringContaining('ask the owner') }
  const timer = { timer: 'later', value: { name: 'remind', args: 7, atMs: 5 } }
  expect(conflicts).toEqual(expect.arrayContaining([expect.objectContaining(role), expect.objectContaining(timer)]))
  for (const { dismiss } of conflicts.slice(1)) await dismiss()
  expect(await conflictsOf(db)).toHaveLength(1)
  expect(host.reports).toEqual([])
})

test.each(['before', 'after'])(
  'OWN2: a device that ends %s a commit of the host goes on, and repeats nothing',
  async when => {
    host = await startHost(rules)
    let commits = 0
    const begin = host.db.begin.bind(host.db)
    // The second write gets no answer.
    host.db.begin = async options => {
      const tx = (await begin(options)) as CoreTransaction
      const commit = tx.commitAsOwner.bind(tx)
      tx.commitAsOwner = async () => {
        if (++commits !== 2) return commit()
        if (when === 'after') await commit()
        host.stop()
        throw new Error('the line is cut')
      }
      return tx
    }
    await fill(db => db.batch(items(250)))
    await (await enter('ada', 'merge')).close()
    expect(await itemsIn(host.db)).toBe(when === 'after' ? 200 : 100)
    for (const n of [50, 150]) await host.db.delete(['item', n])

    await using db = await enter('ada')
    expect(db.cluster.status().merge).toBe('adding')
    await host.restart()
    await expect.poll(() => db.cluster.status().merge).toBeUndefined()
    expect(await host.db.getMany([50, 150].map(n => ['item', n]))).toEqual([
      undefined,
      when === 'after' ? undefined : 150,
    ])
    expect([await itemsIn(db), await conflictsOf(db)]).toEqual([when === 'after' ? 248 : 249, []])
  },
)

test('a device creates its room on a host, and waits with what a full room does not take', async () => {
  const roomLimits = { bytes: 40_000 }
  const all = { ...rules, create: () => true }
  await using rooms = await createHost({ dir: folder.in('host'), key: generateSecret(), rules: all, roomLimits })
  await using server = createServer()
  rooms.attach(server)
  await once(server.listen(0, '127.0.0.1'), 'listening')
  await fill(db => db.batch(items(250).map(op => ({ ...op, value: 'x'.repeat(200) }))))
  const address = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  const errors: unknown[] = []
  await using db = await onDevice({
    cluster: { host: address, room: 'hall', token: 'ada', create: true, onConflict: 'merge' },
    onEvent: (event: DatabaseEvent) => event.type === 'error' && errors.push(event.error.code),
  })
  expect([db.cluster.status().merge, await itemsIn(db)]).toEqual(['adding', 100])
  await expect.poll(() => errors).toContain('QUOTA')
  await rooms.rooms.update('hall', { limits: { bytes: 1e6 } })
  await expect.poll(() => db.cluster.status().merge).toBeUndefined()
  expect([await rooms.use('hall', itemsIn), await conflictsOf(db)]).toEqual([250, []])
})

test('the data of a guest stay on its device', async () => {
  host = await startHost(rules)
  await fill(db => db.batch(items(3)))
  await (await enter('guest', 'merge')).close()
  await using db = await onDevice()
  expect([await itemsIn(db), await itemsIn(host.db)]).toEqual([3, 0])
})

test('a bound of the room refuses only the documents that cross it, whatever their order', async () => {
  const schema = z.object({ id: z.number(), sku: z.string(), count: z.number() })
  const totals = { stock: { by: ['sku'], sum: 'count', min: 0, max: 9 } } as const
  const bounded = { lines: collection({ schema, key: 'id', totals }) }
  host = await startHost({ ...rules, collections: bounded })
  const { lines } = (host.db as unknown as Database<typeof bounded>).collections
  await lines.insert({ id: 0, sku: 'desk', count: 7 })
  {
    await using db = await openDatabase({ name: 'app', storage: { dir: folder.in('app') }, collections: bounded })
    await db.collections.lines.insert({ id: 4, sku: 'lamp', count: 5 })
    await db.collections.lines.insert({ id: 1, sku: 'lamp', count: -3 })
    await db.collections.lines.insert({ id: 2, sku: 'desk', count: 3 })
    await db.collections.lines.insert({ id: 3, sku: 'desk', count: 1 })
  }
  const cluster = { guest: host.address, token: () => 'ada', onConflict: 'merge' }
  await using db = await onDevice({ collections: bounded, cluster })
  expect(await conflictsOf(db)).toMatchObject([{ code: 'BOUND', id: 2 }])
  expect([await lines.total('stock', ['lamp']), await lines.total('stock', ['desk'])]).toEqual([2, 8])
})

test("the next user of a device does not see the conflicts of the former one's merge", async () => {
  host = await startHost(rules)
  await fill(db => db.put('role', 'mine'))
  {
    await using db = await enter('ada', 'merge')
    await expect.poll(() => conflictsOf(db)).toHaveLength(1)
  }
  await using db = await enter('guest')
  await expect(conflictsOf(db)).rejects.toMatchObject({ code: 'FORBIDDEN' })
})

test('OWN3: a user who signs out during a merge has the rest, with its indexes and totals', async () => {
  const schema = z.object({ id: z.number(), rank: z.number() })
  const indexes = { rank: { on: ['rank'], unique: true } } as const
  const ranked = { lines: collection({ schema, key: 'id', indexes, totals: { all: { by: [] } } }) }
  const alone = () => openDatabase({ name: 'app', storage: { dir: folder.in('app') }, collections: ranked })
  host = await startHost({ ...rules, collections: ranked })
  const { lines } = (host.db as unknown as Database<typeof ranked>).collections
  const begin = host.db.begin.bind(host.db)
  host.db.begin = async options => {
    if ((await lines.get(0)) === undefined) return begin(options)
    host.stop()
    throw new Error('the line is cut')
  }
  {
    await using db = await alone()
    await db.transaction(async tx => {
      for (let id = 0; id < 103; id++) await tx.collections.lines.insert({ id, rank: -id - 1 })
    })
  }
  const cluster = { guest: host.address, token: () => 'ada', onConflict: 'merge' }
  await (await onDevice({ collections: ranked, cluster })).close()
  await using db = await alone()
  expect(await db.collections.lines.total('all', [])).toBe(3)
  await db.collections.lines.insert({ id: 200, rank: -1 })
  expect((await db.collections.lines.find({ index: 'rank' })).map(({ id }) => id)).toEqual([102, 101, 100, 200])
})

test("ONCE2: the device's idempotency keys become those of its user", async () => {
  host = await startHost(rules)
  const pay = (db: App) =>
    db.transaction(
      async tx => {
        const paid = ((await tx.get<number>('paid')) ?? 0) + 25
        tx.put('paid', paid)
        return paid
      },
      { idempotencyKey: 'order 1' },
    )
  const name = (db: App) => db.put('name', 'Ada', { idempotencyKey: 'name' })
  let first: unknown
  await fill(async db => {
    first = [await pay(db), await name(db)]
  })
  await using db = await enter('ada', 'merge')
  expect([await pay(db), await name(db)]).toEqual(first)
  expect([await host.db.get('paid'), await conflictsOf(db)]).toEqual([25, []])
})
