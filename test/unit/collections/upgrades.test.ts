/** Documents that were stored under another declaration, or by an earlier build. */

import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest'
import { z } from 'zod'
import type { CollectionDefinitions } from '../../../src/api/collection-types.ts'
import type { Database, DatabaseEvent } from '../../../src/api/types.ts'
import { createDatabase } from '../../../src/app/assembly/create-database.ts'
import { collection } from '../../../src/app/collections/define.ts'
import { decodeCatalog, type StoredCollection } from '../../../src/app/collections/format/catalog.ts'
import { catalogKey, encodeId, entryKeys, prefixOf, rowsOf } from '../../../src/app/collections/format/layout.ts'
import { collectionLayer } from '../../../src/app/collections/layer.ts'
import { concatBytes } from '../../../src/base/bytes.ts'
import { convertDocument } from '../../../src/index.ts'
import { encodeValue } from '../../../src/kv/encoding/value-encode.ts'
import { readDefaults } from '../../../src/kv/options/options.ts'
import type { LocalCore } from '../../../src/kv/peer/local-core.ts'
import { EntryReader } from '../../../src/kv/ports/entries.ts'
import { pagesOf } from '../../../src/kv/ports/pages.ts'
import type { Core, CoreOp, CoreScan } from '../../../src/kv/ports/ports.ts'
import { openLoneCore } from '../../support/lone-core.ts'
import { codeOf } from '../../support/outcomes.ts'

let core: LocalCore
let events: DatabaseEvent[]
beforeEach(async () => {
  core = await openLoneCore()
  events = []
})
afterEach(() => {
  vi.restoreAllMocks()
  return core.close()
})

function open<C extends CollectionDefinitions>(definitions: C, through: Core = core): Database<C> {
  const heard = events
  return createDatabase(through, undefined, { collections: collectionLayer(definitions, event => heard.push(event)) })
}

/** A core on which the background migration never gets its first page. */
const stalled = (): Core =>
  Object.create(core, {
    scan: { value: (request: CoreScan) => (request.limit === 64 ? new Promise(() => {}) : core.scan(request)) },
  })

async function stored(): Promise<StoredCollection> {
  const row = new EntryReader(await core.getMany([catalogKey], readDefaults))
  row.next()
  return decodeCatalog(row.bytes, row.valueFrom, row.valueTo).collections[0]!
}

const write = (ops: readonly CoreOp[]) => core.write({ ops, checks: [], idempotencyKey: undefined, timeoutMs: 3000 })

describe('K11: empty arrays in a compound index', () => {
  const schema = z.object({ id: z.number(), team: z.string(), skills: z.array(z.string()) })
  const people = collection({ schema, key: 'id', indexes: { byTeam: ['team', 'skills'] } })
  const red = { index: 'byTeam', eq: ['red'] } as const
  const earlier = { number: 17, on: ['team', 'skills'], unique: false, to: undefined, state: 'ready' } as const
  const catalogWith = (indexes: readonly object[]): CoreOp => {
    const one = { name: 'people', number: 16, key: 'id', version: 1, isMigrating: false, indexes }
    return { type: 'put', key: catalogKey, value: encodeValue({ format: 1, next: 19, collections: [one] }) }
  }
  /** As an earlier build inserts it. */
  const writesOf = (document: z.output<typeof schema>): CoreOp[] => {
    const id = encodeId(document.id, 'id')
    const entries = entryKeys(earlier, document, id).map(key => ({ type: 'put', key, value: id }) as const)
    return [{ type: 'put', key: concatBytes(prefixOf(16), id), value: encodeValue(document) }, ...entries]
  }
  async function entriesIn(number: number): Promise<number> {
    let count = 0
    for await (const page of pagesOf(core, rowsOf(number), 1000, { keysOnly: true })) count += page.count
    return count
  }

  it('an index of an earlier build gives right answers at once, and is repaired in place', async () => {
    const all = Array.from({ length: 1200 }, (_, id) => ({ id, team: 'red', skills: id % 2 === 0 ? [] : ['tea'] }))
    await write([catalogWith([earlier]), ...all.flatMap(writesOf)])
    const list = open({ people }).collections.people
    expect(await list.count(red)).toBe(1200)
    await Promise.all([list.delete(0), list.update(1198, { skills: ['chess'] }), list.update(1, { skills: [] })])
    await expect.poll(async () => (await stored()).indexes).toMatchObject([{ number: 17, empties: 'kept' }])
    expect(await entriesIn(17)).toBe(1199)
    expect(await list.count({ index: 'byTeam', eq: ['red', null] as never })).toBe(599)
  })

  it('entries that an earlier build leaves behind are ignored and removed, and so is its copy', async () => {
    const list = open({ people }).collections.people
    for (const id of [1, 2, 3]) await list.insert({ id, team: 'red', skills: [] })
    const [own] = (await stored()).indexes
    await write([
      catalogWith([
        { ...own, unique: 0 },
        { ...earlier, number: 18 },
      ]),
      { type: 'delete', key: concatBytes(prefixOf(16), encodeId(1, 'id')) },
      ...writesOf({ id: 2, team: 'blue', skills: [] }),
      ...writesOf({ id: 4, team: 'green', skills: ['tea'] }),
      { type: 'put', key: concatBytes(prefixOf(18), encodeId(4, 'id')), value: encodeId(4, 'id') },
    ])
    expect([await list.find(red), await list.count(red)]).toMatchObject([[{ id: 3 }], 1])
    await expect.poll(() => list.count({ index: 'byTeam', eq: ['blue'] })).toBe(1)
    await expect.poll(async () => (await stored()).indexes).toEqual([own])
    expect([await entriesIn(17), await entriesIn(18)]).toEqual([3, 0])
  })
})

