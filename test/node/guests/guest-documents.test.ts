/** Guests that use collections: what they may read, write and follow. */
import { Readable } from 'node:stream'
import { afterEach, expect, it, vi } from 'vitest'
import { z } from 'zod'
import { collection, defineRules } from '../../../platform/node/entry.ts'
import type { Database, Live } from '../../../src/api/types.ts'
import { createDatabase } from '../../../src/app/assembly/create-database.ts'
import { behindAll, prefixOf } from '../../../src/app/collections/format/layout.ts'
import { collectionLayer } from '../../../src/app/collections/layer.ts'
import { concatBytes } from '../../../src/base/bytes.ts'
import { HarmonyError } from '../../../src/base/errors.ts'
import { timestamp } from '../../../src/base/ids.ts'
import { isCatalog } from '../../../src/hosting/sync/protocol/rows.ts'
import { spaceRefOf } from '../../../src/kv/database/space-ref.ts'
import { encodeKey } from '../../../src/kv/encoding/key.ts'
import { encodeValue } from '../../../src/kv/encoding/value-encode.ts'
import { readDefaults } from '../../../src/kv/options/options.ts'
import { type CoreBatch, unpackBatches } from '../../../src/kv/ports/watch-batches.ts'
import { openLoneCore } from '../../support/lone-core.ts'
import { strict } from '../../support/open-rules.ts'
import { startHost, type TestHost } from './guest-kit.ts'

let host: TestHost
afterEach(() => host.close())

const people = collection({
  schema: z.object({ id: z.string(), team: z.string().optional() }),
  key: 'id',
  indexes: { byTeam: ['team'] },
})
const orders = collection({
  schema: z.object({ id: z.number(), owner: z.string(), item: z.string().max(20), code: z.string().optional() }),
  key: 'id',
  indexes: { byOwner: ['owner', 'item'], code: { on: ['code'], unique: true } },
  references: { owner: 'people' },
})
const mail = collection({ schema: z.object({ id: z.number(), text: z.string() }), key: 'id' })
const collections = { orders, people, mail }
type Found = Live<readonly unknown[]>
interface Order {
  readonly owner: string
}
const rules = defineRules({
  ...strict,
  version: 1,
  collections,
  read: who => [{ orders: { byOwner: [who.id] }, people: true }, ['news']],
  write: {
    own: {
      collection: 'orders',
      allow: (who, { before, value }) =>
        [before, value].every(order => order === undefined || (order as Order).owner === who.id) || 'not your order',
    },
    people: { collection: 'people', allow: (who, { key }) => key[0] === who.id },
    mail: { collection: 'mail', allow: (_who, { before }) => before === undefined },
  },
  guests: { limits: { requestsPerSecond: 1000, writesPerSecond: 1000 } },
})
const idOf = (db: Pick<Database, 'cluster'>): string => db.cluster.status().guest!.id
const forbidden = (text: string) =>
  expect.objectContaining({ code: 'FORBIDDEN', message: expect.stringContaining(text) })

it('a burst of a guest keeps its order, and the rule judges each call', async () => {
  host = await startHost(rules)
  const ada = await host.guest({}, collections)
  const owner = idOf(ada)
  await ada.collections.people.insert({ id: owner })
  const { orders: own } = ada.collections
  const calls = [
    own.put({ id: 1, owner, item: '' }),
    own.delete(1),
    own.insert({ id: 1, owner, item: '' }),
    ...Array.from('a small brass lamp', one => own.update(1, old => ({ ...old, item: old.item + one }))),
  ]
  const versions = (await Promise.all(calls)).flatMap(written => written?.version ?? [])
  expect(new Set(versions).size).toBeLessThanOrEqual(2)
  const edits = [{ code: 'a' }, { owner: 'another' }, { owner }, { code: 'b' }].map(change => own.update(1, change))
  expect((await Promise.allSettled(edits)).map(({ status }) => status === 'rejected')).toEqual([
    false,
    true,
    false,
    false,
  ])
  expect(await own.get(1)).toEqual({ id: 1, owner, item: 'a small brass lamp', code: 'b' })
})

it('an entry that an earlier build has left behind shows a guest nothing', async () => {
  const schema = z.object({ id: z.number(), owner: z.string(), tags: z.array(z.string()) })
  const own = { notes: collection({ schema, key: 'id', indexes: { byOwner: ['owner', 'tags'] } }) }
  host = await startHost(
    defineRules({ ...strict, version: 1, collections: own, read: who => [{ notes: { byOwner: [who.id] } }] }),
  )
  const ada = await host.guest({}, own)
  const member = host.db as unknown as Database<typeof own>
  const query = { index: 'byOwner', eq: [idOf(ada)] } as const
  await member.collections.notes.insert({ id: 1, owner: idOf(ada), tags: [] })
  expect(await ada.collections.notes.find(query)).toHaveLength(1)
  const value = encodeValue({ id: 1, owner: 'another', tags: [] })
  const ops = [{ type: 'put', key: concatBytes(prefixOf(16), encodeKey(1)), value }] as const
  await spaceRefOf(member).core.write({ ops, checks: [], idempotencyKey: undefined, timeoutMs: 3000 })
  expect(await ada.collections.notes.find(query)).toEqual([])
})

