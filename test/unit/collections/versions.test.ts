/** References between documents, and schemas that change. */

import { afterEach, beforeEach, expect, it, vi } from 'vitest'
import { z } from 'zod'
import type { CollectionDefinitions } from '../../../src/api/collection-types.ts'
import type { Database, DatabaseEvent } from '../../../src/api/types.ts'
import { createDatabase } from '../../../src/app/assembly/create-database.ts'
import { collection } from '../../../src/app/collections/define.ts'
import { decodeCatalog } from '../../../src/app/collections/format/catalog.ts'
import { catalogKey, encodeId, prefixOf } from '../../../src/app/collections/format/layout.ts'
import { collectionLayer } from '../../../src/app/collections/layer.ts'
import { createLivePage } from '../../../src/app/live/live-page.ts'
import { concatBytes, equalBytes } from '../../../src/base/bytes.ts'
import { convertDocument } from '../../../src/index.ts'
import { isNote } from '../../../src/kv/merge/notes.ts'
import { readDefaults } from '../../../src/kv/options/options.ts'
import type { LocalCore } from '../../../src/kv/peer/local-core.ts'
import { EntryReader, keysOf } from '../../../src/kv/ports/entries.ts'
import type { CoreOp } from '../../../src/kv/ports/ports.ts'
import { openLoneCore } from '../../support/lone-core.ts'

const people = collection({ schema: z.object({ id: z.string() }), key: 'id' })
const todos = collection({
  schema: z.object({ id: z.number(), by: z.string().optional(), team: z.array(z.string()).optional() }),
  key: 'id',
  references: { by: 'people', team: 'people' },
})

let core: LocalCore
const events: DatabaseEvent[] = []
beforeEach(async () => {
  core = await openLoneCore()
  events.length = 0
})
afterEach(() => core.close())

const open = <C extends CollectionDefinitions>(definitions: C): Database<C> =>
  createDatabase(core, undefined, { collections: collectionLayer(definitions, event => events.push(event)) })

const refusal = (work: Promise<unknown>): Promise<unknown> =>
  work.then(
    () => 'fulfilled',
    error => [error.code, ...error.issues.map((issue: { path: readonly string[] }) => issue.path[0])].join(' '),
  )

it('a document refers to one that exists, and keeps it from being deleted', async () => {
  const db = open({ people, todos })
  expect(await refusal(db.collections.todos.insert({ id: 1, by: 'ada' }))).toBe('ABSENT by')
  await db.collections.people.insert({ id: 'ada' })
  await db.collections.people.insert({ id: 'bob' })
  await db.collections.todos.insert({ id: 1, by: 'ada', team: ['ada', 'bob'] })
  expect(await refusal(db.collections.todos.update(1, { team: ['eve'] }))).toBe('ABSENT team')
  expect(await refusal(db.collections.people.delete('bob'))).toBe('REFERENCED')
  // Code that knows only people keeps the rule, too.
  expect(await refusal(open({ people }).collections.people.delete('ada'))).toBe('REFERENCED')
  await db.collections.todos.update(1, { team: [] })
  await db.collections.people.delete('bob')
  for (const isolation of ['serializable', 'snapshot', 'read-committed'] as const) {
    await db.collections.people.put({ id: 'eve' })
    await db.collections.todos.put({ id: 2, by: 'eve' })
    const cascade = db.transaction(
      async tx => {
        expect(await refusal(tx.collections.people.delete('eve'))).toBe('REFERENCED')
        await tx.collections.todos.delete(2)
        await tx.collections.people.delete('eve')
      },
      { isolation },
    )
    expect(await refusal(cascade)).toBe('fulfilled')
  }
  expect(await db.collections.people.find()).toEqual([{ id: 'ada' }])
})

it('an insert that is repeated with its idempotency key succeeds again, also with references', async () => {
  const mails = collection({
    schema: z.object({ id: z.number(), by: z.string(), mail: z.string() }),
    key: 'id',
    indexes: { mail: { on: ['mail'], unique: true } },
    references: { by: 'people' },
  })
  const db = open({ people, mails })
  await db.collections.people.insert({ id: 'ada' })
  const insert = (options?: { idempotencyKey: string }) =>
    refusal(db.collections.mails.insert({ id: 1, by: 'ada', mail: 'a@x' }, options))
  expect(await insert({ idempotencyKey: 'once' })).toBe('fulfilled')
  expect(await insert({ idempotencyKey: 'once' })).toBe('fulfilled')
  expect(await insert()).toBe('EXISTS id')
})