describe('K13: unique values during a migration', () => {
  const indexes = { mail: { on: ['mail'], unique: true } } as const
  const schema = z.object({ id: z.number(), mail: z.string() })
  const fill = (mails: readonly string[]) =>
    open({ users: collection({ schema, key: 'id', indexes }) }).transaction(tx => {
      for (const [id, mail] of mails.entries()) tx.collections.users.insert({ id, mail })
    })
  const migrated = (list: { get(id: number): Promise<unknown> }) =>
    expect
      .poll(async () => (await list.get(0)) && (await stored()))
      .toMatchObject({ version: 2, isMigrating: false, indexes: [{ state: 'ready' }] })

  it('a value is taken before its document is rewritten, and free once the document gives it up', async () => {
    await fill(['Ada', 'Bob'])
    const migrate = (old: z.output<typeof schema>) => ({ ...old, mail: old.mail.toLowerCase() })
    const db = open(
      { users: collection({ schema, key: 'id', indexes, migrations: { 2: [convertDocument(migrate)] } }) },
      stalled(),
    )
    const { users } = db.collections
    expect(await codeOf(users.insert({ id: 5, mail: 'ada' }))).toBe('UNIQUE')
    expect(await codeOf(db.transaction(tx => tx.collections.users.put({ id: 5, mail: 'bob' })))).toBe('UNIQUE')
    expect(await codeOf(users.update(0, { mail: 'bob' }))).toBe('UNIQUE')
    await users.update(1, { mail: 'robert' })
    expect(await codeOf(users.insert({ id: 5, mail: 'bob' }))).toBe('done')
    expect(await codeOf(users.insert({ id: 6, mail: 'robert' }))).toBe('UNIQUE')
  })

  it('a value stays unique when its field gets another name', async () => {
    await fill(['ada', 'bob'])
    const renamed = collection({
      schema: z.object({ id: z.number(), email: z.string() }),
      key: 'id',
      indexes: { email: { on: ['email'], unique: true } },
      migrations: { 2: [convertDocument(async ({ id, mail }: z.output<typeof schema>) => ({ id, email: mail }))] },
    })
    const { users } = open({ users: renamed }, stalled()).collections
    await users.update(1, {})
    for (const email of ['ada', 'bob']) expect(await codeOf(users.insert({ id: 5, email }))).toBe('UNIQUE')
    await migrated(open({ users: renamed }).collections.users)
    expect(await codeOf(users.insert({ id: 5, email: 'ada' }))).toBe('UNIQUE')
  })

  it('documents may take the values that others had before', async () => {
    await fill(Array.from({ length: 100 }, (_, id) => `${id}`))
    const migrate = ({ id }: z.output<typeof schema>) => ({ id, mail: `${(id + 1) % 100}` })
    const { users } = open({
      users: collection({ schema, key: 'id', indexes, migrations: { 2: [convertDocument(migrate)] } }),
    }).collections
    await migrated(users)
    expect(events).toEqual([])
    const ids = (await users.find({ index: 'mail' })).map(({ id, mail }) => (Number(mail) + 99 - id) % 100)
    expect(ids).toEqual(new Array(100).fill(0))
  })
})