it('guests find, change and follow their own documents, and see no others', async () => {
  host = await startHost(rules)
  const member = host.db as unknown as Database<typeof collections>
  const [ada, bob] = [await host.guest({}, collections), await host.guest({}, collections)]
  const [a, b] = [idOf(ada), idOf(bob)]
  await ada.collections.people.insert({ id: a })
  await bob.collections.people.insert({ id: b })
  await ada.collections.orders.insert({ id: 1, owner: a, item: 'lamp', code: 'x' })
  await bob.collections.orders.insert({ id: 2, owner: b, item: 'marker' })
  const mine = ada.collections.orders.live({ index: 'byOwner', eq: [a] })
  const seen: number[][] = []
  await mine.ready
  mine.subscribe(found => void seen.push(found!.map(({ id }) => id)))

  // Reading: by index within the scope, and by id as if there were no other documents.
  expect(await ada.collections.orders.find({ index: 'byOwner', eq: [a] })).toMatchObject([{ id: 1 }])
  expect(await ada.collections.orders.getMany([1, 2, 3])).toMatchObject([{ id: 1 }, undefined, undefined])
  expect(await ada.collections.orders.count({ index: 'byOwner', eq: [a, 'lamp'] })).toBe(1)
  expect(await ada.collections.people.count()).toBe(2)
  expect(await ada.collections.people.find({ reverse: true, limit: 1 })).toHaveLength(1)
  await expect(ada.collections.orders.find({ index: 'byOwner', eq: [b] })).rejects.toEqual(forbidden('"byOwner"'))
  await expect(ada.collections.orders.find()).rejects.toEqual(forbidden('"byOwner"'))
  await expect(ada.collections.mail.find()).rejects.toEqual(forbidden('"mail"'))

  // Writing: the host validates, keeps the indexes, and asks the rule.
  await ada.collections.orders.update(1, { item: 'table' })
  expect(await member.collections.orders.find({ index: 'byOwner', eq: [a, 'table'] })).toHaveLength(1)
  expect(await member.collections.orders.find({ index: 'byOwner', eq: [a, 'lamp'] })).toEqual([])
  await expect(ada.collections.orders.insert({ id: 3, owner: b, item: 'x' })).rejects.toEqual(
    forbidden('not your order'),
  )
  const taken = ada.collections.orders.insert({ id: 2, owner: a, item: 'x' })
  await expect(taken).rejects.toMatchObject({ code: 'EXISTS' })
  const same = bob.collections.orders.insert({ id: 4, owner: b, item: 'x', code: 'x' })
  await expect(same).rejects.toMatchObject({ code: 'UNIQUE', issues: [{ path: ['code'] }] })
  await expect(ada.collections.people.delete(a)).rejects.toMatchObject({ code: 'REFERENCED' })
  await ada.transaction(async tx => {
    const order = await tx.collections.orders.get(1)
    await tx.collections.orders.insert({ ...order!, id: 5, code: undefined })
  })
  // Visitors may leave a message, and read none.
  await ada.collections.mail.insert({ id: 1, text: 'hello' })
  await expect(bob.collections.mail.insert({ id: 1, text: 'x' })).rejects.toMatchObject({ code: 'EXISTS' })

  // A member gives an order to Bob: for Ada it is gone.
  await member.collections.orders.update(1, { owner: b })
  await new Promise<void>(resolve => void mine.subscribe(found => found?.length === 1 && resolve()))
  expect(seen.at(-1)).toEqual([5])
  expect(seen.flat()).not.toContain(2)
  expect(await ada.collections.orders.get(1)).toBe(undefined)
  expect(host.reports).toEqual([])

  // A function that reads only an index hears of deletions there.
  await member.collections.people.insert({ id: 'eve', team: 'math' })
  const team = ada.live(['team'], state => state.collections.people.count({ index: 'byTeam', eq: ['math'] }))
  await team.ready
  expect(team.current).toBe(1)
  const isEmpty = new Promise<void>(resolve => void team.subscribe(count => count === 0 && resolve()))
  await member.collections.people.delete('eve')
  await isEmpty

  // A collection that the rules do not have is not taken for an empty one.
  const other = await host.guest({}, { people, other: mail })
  await expect(other.collections.other.get(1)).rejects.toEqual(forbidden('"other"'))
})