it('a change that is repeated with its idempotency key returns what is stored', async () => {
  const counters = collection({ schema: z.object({ id: z.string(), n: z.number() }), key: 'id' })
  const { counters: list } = open({ counters }).collections
  await list.insert({ id: 'a', n: 0 })
  const add = () => list.update('a', ({ id, n }) => ({ id, n: n + 1 }), { idempotencyKey: 'add' })
  const first = await add()
  expect(first.document).toEqual({ id: 'a', n: 1 })
  expect(await add()).toEqual(first)
  const set = (n: number) => list.put({ id: 'a', n }, { idempotencyKey: 'set' })
  const second = await set(5)
  expect(await set(6)).toEqual(second)
  expect(await list.get('a')).toEqual({ id: 'a', n: 5 })
})

it('the field with the ids cannot change', async () => {
  const schema = z.object({ id: z.string(), mail: z.string() })
  const before = open({ users: collection({ schema, key: 'id' }) })
  await before.collections.users.insert({ id: 'ada', mail: 'a@x' })
  const { users } = open({ users: collection({ schema, key: 'mail' }) }).collections
  for (const call of [
    users.get('ada'),
    users.find(),
    users.find(),
    users.count(),
    users.put({ id: 'ada', mail: 'b@x' }),
  ])
    await expect(call).rejects.toMatchObject({ code: 'VALIDATION', message: expect.stringContaining('"mail"') })
  expect(await before.collections.users.find()).toEqual([{ id: 'ada', mail: 'a@x' }])
})

it('of two that delete and refer at once, one is refused, at every isolation level', async () => {
  const db = open({ people, todos })
  for (const isolation of ['serializable', 'snapshot', 'read-committed'] as const) {
    for (let id = 0; id < 10; id++) {
      await db.collections.people.put({ id: 'ada' })
      const results = await Promise.all([
        refusal(db.transaction(tx => tx.collections.people.delete('ada'), { isolation })),
        refusal(db.transaction(tx => tx.collections.todos.insert({ id, by: 'ada' }), { isolation })),
      ])
      expect(results.filter(result => result === 'fulfilled')).toHaveLength(1)
      await db.collections.todos.delete(id)
    }
  }
})

it('newer code migrates documents when it reads them, and older code is told to reload', async () => {
  const schema = z.object({ id: z.number(), name: z.string() })
  const first = open({ guests: collection({ schema, key: 'id', indexes: { name: ['name'] } }) }).collections.guests
  for (let id = 0; id < 200; id++) await first.insert({ id, name: `Ada ${id}` })
  const guests = collection({
    schema: z.object({ id: z.number(), first: z.string(), last: z.string(), vip: z.boolean().default(false) }),
    key: 'id',
    indexes: { last: ['last'], vip: ['vip', 'first'] },
    migrations: {
      2: [
        convertDocument(({ id, name }) => {
          const [first = '', last = ''] = String(name).split(' ')
          return { id: Number(id), first, last }
        }),
      ],
    },
  })
  const second = open({ guests }).collections.guests
  const seven = { id: 7, first: 'Ada', last: '7', vip: false }
  expect(await second.get(7)).toEqual(seven)
  expect(await second.find({ index: 'last', eq: ['7'] })).toEqual([seven])
  await second.update(8, { vip: true })
  expect(await refusal(first.get(7))).toBe('VERSION_MISMATCH')
  await expect(first.get(7)).rejects.toThrow(/reload.*older code.*another database name/)
  expect(await refusal(first.insert({ id: 1000, name: 'x' }))).toBe('VERSION_MISMATCH')
  expect(events.filter(({ type }) => type === 'outdated')).toEqual([{ type: 'outdated', collection: 'guests' }])
  // The background work rewrites all documents, and builds the indexes from them.
  for (let reads = 0; reads < 300; reads++) await second.get(reads)
  expect(await second.count({ index: 'vip', eq: [true] })).toBe(1)
  expect(await second.count({ index: 'vip', eq: [false] })).toBe(199)
  expect(
    await open({ guests: { ...guests, migrations: { 2: [convertDocument(() => ({}))] } } }).collections.guests.get(9),
  ).toMatchObject({
    last: '9',
  })
})