describe('K12: a default that a migration draws', () => {
  const first = collection({ schema: z.object({ id: z.number() }), key: 'id' })
  const albumsWith = (draw: () => string) =>
    collection({
      schema: z.object({ id: z.number(), link: z.string().default(draw) }),
      key: 'id',
      migrations: { 2: [] },
    })
  beforeEach(async () => {
    for (const id of [1, 2, 3]) await open({ albums: first }).collections.albums.insert({ id })
  })

  it('is the same for all peers that read it', async () => {
    const albums = albumsWith(() => crypto.randomUUID())
    const [one, other] = [0, 1].map(() => open({ albums }, stalled()).collections.albums)
    const read = await Promise.all([one!.get(1), other!.get(1)])
    expect(read[0]).toEqual(read[1])
    expect(await one!.find()).toEqual(await other!.find())
  })

  it('is the same for a peer that reads the clock later', async () => {
    const [one, other] = ['2030-01-01', '2030-01-02'].map(day => open({ albums: albumsWith(() => day) }, stalled()))
    expect(await one!.collections.albums.get(1)).toEqual(await other!.collections.albums.get(1))
  })

  it('is stored as a transaction or a local read has seen it', async () => {
    const db = open({ albums: albumsWith(() => crypto.randomUUID()) })
    const seen = await Promise.all([
      db.transaction(tx => tx.collections.albums.get(1)),
      db.collections.albums.get(2, { consistency: 'local' }),
    ])
    await expect.poll(stored).toMatchObject({ version: 2, isMigrating: false })
    expect(await db.collections.albums.getMany([1, 2])).toEqual(seen)
  })
})

it('a new field with a default and no new version is reported once, with the remedy', async () => {
  await open({ notes: collection({ schema: z.object({ id: z.number() }), key: 'id' }) }).collections.notes.insert({
    id: 1,
  })
  const schema = z.object({ id: z.number(), archived: z.boolean().default(false), tag: z.string().optional() })
  const { notes } = open({ notes: collection({ schema, key: 'id' }) }).collections
  for (let n = 0; n < 5; n++) await notes.find()
  const error = { message: expect.stringContaining('add 2: [] to migrations'), issues: [{ path: ['archived'] }] }
  await expect.poll(() => events).toMatchObject([{ type: 'error', error }])
  const raised = open({
    notes: collection({ schema, key: 'id', migrations: { 2: [] }, indexes: { archived: ['archived'] } }),
  })
  expect(await raised.collections.notes.find({ index: 'archived', eq: [false] })).toEqual([{ id: 1, archived: false }])
  expect(events).toHaveLength(1)
})

describe('a name with a dot', () => {
  const path = { code: 'VALIDATION', message: expect.stringContaining('path') }

  it('is refused as a path in an index, a query and an update', async () => {
    const schema = z.object({ id: z.number(), contact: z.object({ mail: z.string() }) })
    const plain = open({ people: collection({ schema, key: 'id' }) }).collections.people
    await plain.insert({ id: 1, contact: { mail: 'a' } })
    await expect(plain.update(1, { 'contact.mail': 'b' } as never)).rejects.toMatchObject(path)
    const indexes = { mail: ['contact.mail' as 'id'] } as const
    const { people } = open({ people: collection({ schema, key: 'id', indexes }) }).collections
    await expect(people.insert({ id: 2, contact: { mail: 'b' } })).rejects.toMatchObject(path)
    await expect(people.find({ index: 'mail', eq: ['a' as never] })).rejects.toMatchObject(path)
    await expect(people.count({ index: 'mail', eq: ['a' as never] })).rejects.toMatchObject(path)
  })

  it('works as the name of a field', async () => {
    const schema = z.object({ id: z.number(), room: z.object({ floor: z.number() }), 'room.no': z.number().optional() })
    const { desks } = open({ desks: collection({ schema, key: 'id', indexes: { no: ['room.no'] } }) }).collections
    await desks.insert({ id: 1, room: { floor: 1 } })
    expect(await desks.find({ index: 'no', eq: [7] })).toEqual([])
    await desks.update(1, { 'room.no': 7 })
    expect(await desks.find({ index: 'no', eq: [7] })).toMatchObject([{ id: 1 }])
  })
})