it('live results follow what the rules let a guest read', async () => {
  const schema = z.object({ id: z.number(), board: z.string() })
  const notes = collection({ schema, key: 'id', indexes: { byBoard: ['board'] } })
  host = await startHost(
    defineRules({
      ...strict,
      version: 1,
      collections: { notes },
      read: async (_who, read) => [{ notes: { byBoard: [(await read.get<string>('board')) ?? 'a'] } }],
    }),
  )
  const member = host.db as unknown as Database<{ notes: typeof notes }>
  await member.collections.notes.insert({ id: 1, board: 'a' })
  await member.collections.notes.insert({ id: 2, board: 'b' })
  const guest = await host.guest({}, { notes })
  const { core } = guest as unknown as { readonly core: typeof host.core }
  const watching = vi.spyOn(core, 'watch')

  const [a, b] = ['a', 'b'].map(board => guest.collections.notes.live({ index: 'byBoard', eq: [board] })) as [
    Found,
    Found,
  ]
  const isOnly = (open: Found, closed: Found) =>
    new Promise<void>(resolve => {
      const look = (): void => {
        if (open.error === undefined && open.current?.length === 1 && closed.error !== undefined) resolve()
      }
      open.subscribe(look)
      closed.subscribe(look)
    })
  await isOnly(a, b)
  // The page has read, and may not watch yet.
  await member.put('board', 'b')
  await isOnly(b, a)
  expect(a.error).toEqual(forbidden('"byBoard"'))
  await member.put('board', 'a')
  await isOnly(a, b)
  // The rules open something else while the page has no connection.
  host.stop()
  await member.put('board', 'b')
  await host.restart()
  await isOnly(b, a)
  // A change of the rights can overtake a watch. But no closed watch is asked for again and again.
  await member.collections.notes.insert({ id: 3, board: 'b' })
  await expect.poll(() => b.current?.length).toBe(2)
  const watches = await Promise.allSettled(watching.mock.results.map(({ value }) => value))
  expect(watches.filter(({ status }) => status === 'rejected').length).toBeLessThanOrEqual(3)
  expect(watches.at(-1)?.status).toBe('fulfilled')
})

it('a guest that forges rows writes documents at most', async () => {
  host = await startHost(rules)
  const member = host.db as unknown as Database<typeof collections>
  await member.collections.people.insert({ id: 'bob' })
  await member.collections.orders.insert({ id: 7, owner: 'bob', item: 'desk' })
  const db = await host.guest({}, collections)
  await db.collections.people.insert({ id: idOf(db) })
  const rows = async () => {
    const entries = await host.core.scan({
      consistency: 'local',
      maxStalenessMs: 0,
      timeoutMs: 1000,
      from: Uint8Array.of(0x60, 0, 16),
      to: Uint8Array.of(0x61),
      reverse: false,
      keysOnly: false,
      limit: 100,
      continuation: undefined,
    })
    return Buffer.from(entries.entries.bytes).toString('hex')
  }
  const before = await rows()
  const { core } = db as unknown as { readonly core: typeof host.core }
  const forge = (key: readonly number[], value: Uint8Array = Uint8Array.of(1, 2, 3)) =>
    core.write({
      ops: [{ type: 'put', key: Uint8Array.from(key), value }],
      checks: [],
      idempotencyKey: undefined,
      timeoutMs: 5000,
    })
  // Only `get` cuts the catalog to the collections of the rules.
  const catalog = { from: Uint8Array.of(0x60, 0, 0), to: Uint8Array.of(0x60, 0, 0, 0) }
  const page = { ...readDefaults, ...catalog, reverse: false, keysOnly: false, limit: 1, continuation: undefined }
  await expect(core.scan(page)).rejects.toMatchObject({ code: 'FORBIDDEN' })

  // The catalog, and an entry of the index `code`.
  await forge([0x60, 0, 0])
  await forge([0x60, 0, 18, 0x20, 0x61, 0])
  expect(await rows()).toBe(before)
  await expect(forge([0x60, 0, 99, 1])).rejects.toMatchObject({ code: 'FORBIDDEN' })
  // Bob's order, in the row of one that is not there.
  const stolen = forge([0x60, 0, 16, ...encodeKey(8)], encodeValue({ id: 7, owner: idOf(db), item: 'x' }))
  await expect(stolen).rejects.toMatchObject({ code: 'INVALID_KEY' })
  expect(await rows()).toBe(before)
})