it('newer code gives up values that were unique, and references', async () => {
  const schema = z.object({ id: z.number(), mail: z.string(), by: z.string() })
  const first = collection({
    schema,
    key: 'id',
    indexes: { mail: { on: ['mail'], unique: true }, by: ['by'] },
    references: { by: 'people' },
  })
  const before = open({ people, notes: first }).collections
  await before.people.insert({ id: 'ada' })
  for (let id = 0; id < 100; id++) await before.notes.insert({ id, mail: `${id}`, by: 'ada' })

  const notes = collection({ schema, key: 'id', indexes: { mail: ['mail'], by: ['by'] }, migrations: { 2: [] } })
  const { collections } = open({ people, notes })
  expect(await refusal(collections.notes.insert({ id: 100, mail: '0', by: 'eve' }))).toBe('fulfilled')
  expect(await refusal(collections.notes.update(1, { mail: '0' }))).toBe('fulfilled')
  await expect
    .poll(async () => (await collections.notes.get(0)) && (await indexes()))
    .toEqual(['by ready', 'mail ready'])
  expect(await collections.notes.count({ index: 'mail', eq: ['0'] })).toBe(3)
  expect(await collections.notes.count({ index: 'by', eq: ['ada'] })).toBe(100)
  expect(await refusal(collections.people.delete('ada'))).toBe('fulfilled')
  // A row and two entries for each document, and the catalog. Nothing is left of the old indexes.
  const rest = { ...readDefaults, from: catalogKey, to: Uint8Array.of(0x61), reverse: false, keysOnly: true }
  const rows = await core.scan({ ...rest, limit: 10_000, continuation: undefined })
  expect(keysOf(rows.entries).filter(key => !isNote(key))).toHaveLength(3 * 101 + 1)
})

async function indexes(): Promise<readonly string[]> {
  const reader = new EntryReader(await core.getMany([catalogKey], readDefaults))
  reader.next()
  const { collections } = decodeCatalog(reader.bytes, reader.valueFrom, reader.valueTo)
  return collections.flatMap(one => one.indexes.map(({ on, state }) => `${on} ${state}`)).sort()
}

it('a document keeps its id when it is migrated, and an error names the one that cannot be', async () => {
  const schema = z.object({ id: z.number(), name: z.string() })
  const first = open({ guests: collection({ schema, key: 'id' }) }).collections.guests
  await first.insert({ id: 7, name: 'Ada' })
  const migrated = (migrate: (document: Readonly<Record<string, unknown>>) => { id: number; name: string }) =>
    open({ guests: collection({ schema, key: 'id', migrations: { 2: [convertDocument(migrate)] } }) }).collections
      .guests
  for (const migrate of [
    () => ({ id: 8, name: 'x' }),
    () => ({ id: 7 }) as never,
    () => {
      throw new TypeError('no name')
    },
  ])
    await expect(migrated(migrate).find()).rejects.toMatchObject({
      code: 'VALIDATION',
      message: expect.stringMatching(/"guests" with the id 7 /),
    })
  expect(await migrated(() => ({ id: 7, name: 'Eve' })).find()).toEqual([{ id: 7, name: 'Eve' }])
})

it('older code hears that it is outdated, also if it does everything in transactions', async () => {
  const schema = z.object({ id: z.number() })
  const before = open({ guests: collection({ schema, key: 'id' }) })
  await before.collections.guests.insert({ id: 1 })
  await open({ guests: collection({ schema, key: 'id', migrations: { 2: [] } }) }).collections.guests.insert({ id: 2 })
  for (let n = 0; n < 2; n++) {
    expect(await refusal(before.transaction(tx => tx.collections.guests.insert({ id: 3 })))).toBe('VERSION_MISMATCH')
    expect(await refusal(before.transaction(tx => tx.collections.guests.get(1)))).toBe('VERSION_MISMATCH')
  }
  expect(events).toEqual([{ type: 'outdated', collection: 'guests' }])
})

it('a live result of older code fails once, and not again with each commit', async () => {
  const schema = z.object({ id: z.number() })
  const collections = collectionLayer({ guests: collection({ schema, key: 'id' }) }, event => events.push(event))
  const older = createDatabase(core, undefined, { collections, live: createLivePage }).collections.guests
  await older.insert({ id: 0 })
  const live = older.live()
  await live.ready
  let errors = 0
  let heardBefore: readonly DatabaseEvent[] | undefined
  live.subscribe(() => {
    if (live.error === undefined) return
    errors++
    heardBefore ??= [...events]
  })
  const newer = open({ guests: collection({ schema, key: 'id', migrations: { 2: [] } }) }).collections.guests
  for (let id = 1; id < 50; id++) await newer.insert({ id })
  await expect.poll(() => live.error).toMatchObject({ code: 'VERSION_MISMATCH' })
  // For each change of the catalog: when the migration begins, and when it ends.
  expect(errors).toBeLessThanOrEqual(2)
  // So a page can put its request to reload in place of the result.
  expect(heardBefore).toEqual([{ type: 'outdated', collection: 'guests' }])
})

it('a live result goes on after a document that only a newer HarmonyDB can read', async () => {
  const collections = collectionLayer({ guests: collection({ schema: z.object({ id: z.number() }), key: 'id' }) })
  const { guests } = createDatabase(core, undefined, { collections, live: createLivePage }).collections
  await guests.insert({ id: 1 })
  const live = guests.live()
  live.subscribe(() => {})
  await live.ready
  const key = concatBytes(prefixOf(16), encodeId(2, 'id'))
  const write = (op: CoreOp) => core.write({ ops: [op], checks: [], idempotencyKey: undefined, timeoutMs: 3000 })
  await write({ type: 'put', key, value: Uint8Array.of(0x7f) })
  await expect.poll(() => live.error).toMatchObject({ code: 'VERSION_MISMATCH' })
  await write({ type: 'delete', key })
  await expect.poll(() => live.error ?? live.current).toEqual([{ id: 1 }])
})

it('a document that does not fit into a new index is migrated all the same', async () => {
  const schema = z.object({ id: z.number(), title: z.string() })
  const first = open({ notes: collection({ schema, key: 'id' }) }).collections.notes
  await first.insert({ id: 1, title: 'x'.repeat(3000) })
  await first.insert({ id: 2, title: 'y' })
  const notes = collection({ schema, key: 'id', migrations: { 2: [] }, indexes: { title: ['title'] } })
  const second = open({ notes }).collections.notes
  for (let reads = 0; reads < 300 && (await indexes()).length === 0; reads++) await second.get(1)
  await expect.poll(indexes).toEqual(['title ready'])
  expect(await second.find({ index: 'title', eq: ['y'] })).toEqual([{ id: 2, title: 'y' }])
})

it('a migration that cannot go on is reported once', async () => {
  const schema = z.object({ id: z.number(), name: z.string() })
  await open({ guests: collection({ schema, key: 'id' }) }).collections.guests.insert({ id: 7, name: 'Ada' })
  const migrate = () => ({ id: 7 }) as never
  const { guests } = open({
    guests: collection({ schema, key: 'id', migrations: { 2: [convertDocument(migrate)] } }),
  }).collections
  for (let n = 0; n < 50; n++) await guests.count()
  expect(events).toMatchObject([{ type: 'error', error: { code: 'VALIDATION' } }])
})

it('a document that cannot be migrated can be deleted, and holds up the others no longer', async () => {
  const schema = z.object({ id: z.number(), name: z.string() })
  const first = open({ guests: collection({ schema, key: 'id', indexes: { name: ['name'] } }) }).collections.guests
  for (const id of [1, 7]) await first.insert({ id, name: 'Ada' })
  const migrate = ({ id, name }: Readonly<Record<string, unknown>>) => {
    if (id === 7) throw new TypeError('no name')
    return { id, name } as { id: number; name: string }
  }
  const { guests } = open({
    guests: collection({ schema, key: 'id', migrations: { 2: [convertDocument(migrate)] } }),
  }).collections
  await expect(guests.find()).rejects.toMatchObject({ code: 'VALIDATION' })
  await guests.delete(7)
  expect(await guests.find()).toEqual([{ id: 1, name: 'Ada' }])
})

it('a document that cannot be migrated can be replaced, but not updated', async () => {
  const schema = z.object({ id: z.number(), name: z.string() })
  const indexes = { name: { on: ['name'], unique: true } } as const
  const first = open({ guests: collection({ schema, key: 'id', indexes }) }).collections.guests
  for (const id of [7, 8]) await first.insert({ id, name: `Ada ${id}` })
  const migrate = () => {
    throw new TypeError('no name')
  }
  const db = open({ guests: collection({ schema, key: 'id', indexes, migrations: { 2: [convertDocument(migrate)] } }) })
  const { guests } = db.collections
  expect(await refusal(guests.update(7, { name: 'Eve' }))).toBe('VALIDATION')
  expect((await guests.put({ id: 7, name: 'Eve' })).document).toEqual({ id: 7, name: 'Eve' })
  await db.transaction(tx => tx.collections.guests.put({ id: 8, name: 'Ada 7' }))
  expect(await guests.find()).toEqual([
    { id: 7, name: 'Eve' },
    { id: 8, name: 'Ada 7' },
  ])
})