it('a page can show more than a guest may read at once', async () => {
  host = await startHost({ ...strict, ...rules, guests: { limits: { requestsBurst: 10 } } })
  const member = host.db as unknown as Database<typeof collections>
  const ids = Array.from({ length: 12 }, (_, n) => `p${n}`)
  for (const id of ids) await member.collections.people.insert({ id })
  const guest = await host.guest({}, collections)
  const rows = ids.map(id => guest.collections.people.liveOne(id))
  expect(await Promise.all(rows.map(({ ready }) => ready))).toEqual(ids.map(id => ({ id })))
})

it('live results of guests go on after an import that replaces all documents', async () => {
  host = await startHost(rules)
  const member = host.db as unknown as Database<typeof collections>
  const guest = await host.guest({}, collections)
  await member.collections.people.insert({ id: 'ada' })
  const file: Uint8Array[] = []
  for await (const chunk of host.db.export() as unknown as AsyncIterable<Uint8Array>) file.push(chunk)
  await member.collections.people.insert({ id: 'bob' })
  // With a space, the import takes several commits.
  await host.db.space('other').put('k', 1)
  const found = guest.collections.people.live()
  found.subscribe(() => {})
  expect(await found.ready).toHaveLength(2)
  // The import ends after the host has seen that there are no collections.
  const write = host.core.write.bind(host.core)
  host.core.write = async request => {
    if (request.ops.some(({ type, key }) => type === 'put' && isCatalog(key)))
      await expect.poll(() => host.reports).toMatchObject([{ code: 'CONFLICT' }])
    return write(request)
  }
  await host.db.import(Readable.from(file), { replace: true })
  await expect.poll(() => found.error ?? found.current).toEqual([{ id: 'ada' }])
})

it('guests see no restored documents under the numbers of former collections', async () => {
  // In the file, mail has the number that people have here, and people have that of mail.
  const other = await openLoneCore()
  const source = createDatabase(other, undefined, { collections: collectionLayer({ mail, people }) })
  await source.collections.mail.insert({ id: 1, text: 'secret' })
  await source.collections.people.insert({ id: 'eve' })
  const file: Uint8Array[] = []
  for await (const chunk of source.export() as unknown as AsyncIterable<Uint8Array>) file.push(chunk)
  await source.close()

  host = await startHost(
    defineRules({ ...strict, version: 1, collections: { people, mail }, read: () => [{ people: true }] }),
  )
  const member = host.db as unknown as Database<{ people: typeof people; mail: typeof mail }>
  await member.collections.mail.insert({ id: 1, text: 'secret' })
  const { core } = (await host.guest()) as unknown as { readonly core: typeof host.core }
  const rowsOf = (number: number) => ({ from: prefixOf(number), to: concatBytes(prefixOf(number), behindAll) })
  const read = async (number: number, snapshot?: string) => {
    const page = { ...readDefaults, reverse: false, keysOnly: false, limit: 9, continuation: undefined, snapshot }
    return (await core.scan({ ...page, ...rowsOf(number) })).entries.count
  }
  const watch = await core.watch({ ranges: [rowsOf(16)], since: undefined, timeoutMs: 5000 })
  const held = await core.snapshot(readDefaults)
  expect(await read(16)).toBe(0)

  // The host gets the commits of the import, and cannot ask the leader which collections there are.
  const getMany = host.core.getMany.bind(host.core)
  let isCut = true
  host.core.getMany = (keys, options) => {
    if (isCut && keys.length === 2 && isCatalog(keys[0]!)) throw new HarmonyError('NO_QUORUM', 'no leader')
    return getMany(keys, options)
  }
  await host.db.import(Readable.from(file), { replace: true })
  await expect(read(16)).rejects.toMatchObject({ code: 'TIMEOUT' })
  const secret = concatBytes(prefixOf(16), encodeKey(1))
  await expect(core.getMany([secret], readDefaults)).rejects.toMatchObject({ code: 'TIMEOUT' })
  const told: CoreBatch[] = []
  for (let isMore = true; isMore;) {
    const next = watch.next()
    watch.flush()
    const found = unpackBatches(await next)
    told.push(...found)
    isMore = found.length > 0
  }
  expect(told.some(({ resync }) => resync)).toBe(true)
  expect(told.flatMap(({ ops }) => ops.filter(({ type }) => type === 'put'))).toEqual([])
  const write = { ops: [], checks: [{ key: secret, at: timestamp(0) }], idempotencyKey: undefined, timeoutMs: 5000 }
  await expect(core.write(write)).rejects.toMatchObject({ code: 'TIMEOUT' })

  isCut = false
  await expect.poll(() => read(17).catch(() => 0)).toBe(1)
  // The number of people now was that of an index of people before, and the next one that of mail.
  await expect(read(18, held.name)).rejects.toMatchObject({ code: 'SNAPSHOT_TOO_OLD' })
})