it('a migration gives up all unique values that two documents share then', async () => {
  const schema = z.object({ id: z.number(), a: z.string(), b: z.string(), c: z.string(), d: z.string() })
  const declared = {
    // Each of the two values has another owner, so both together are still unique.
    ad: { on: ['a', 'd'], unique: true },
    a: { on: ['a'], unique: true },
    b: { on: ['b'], unique: true },
    c: { on: ['c'], unique: true },
    d: { on: ['d'], unique: true },
  } as const
  const first = open({ guests: collection({ schema, key: 'id', indexes: declared }) }).collections.guests
  await first.insert({ id: 1, a: 'x', b: 'x', c: 'x', d: '1' })
  await first.insert({ id: 2, a: '2', b: '2', c: '2', d: 'x' })
  await first.insert({ id: 3, a: 'X', b: 'X', c: 'X', d: 'X' })
  const lower = (value: unknown) => String(value).toLowerCase()
  const migrate = ({ id, a, b, c, d }: Readonly<Record<string, unknown>>) => {
    return { id: Number(id), a: lower(a), b: lower(b), c: lower(c), d: lower(d) }
  }
  const newer = collection({ schema, key: 'id', indexes: declared, migrations: { 2: [convertDocument(migrate)] } })
  const { guests } = open({ guests: newer }).collections
  await guests.get(1)
  await expect
    .poll(async () => [await indexes(), events.length])
    .toEqual([['a failed', 'a,d ready', 'b failed', 'c failed', 'd failed'], 4])
  const duplicates = events.map(event => (event.type === 'duplicate' ? [event.index, ...event.ids] : event))
  expect(duplicates).toEqual([
    ['a', 1, 3],
    ['b', 1, 3],
    ['c', 1, 3],
    ['d', 2, 3],
  ])
})

it('a migration keeps an index if the document that had a taken value changes meanwhile', async () => {
  const schema = z.object({ id: z.number(), name: z.string() })
  const declared = { name: { on: ['name'], unique: true } } as const
  const first = open({ guests: collection({ schema, key: 'id', indexes: declared }) }).collections.guests
  await first.insert({ id: 1, name: 'ada' })
  await first.insert({ id: 2, name: 'Ada' })
  const migrate = ({ id, name }: Readonly<Record<string, unknown>>) => ({
    id: Number(id),
    name: String(name).toLowerCase(),
  })
  const { guests } = open({
    guests: collection({ schema, key: 'id', indexes: declared, migrations: { 2: [convertDocument(migrate)] } }),
  }).collections
  const second = concatBytes(prefixOf(16), encodeId(2, 'id'))
  const getMany = core.getMany.bind(core)
  const spy = vi.spyOn(core, 'getMany').mockImplementation(async (keys, options) => {
    const entries = await getMany(keys, options)
    // It looks by itself at the document that could not be rewritten.
    if (keys.length > 1 || !equalBytes(keys[0]!, second)) return entries
    spy.mockRestore()
    await guests.put({ id: 2, name: 'eve' })
    return entries
  })
  await guests.get(1)
  const isMigrated = async () => {
    const entry = new EntryReader(await getMany([catalogKey], readDefaults))
    entry.next()
    const [found] = decodeCatalog(entry.bytes, entry.valueFrom, entry.valueTo).collections
    return found?.version === 2 && !found.isMigrating
  }
  await expect.poll(isMigrated).toBe(true)
  expect([await indexes(), events]).toEqual([['name ready'], []])
})

it('a migration that cannot go on does not read all documents again with each call', async () => {
  const schema = z.object({ id: z.number() })
  await open({ guests: collection({ schema, key: 'id' }) }).collections.guests.insert({ id: 7 })
  const migrate = () => ({}) as never
  const { guests } = open({
    guests: collection({ schema, key: 'id', migrations: { 2: [convertDocument(migrate)] } }),
  }).collections
  const scan = vi.spyOn(core, 'scan')
  await guests.get(8)
  await expect.poll(() => events).toMatchObject([{ type: 'error' }])
  // Each call gets a turn of the event loop, in which a new migration could write and go on.
  for (let n = 0; n < 100; n++) await guests.get(8).then(() => new Promise(setImmediate))
  expect(events).toHaveLength(1)
  expect(scan).toHaveBeenCalledTimes(1)
})

it('a migration that cannot go on does not keep other collections from their indexes', async () => {
  const schema = z.object({ id: z.number() })
  const before = open({ guests: collection({ schema, key: 'id' }), notes: collection({ schema, key: 'id' }) })
  for (const one of [before.collections.guests, before.collections.notes]) await one.insert({ id: 7 })
  const guests = collection({ schema, key: 'id', migrations: { 2: [convertDocument(() => ({}) as never)] } })
  const notes = collection({ schema, key: 'id', indexes: { id: ['id'] } })
  await open({ guests, notes }).collections.notes.find()
  await expect.poll(indexes).toEqual(['id ready'])
  expect(events).toMatchObject([{ type: 'error', error: { code: 'VALIDATION' } }])
})
